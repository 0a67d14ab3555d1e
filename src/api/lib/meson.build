# libtrilha: every room in one library, shared and static. What it exports is listed in exports.txt and compared by a test.
rooms_of_library = [
  lib_os,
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
  lib_seal,
  lib_browse,
  lib_deadletter,
  lib_telemetry,
  lib_bus,
  lib_consumer,
  lib_relay,
  lib_async,
  lib_outbox,
  lib_lifecycle,
  lib_person,
  lib_cloudevent,
  lib_kafka,
  lib_transport_wire,
  lib_transport_kafka,
  lib_transport_log,
  lib_transport_reaction,
  lib_access,
  lib_transport_webhook,
  lib_unit_of_work,
  lib_fetch,
  lib_parquet,
  lib_archive,
  lib_search,
  lib_otlp,
  lib_store_postgres,
  lib_store_sqlite,
  lib_yaml,
  lib_view,
  lib_doctor,
  lib_typefile,
  lib_exchange,
  lib_routes,
  lib_jobs,
]

api_sources = files(
    'api.c',
    'archive.c',
    'async.c',
    'audit.c',
    'backup.c',
    'copy.c',
    'delivery.c',
    'duties.c',
    'inspect.c',
    'letters_purge.c',
    'instances.c',
    'ids.c',
    'kafka.c', 'kafka_operator.c',
    'delayed.c',
    'open.c',
    'logins.c',
    'operator.c',
    'registry_review.c',
    'outbox.c',
    'partition.c',
    'password.c',
    'receiver.c',
    'relay_ledger.c',
    'repair.c',
    'restore.c',
    'scripts.c',
    'search.c',
    'sqlite_safety.c',
    'subject.c',
    'subject_data.c',
    'telemetry.c',
    'unit_of_work.c',
  )
if is_windows # the top folder links the one DLL, which also holds the program
  lib_trilha = static_library('trilha_api', api_sources, include_directories : [include_public, include_modules], link_whole : rooms_of_library)
  dep_trilha_static = declare_dependency(link_with : lib_trilha, include_directories : include_public)
  subdir_done()
endif

libs_trilha = both_libraries('trilha', api_sources,
  include_directories : [include_public, include_modules],
  link_args : never_unloaded, # SQLite keeps a pointer to the library's VFS, so dlclose() must not unmap it
  link_whole : rooms_of_library, version : meson.project_version(), soversion : '0', install : true)
dep_trilha = declare_dependency(link_with : libs_trilha.get_shared_lib(), include_directories : include_public)
# Meson 1.0 passes on the system libraries of the modules in an installed archive, but 1.7 does not.
system_libraries = []
foreach library : [dep_threads, dep_dl, dep_crypto, dep_sqlite, dep_utf8proc, dep_idn2]
  system_libraries += library.partial_dependency(link_args : true)
endforeach
dep_trilha_static = declare_dependency(link_with : libs_trilha.get_static_lib(), include_directories : include_public,
  dependencies : system_libraries)

import('pkgconfig').generate(libs_trilha, name : 'trilha', filebase : 'trilha',
  description : 'Durable, validated, redacted, ordered event log on SQLite and PostgreSQL')
