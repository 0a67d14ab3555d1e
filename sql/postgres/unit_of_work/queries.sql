-- The unit of work on a connection of the caller's. {{p}} is the name of a savepoint, trilha_savepoint_NUMBER. A transaction is
-- known by when it began: one connection begins no two in the same microsecond. The setting trilha.unit_of_work is local to the
-- transaction: it goes back with ROLLBACK TO SAVEPOINT and is kept by RELEASE.

-- name: unit_begin
-- No locks. As a script: one round trip. No savepoint is older than this mark, so only a RESET empties the setting.
BEGIN;
SELECT (extract(epoch FROM pg_catalog.transaction_timestamp()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8,
    pg_catalog.set_config('trilha.unit_of_work', 'begun', true);

-- name: unit_adopt
-- No locks.
SELECT (extract(epoch FROM pg_catalog.transaction_timestamp()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8;

-- name: unit_recovered
-- No locks. Since when the server has not crashed: every recovery resets the statistics, also one that the postmaster outlives, and a
-- clean restart does not.
SELECT (extract(epoch FROM pg_catalog.pg_stat_get_bgwriter_stat_reset_time()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8
WHERE NOT pg_catalog.pg_is_in_recovery();

-- name: unit_mark
-- $1: the new mark. No locks. The first column is the mark before: the common table is read before its row is used.
WITH earlier AS MATERIALIZED (SELECT pg_catalog.current_setting('trilha.unit_of_work', true) AS mark)
SELECT earlier.mark, (extract(epoch FROM pg_catalog.transaction_timestamp()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8,
    pg_catalog.set_config('trilha.unit_of_work', $1, true) FROM earlier;

-- name: unit_last_mark
-- No locks. With it the transaction's number, NULL when it has written nothing, and the synchronous standbys.
SELECT pg_catalog.current_setting('trilha.unit_of_work', true),
    (extract(epoch FROM pg_catalog.transaction_timestamp()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8,
    pg_catalog.pg_current_xact_id_if_assigned(), pg_catalog.current_setting('synchronous_standby_names');

-- name: unit_witness_take
-- $1: the unit's random key. Takes a shared advisory lock, with the first event of an adopted transaction. A rollback that undoes
-- that event releases the lock; RESET ALL and pg_advisory_unlock_all() do not.
SELECT pg_catalog.pg_advisory_xact_lock_shared($1::pg_catalog.int8);

-- name: unit_witness_held
-- $1: the same key. No locks. Scans the server's lock table, so it is asked only when the mark is missing.
SELECT pg_catalog.count(*) FROM pg_catalog.pg_locks
WHERE locktype OPERATOR(pg_catalog.=) 'advisory' AND pid OPERATOR(pg_catalog.=) pg_catalog.pg_backend_pid()
    AND ((classid::pg_catalog.int8 OPERATOR(pg_catalog.<<) 32) OPERATOR(pg_catalog.|) objid::pg_catalog.int8)
        OPERATOR(pg_catalog.=) $1::pg_catalog.int8;

-- name: unit_savepoint
-- No locks.
SAVEPOINT {{p}};

-- name: unit_rollback_to
-- Releases the locks taken since.
ROLLBACK TO SAVEPOINT {{p}};

-- name: unit_release
-- No locks.
RELEASE SAVEPOINT {{p}};

-- name: unit_verdict
-- $1: the number of a transaction whose answer was lost. No locks. On another session of the same cluster.
SELECT pg_catalog.pg_xact_status($1::pg_catalog.text::pg_catalog.xid8),
    (extract(epoch FROM pg_catalog.pg_stat_get_bgwriter_stat_reset_time()) OPERATOR(pg_catalog.*) 1000000)::pg_catalog.int8;
