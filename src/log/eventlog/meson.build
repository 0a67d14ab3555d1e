lib_eventlog = static_library('trilha_eventlog', files('append.c', 'event.c', 'outage.c', 'read.c', 'read_ahead.c', 'stream.c'),
  include_directories : [include_public, include_modules], dependencies : [dep_base, dep_json, dep_store])
dep_eventlog = declare_dependency(link_with : lib_eventlog, include_directories : [include_public, include_modules],
  dependencies : [dep_base, dep_json, dep_store])
