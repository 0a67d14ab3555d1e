-- What a restore, a failover or a copy means for an outbox's delivery. The functions name their locks and indexes.

-- name: history
-- statement: reads
-- params: addresses json
-- row: epoch text, restoring bool, unchecked bool, has_messages bool, erases bool, has_log bool,
-- row: inherited_until_us int, unrecorded_move bool, server_us int, workers_without_ledger int
-- No locks.
SELECT f.epoch, f.restoring::int::int8, f.unchecked::int::int8, f.has_messages::int::int8, f.erases::int::int8,
    f.has_log::int::int8, f.inherited_until_us, f.unrecorded_move::int::int8, f.server_us, f.workers_without_ledger
FROM {{p}}outbox_history($1::text::jsonb) f;

-- name: history_log_erases
-- statement: reads
-- params: versions int
-- row: erases bool
-- No locks. Only for an outbox whose database has a log.
SELECT {{p}}outbox_log_erases($1::int8)::int::int8;

-- name: history_record_move
-- statement: writes, postgres only
-- params: addresses json
-- Once for each run of the server, it locks outbox_restore_step and reads every lane.
SELECT FROM {{p}}outbox_move_record($1::text::jsonb) f;

-- name: history_log_address_unrecorded
-- statement: reads, postgres only
-- params: addresses json
-- row: unrecorded bool
-- No locks.
SELECT core.address_is_unrecorded($1::text::jsonb)::int::int8;

-- name: history_log_address_record
-- statement: writes, postgres only
-- params: as history_log_address_unrecorded
-- Locks core.known_address.
SELECT FROM core.address_record($1::text::jsonb) f;

-- name: history_ledger_checked
-- statement: writes
-- params: epoch text, erases bool, loss_accepted_by text, reason text
-- Locks the row of outbox_ledger_check.
SELECT FROM {{p}}outbox_ledger_checked($1::text, $2::int8 <> 0, $3::text, $4::text) f;

-- name: history_ledger_compare
-- statement: reads
-- params: erasures json
-- row: recorded bool, pending int, unlisted int
-- No locks. `erasures` is an array of [subject, time, key store].
SELECT f.recorded::int::int8, f.pending, f.unlisted
FROM {{p}}outbox_ledger_compare($1::text::jsonb) f;

-- name: history_worker_ledger
-- statement: writes
-- params: worker text, has_ledger bool
-- Locks the worker's row.
SELECT FROM {{p}}outbox_worker_set_ledger($1::text, $2::int8 <> 0) f;
