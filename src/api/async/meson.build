async_rooms = [dep_base, dep_store, dep_eventlog, dep_deadletter, dep_bus, dep_consumer, dep_relay]
lib_async = static_library('trilha_async',
  files('async.c', 'blocked.c', 'consume.c', 'deliveries.c', 'items.c', 'publish.c', 'record.c', 'retry.c', 'subscribe.c', 'supervise.c', 'tasks.c', 'transport.c'),
  include_directories : [include_public, include_modules], dependencies : async_rooms)
dep_async = declare_dependency(link_with : lib_async, include_directories : [include_public, include_modules],
  dependencies : async_rooms)
