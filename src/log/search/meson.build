search_rooms = [dep_base, dep_json, dep_store, dep_audit, dep_redaction, dep_registry, dep_eventlog, dep_archive]
lib_search = static_library('trilha_search', files('conditions.c', 'hashed.c', 'match.c', 'search.c'),
  include_directories : [include_public, include_modules], dependencies : search_rooms)
dep_search = declare_dependency(link_with : lib_search, include_directories : [include_public, include_modules],
  dependencies : search_rooms)
