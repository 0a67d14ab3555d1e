# libtrilha: every room in one library, shared and static. What it exports is listed in exports.txt and compared by a test.
rooms_of_library = [
  lib_base,
  lib_late,
  lib_input,
  lib_json,
  lib_schema,
  lib_store,
  lib_audit,
  lib_errorcode,
  lib_redaction,
  lib_registry,
  lib_eventlog,
  lib_deadletter,
  lib_telemetry,
  lib_bus,
  lib_consumer,
  lib_relay,
  lib_async,
  lib_outbox,
  lib_lifecycle,
  lib_transport_wire,
  lib_transport_log,
  lib_transport_reaction,
  lib_access,
  lib_transport_webhook,
  lib_unit_of_work,
  lib_fetch,
  lib_otlp,
  lib_store_postgres,
  lib_store_sqlite,
]

libs_trilha = both_libraries('trilha',
  files(
    'api.c',
    'async.c',
    'audit.c',
    'backup.c',
    'delivery.c',
    'duties.c',
    'inspect.c',
    'open.c',
    'outbox.c',
    'restore.c',
    'scripts.c',
    'sqlite_safety.c',
    'telemetry.c',
    'unit_of_work.c',
  ),
  include_directories : [include_public, include_rooms],
  link_args : '-Wl,-z,nodelete', # SQLite keeps a pointer to the library's VFS, so dlclose() must not unmap it
  link_whole : rooms_of_library, version : meson.project_version(), soversion : '0', install : true)
dep_trilha = declare_dependency(link_with : libs_trilha.get_shared_lib(), include_directories : include_public)
dep_trilha_static = declare_dependency(link_with : libs_trilha.get_static_lib(), include_directories : include_public)

import('pkgconfig').generate(libs_trilha, name : 'trilha', filebase : 'trilha',
  description : 'Durable, validated, redacted, ordered event log on SQLite and PostgreSQL')
