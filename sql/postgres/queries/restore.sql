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
-- No locks. $1 the caller's addresses.
SELECT s.*, EXISTS (SELECT FROM core.inheritance($1::text::jsonb)) FROM core.restore_state() s;

-- name: log_apply
-- Takes the append lock. $1 action, $2 user, $3 reason, $4 next sequence, $5 the caller's addresses.
SELECT core.restore_apply($1::text, $2::text, $3::text, $4::int8), core.address_confirm($5::text::jsonb, true);

-- name: outbox_state
-- No locks. As log_state.
/* acknowledges nothing */
SELECT s.*, {{p}}outbox_inherited_until($1::text::jsonb) IS NOT NULL FROM {{p}}outbox_restore_state() s;

-- name: outbox_apply
-- Locks outbox_restore_step. As log_apply; $6 grants, $7 destination, $8 unsettled, $9 missing, $10 highest sequence.
SELECT {{p}}outbox_restore_apply($1::text, $2::text, $3::text, $4::int8, $6::text, $7::text, $8::int8, $9::int8,
    $10::int8), {{p}}outbox_address_confirm($5::text::jsonb, true);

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
