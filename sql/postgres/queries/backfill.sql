-- Giving a new destination the stored messages of its types. The functions name their locks.

-- name: backfill_plan
-- statement: reads
-- params: destination text, type_pattern text
-- row: history text
SELECT {{p}}outbox_backfill_plan($1::text, $2::text);

-- name: backfill_request
-- statement: writes
-- params: types json, adds_routes bool
-- row: destination text, type_pattern text
SELECT f.target, f.pattern
FROM {{p}}outbox_backfill_route($1::text::jsonb, $2::int8 <> 0) f;

-- name: backfill_step
-- statement: writes
-- params: worker text, limit int, takeover_ms int
-- row: destination text, advanced bool, began bool, ended bool, is_others bool
SELECT f.target, f.advanced::int::int8, f.began::int::int8, f.ended::int::int8, f.is_others::int::int8
FROM {{p}}outbox_backfill_step($1::text, $2::int8, $3::int8) f;

-- name: backfills
-- statement: reads
-- row: destination text, state text, percent int, added int, erased int, overtaken int,
-- row: purged_before time, requested_at time
SELECT f.destination, f.state, f.percent, f.added, f.erased, f.overtaken, f.purged_before, f.requested_at
FROM {{p}}outbox_backfills() f
ORDER BY f.destination;
