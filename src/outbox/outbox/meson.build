import_schema = custom_target('import_schema', output : ['import_schema.c', 'import_schema.h'],
  input : files('../../../docs/outbox-import.schema.json'),
  command : [tool_embed_file, 'trilha_import_schema', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

outbox_rooms = [dep_base, dep_json, dep_schema, dep_store]
lib_outbox = static_library('trilha_outbox',
  files(
    'backfill.c',
    'breaker.c',
    'browse.c',
    'declare.c',
    'declared_routes.c',
    'declared_schedules.c',
    'delayed.c',
    'failures.c',
    'former_names.c',
    'handler_history.c',
    'handler_lineage.c',
    'handler_moves.c',
    'lanes.c',
    'lost.c',
    'moving.c',
    'operator.c',
    'outbox.c',
    'pause.c',
    'purge.c',
    'recurring.c',
    'resend.c',
    'service.c',
    'upkeep.c',
  ), import_schema,
  include_directories : [include_public, include_modules], dependencies : outbox_rooms)
dep_outbox = declare_dependency(link_with : lib_outbox, include_directories : [include_public, include_modules],
  dependencies : outbox_rooms)
