sqlite_queries = custom_target('sqlite_queries', output : ['sqlite_queries.c', 'sqlite_queries.h'],
  input : files(
    '../../../sql/sqlite/queries/events.sql',
    '../../../sql/sqlite/queries/registry.sql',
    '../../../sql/sqlite/queries/delivery.sql',
    '../../../sql/sqlite/queries/migration.sql',
    '../../../sql/sqlite/queries/connection.sql'),
  command : [tool_embed_sql, 'queries', 'sqlite', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

sqlite_colony = custom_target('sqlite_colony', output : ['sqlite_colony.c', 'sqlite_colony.h'],
  input : files('../../../sql/sqlite/queries/colony.sql'),
  command : [tool_embed_sql, 'queries', 'sqlite_colony', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

sqlite_migrations = custom_target('sqlite_migrations', output : ['sqlite_migrations.c', 'sqlite_migrations.h'],
  input : files(
    '../../../sql/sqlite/migrations/20260808112047_init_core.sql',
    '../../../sql/sqlite/migrations/20260814154200_add_dlq_unique_event_colonia.sql',
    '../../../sql/sqlite/migrations/20261130010000_event_log_append_only.sql',
    '../../../sql/sqlite/migrations/20261130010050_event_log_tipo_sequence_idx.sql',
    '../../../sql/sqlite/migrations/20261130010100_event_log_side_columns.sql',
    '../../../sql/sqlite/migrations/20261130010200_registry.sql',
    '../../../sql/sqlite/migrations/20261130010300_audit_log.sql',
    '../../../sql/sqlite/migrations/20261130010350_event_append.sql',
    '../../../sql/sqlite/migrations/20261130010400_roles.sql',
    '../../../sql/sqlite/migrations/20261130020000_delivery.sql',
    '../../../sql/sqlite/migrations/20261130025000_audit_events_promoted.sql',
    '../../../sql/sqlite/migrations/20261130026000_operator_role.sql',
    '../../../sql/sqlite/migrations/20261130027000_handler_guarantees.sql',
    '../../../sql/sqlite/migrations/20261130028000_deprecated_at.sql',
    '../../../sql/sqlite/migrations/20261130029000_one_cursor_moves.sql',
    '../../../sql/sqlite/migrations/20261130029500_lag_by_the_type.sql'),
  command : [tool_embed_sql, 'migrations', 'sqlite', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

sqlite_outbox_queries = custom_target('sqlite_outbox_queries', output : ['sqlite_outbox_queries.c', 'sqlite_outbox_queries.h'],
  input : files('../../../sql/sqlite/outbox/queries.sql'),
  command : [tool_embed_sql, 'queries', 'sqlite_outbox', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])
sqlite_import_queries = custom_target('sqlite_import_queries', output : ['sqlite_import_queries.c', 'sqlite_import_queries.h'],
  input : files('../../../sql/sqlite/outbox/import.sql'),
  command : [tool_embed_sql, 'queries', 'sqlite_import', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])
sqlite_outbox_migrations = custom_target('sqlite_outbox_migrations',
  output : ['sqlite_outbox_migrations.c', 'sqlite_outbox_migrations.h'],
  input : files('../../../sql/sqlite/outbox/20261130030000_outbox.sql', '../../../sql/sqlite/outbox/20261130030100_inbox.sql',
    '../../../sql/sqlite/outbox/20261130030150_outbox_operations.sql', '../../../sql/sqlite/outbox/20261130030160_outbox_workers.sql',
    '../../../sql/sqlite/outbox/20261130030180_outbox_gauges.sql', '../../../sql/sqlite/outbox/20261130030190_outbox_services.sql',
    '../../../sql/sqlite/outbox/20261130030195_outbox_moving.sql', '../../../sql/sqlite/outbox/20261130030197_outbox_handlers.sql',
    '../../../sql/sqlite/outbox/20261130030210_outbox_quotas.sql'),
  command : [tool_embed_sql, 'migrations', 'sqlite_outbox', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

sqlite_unit_queries = custom_target('sqlite_unit_queries', output : ['sqlite_unit_queries.c', 'sqlite_unit_queries.h'],
  input : files('../../../sql/sqlite/unit_of_work/queries.sql'),
  command : [tool_embed_sql, 'queries', 'sqlite_unit', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

include_store_sqlite = include_directories('.')
lib_store_sqlite = static_library('trilha_store_sqlite',
  files('append.c', 'audit.c', 'connection.c', 'cursors.c', 'due.c', 'handle.c', 'leases.c', 'letters.c', 'letters_read.c', 'migrate.c', 'open.c', 'outbox.c', 'outbox_in.c',
        'outbox_install.c', 'outbox_correct.c', 'outbox_import.c', 'outbox_path.c', 'outbox_operator.c', 'outbox_upkeep.c', 'outbox_handlers.c', 'outbox_relay.c', 'outbox_service.c', 'query.c', 'queue.c', 'reaction.c', 'read.c', 'registry.c', 'row.c',
        'statement.c', 'transaction.c', 'unit_of_work.c', 'wait.c', 'wal.c', 'writers_lock.c'),
  sqlite_queries, sqlite_colony, sqlite_migrations, sqlite_outbox_queries, sqlite_import_queries, sqlite_outbox_migrations, sqlite_unit_queries,
  include_directories : include_store_sqlite,
  dependencies : [dep_base, dep_store, dep_sqlite, dep_threads])
dep_store_sqlite = declare_dependency(link_with : lib_store_sqlite,
  dependencies : [dep_base, dep_store, dep_sqlite, dep_threads])
