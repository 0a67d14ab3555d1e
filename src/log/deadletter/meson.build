deadletter_rooms = [dep_base, dep_json, dep_store, dep_utf8proc]
lib_deadletter = static_library('trilha_deadletter', files('deadletter.c', 'gauge.c', 'scrub.c'),
  include_directories : [include_public, include_modules], dependencies : deadletter_rooms)
dep_deadletter = declare_dependency(link_with : lib_deadletter, include_directories : [include_public, include_modules],
  dependencies : deadletter_rooms)
