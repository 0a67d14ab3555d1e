sources_rooms = [dep_base, dep_input, dep_json, dep_config, dep_view, dep_doctor]
lib_sources = static_library('trilha_sources',
  files(
    'archive_settings.c',
    'declaration.c',
    'source_check.c',
    'source_view.c',
  ),
  include_directories : [include_public, include_modules], dependencies : sources_rooms)
dep_sources = declare_dependency(link_with : lib_sources, include_directories : [include_public, include_modules],
  dependencies : sources_rooms)
