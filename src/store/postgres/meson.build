sql_postgres_queries = custom_target('postgres_queries', output : ['postgres_queries.c', 'postgres_queries.h'],
  input : files('../../../sql/postgres/queries/events.sql', '../../../sql/postgres/queries/migrate.sql',
    '../../../sql/postgres/queries/delivery.sql',
    '../../../sql/postgres/queries/registry.sql', '../../../sql/postgres/queries/session.sql'),
  command : [tool_embed_sql, 'queries', 'postgres', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])
sql_postgres_migrations = custom_target('postgres_migrations', output : ['postgres_migrations.c', 'postgres_migrations.h'],
  input : files(
    '../../../sql/postgres/migrations/20260808112047_init_core.sql',
    '../../../sql/postgres/migrations/20260814154200_add_dlq_unique_event_colonia.sql',
    '../../../sql/postgres/migrations/20261130010000_event_log_append_only.sql',
    '../../../sql/postgres/migrations/20261130010050_event_log_tipo_sequence_idx.sql',
    '../../../sql/postgres/migrations/20261130010100_event_log_side_columns.sql',
    '../../../sql/postgres/migrations/20261130010200_registry.sql',
    '../../../sql/postgres/migrations/20261130010300_audit_log.sql',
    '../../../sql/postgres/migrations/20261130010350_event_append.sql',
    '../../../sql/postgres/migrations/20261130010400_roles.sql',
    '../../../sql/postgres/migrations/20261130020000_delivery.sql',
    '../../../sql/postgres/migrations/20261130025000_audit_events_promoted.sql',
    '../../../sql/postgres/migrations/20261130026000_operator_role.sql',
    '../../../sql/postgres/migrations/20261130027000_handler_guarantees.sql',
    '../../../sql/postgres/migrations/20261130028000_deprecated_at.sql',
    '../../../sql/postgres/migrations/20261130029000_one_cursor_moves.sql',
    '../../../sql/postgres/migrations/20261130029500_lag_by_the_type.sql'),
  command : [tool_embed_sql, 'migrations', 'postgres', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

postgres_outbox_queries = custom_target('postgres_outbox_queries',
  output : ['postgres_outbox_queries.c', 'postgres_outbox_queries.h'],
  input : files('../../../sql/postgres/outbox/queries.sql'),
  command : [tool_embed_sql, 'queries', 'postgres_outbox', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])
postgres_outbox_migrations = custom_target('postgres_outbox_migrations',
  output : ['postgres_outbox_migrations.c', 'postgres_outbox_migrations.h'],
  input : files('../../../sql/postgres/outbox/20261130030000_outbox.sql', '../../../sql/postgres/outbox/20261130030100_inbox.sql',
    '../../../sql/postgres/outbox/20261130030150_outbox_operations.sql', '../../../sql/postgres/outbox/20261130030160_outbox_workers.sql',
    '../../../sql/postgres/outbox/20261130030165_outbox_holds.sql',
    '../../../sql/postgres/outbox/20261130030170_outbox_purge.sql', '../../../sql/postgres/outbox/20261130030180_outbox_gauges.sql',
    '../../../sql/postgres/outbox/20261130030190_outbox_services.sql',
    '../../../sql/postgres/outbox/20261130030195_outbox_moving.sql', '../../../sql/postgres/outbox/20261130030197_outbox_handlers.sql',
    '../../../sql/postgres/outbox/20261130030200_outbox_grants.sql', '../../../sql/postgres/outbox/20261130030210_outbox_quotas.sql'),
  command : [tool_embed_sql, 'migrations', 'postgres_outbox', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

postgres_unit_queries = custom_target('postgres_unit_queries', output : ['postgres_unit_queries.c', 'postgres_unit_queries.h'],
  input : files('../../../sql/postgres/unit_of_work/queries.sql'),
  command : [tool_embed_sql, 'queries', 'postgres_unit', '@OUTPUT0@', '@OUTPUT1@', '@INPUT@'])

lib_store_postgres = static_library('trilha_store_postgres',
  files('append.c', 'audit.c', 'caller.c', 'connection.c', 'cursors.c', 'delivery.c', 'durable.c', 'exchange.c', 'failure.c', 'late_pq.c', 'migrate.c', 'open.c', 'outbox.c', 'outbox_in.c', 'outbox_install.c', 'outbox_moving.c',
    'outbox_operator.c', 'outbox_upkeep.c', 'outbox_handlers.c', 'outbox_hints.c', 'outbox_relay.c', 'outbox_service.c', 'parameters.c', 'pool.c', 'reaction.c', 'read.c',
    'registry.c', 'result.c', 'signals.c', 'unit_of_work.c', 'unit_verdict.c', 'url.c', 'write.c'),
  sql_postgres_queries, sql_postgres_migrations, postgres_outbox_queries, postgres_outbox_migrations, postgres_unit_queries,
  include_directories : [include_public, include_rooms, include_directories('.')],
  dependencies : [dep_base, dep_store, dep_late, dep_late_pq, dep_threads])
dep_store_postgres = declare_dependency(link_with : lib_store_postgres, include_directories : [include_public, include_rooms],
  dependencies : [dep_base, dep_store, dep_late, dep_late_pq, dep_threads])
# For this room's tests: each query is prepared by one of them.
dep_postgres_queries = declare_dependency(sources : [sql_postgres_queries[1], postgres_outbox_queries[1]], include_directories : include_directories('.'))
