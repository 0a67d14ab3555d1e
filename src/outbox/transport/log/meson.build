transport_log_rooms = [dep_base, dep_store, dep_bus]
lib_transport_log = static_library('trilha_transport_log',
  files(
    'log.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_log_rooms)
dep_transport_log = declare_dependency(link_with : lib_transport_log, include_directories : [include_public, include_modules],
  dependencies : transport_log_rooms)
