-- Statements that `trilha doctor` prints for an operator to run. It replaces {{argument}}.

-- name: enable_setting
-- No locks; needs a superuser.
ALTER SYSTEM SET {{argument}} = on;

-- name: write_in_session
-- No locks.
SET default_transaction_read_only = off;

-- name: allow_writes
-- No locks. The argument is what the setting was made for, quoted. It applies to new sessions.
ALTER {{argument}} RESET default_transaction_read_only;

-- name: reload
-- No locks.
SELECT pg_reload_conf();

-- name: list_connections
-- No locks; reads a statistics view.
SELECT usename, application_name, count(*) FROM pg_stat_activity GROUP BY 1, 2;

-- name: limit_connections
-- No locks. The argument is ROLE or DATABASE, its quoted name, and CONNECTION LIMIT with a number.
ALTER {{argument}};

-- name: freeze
-- Blocks no reader or writer.
VACUUM (FREEZE);

-- name: terminate
-- No locks; rolls the transaction back.
SELECT pg_terminate_backend({{argument}});

-- name: list_prepared
-- No locks.
SELECT gid, prepared, owner FROM pg_prepared_xacts;

-- name: roll_back_prepared
-- Releases its locks. The argument is a quoted literal.
ROLLBACK PREPARED {{argument}};

-- name: drop_slot
-- No locks. A slot name has only lower-case letters, digits and underscores.
SELECT pg_drop_replication_slot('{{argument}}');

-- name: show_standby_names
-- No locks.
SHOW synchronous_standby_names;
