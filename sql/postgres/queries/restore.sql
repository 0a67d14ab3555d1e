-- Restores of the log and of outboxes. The functions' migrations describe their locks and indexes; {{p}} is an outbox's
-- quoted schema and a dot.

-- name: parts
-- No locks; reads the catalog. One row for the log and one for each outbox.
/* acknowledges nothing */
SELECT c.relname = 'trilha_migration', n.nspname::text
FROM pg_catalog.pg_class c
JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
WHERE c.relkind = 'r' AND (c.relname = 'outbox_migration' OR (c.relname = 'trilha_migration' AND n.nspname = 'core'))
ORDER BY 1 DESC, n.nspname;

-- name: log_state
-- No locks.
SELECT * FROM core.restore_state();

-- name: log_apply
-- Takes the append lock. $1 action, $2 user, $3 reason, $4 next sequence.
SELECT core.restore_apply($1::text, $2::text, $3::text, $4::int8);

-- name: outbox_state
-- No locks.
/* acknowledges nothing */
SELECT * FROM {{p}}outbox_restore_state();

-- name: outbox_apply
-- Locks outbox_restore_step. As log_apply; $5 grants, $6 destination, $7 unsettled, $8 missing, $9 highest sequence.
SELECT {{p}}outbox_restore_apply($1::text, $2::text, $3::text, $4::int8, $5::text, $6::text, $7::int8, $8::int8,
    $9::int8);

-- name: log_rights
-- No locks. The server checks the privilege when it starts the statement, and never calls the function.
/* acknowledges nothing */
SELECT core.restore_apply('', '', '', 0::int8) LIMIT 0;

-- name: outbox_rights
-- No locks. As log_rights.
/* acknowledges nothing */
SELECT {{p}}outbox_restore_apply('', '', '', 0::int8, '', '', 0::int8, 0::int8, 0::int8)
LIMIT 0;

-- name: log_jump
-- No locks.
SELECT * FROM core.jump_rule_get();

-- name: outbox_jump
-- No locks.
/* acknowledges nothing */
SELECT * FROM {{p}}outbox_jump_rule_get();

-- name: log_set_jump
-- Locks core.jump_rule. $1 distance, $2 the announcement's length in milliseconds, $3 user, $4 reason.
SELECT core.jump_rule_set($1::int8, $2::int8, $3::text, $4::text);

-- name: outbox_set_jump
-- Locks outbox_jump_rule. As log_set_jump.
SELECT {{p}}outbox_jump_rule_set($1::int8, $2::int8, $3::text, $4::text);

-- name: destinations
-- No locks.
/* acknowledges nothing */
SELECT * FROM {{p}}outbox_restore_destinations();

-- name: unsettled
-- No locks. $1 destination; after $2 aggregate and $3 sequence; $4 limit.
/* acknowledges nothing */
SELECT *
FROM {{p}}outbox_restore_unsettled($1::text, $2::int8, $3::int8, $4::int8);

-- name: clock
-- No locks.
/* acknowledges nothing */
SELECT pg_catalog.clock_timestamp();

-- name: log_moved
-- No locks. One row if a change of identity is not acknowledged. It also runs on the schema of release 0.2.0.
SELECT 1
FROM core.restore_state() s
WHERE s.recorded_identity <> s.current_identity AND s.started_at IS NULL;

-- name: outbox_moved
-- No locks. As log_moved.
SELECT 1
FROM {{p}}outbox_restore_state() s
WHERE s.recorded_identity <> s.current_identity AND s.started_at IS NULL;
