bus_rooms = [dep_base, dep_json, dep_schema, dep_store, dep_registry, dep_redaction, dep_eventlog, dep_seal,
  dep_deadletter, dep_telemetry]
lib_bus = static_library('trilha_bus', files('columns.c', 'content.c', 'deferred.c', 'delivery.c', 'erased.c', 'import.c', 'live.c', 'prepare.c', 'publish.c', 'receipt.c', 'retry.c', 'retry_reason.c', 'sealed.c', 'subscribe.c', 'timeout.c', 'workbench.c'),
  include_directories : [include_public, include_modules], dependencies : bus_rooms)
dep_bus = declare_dependency(link_with : lib_bus, include_directories : [include_public, include_modules],
  dependencies : bus_rooms)
