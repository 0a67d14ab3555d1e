browse_rooms = [dep_base, dep_store, dep_eventlog]
lib_browse = static_library('trilha_browse', files('browse.c'), include_directories : [include_public, include_modules],
  dependencies : browse_rooms)
dep_browse = declare_dependency(link_with : lib_browse, include_directories : [include_public, include_modules],
  dependencies : browse_rooms)
