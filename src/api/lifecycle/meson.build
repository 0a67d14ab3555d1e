lifecycle_rooms = [dep_base, dep_store]
lib_lifecycle = static_library('trilha_lifecycle', files('restore.c'),
  include_directories : [include_public, include_modules], dependencies : lifecycle_rooms)
dep_lifecycle = declare_dependency(link_with : lib_lifecycle, include_directories : [include_public, include_modules],
  dependencies : lifecycle_rooms)
