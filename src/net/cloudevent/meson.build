cloudevent_modules = [dep_base, dep_json]
lib_cloudevent = static_library('trilha_cloudevent',
  files('cloudevent.c'),
  include_directories : [include_public, include_modules], dependencies : cloudevent_modules)
dep_cloudevent = declare_dependency(link_with : lib_cloudevent, include_directories : [include_public, include_modules],
  dependencies : cloudevent_modules)
