fetch_rooms = [dep_base, dep_late, dep_late_curl]
lib_fetch = static_library('trilha_fetch', files('connection.c', 'fetch.c', 'late_curl.c'), include_directories : [include_public, include_modules],
  dependencies : fetch_rooms)
dep_fetch = declare_dependency(link_with : lib_fetch, include_directories : [include_public, include_modules],
  dependencies : fetch_rooms)
