-- What the running processes declare. The functions name their locks.

-- name: declarations
-- statement: reads
-- params: settled_ms int
-- row: kind text, type_pattern text, name text, place text, move text, step int,
-- row: is_active bool, is_shared bool, has_work bool, lineage text, inbox text
-- A route that the outbox has had: is_active if it is installed, and else has_work if its destination has lanes.
-- Here is_shared means that a relay has run for its destination. Its kind is 'leaving' if a migration has removed it,
-- but it is still installed or a message of its type waits there.
-- A known handler: is_active if it is the latest of its type and name, is_shared if it is retired, and has_work
-- until it has ended.
-- A build's schedule: its place lists the build's destinations, and is_active if that build starts or has a heartbeat.
-- A step of a move: is_active if it has begun, and has_work until its destination has passed the time settled_ms after
-- the move. A destination that the handler has left also has_work while a message of its type waits there.
-- Its place lists the handler's lineages.
SELECT f.kind, f.type_pattern, f.name, f.place, f.move, f.step, f.is_active::int::int8, f.is_shared::int::int8,
    f.has_work::int::int8, f.lineage, f.inbox
FROM {{p}}outbox_declarations($1::int8) f
WHERE f.kind <> 'debt' -- only release 0.8.0 reads those
ORDER BY f.type_pattern, f.move, f.step, f.name, f.place;

-- name: declare
-- statement: writes
-- params: build text, declaration json, steps int, start_ms int
-- row: is_stored bool
-- Without is_stored the visitor must fail, which rolls SQLite back.
SELECT {{p}}outbox_declare($1::text, $2::text::jsonb, $3::int8, $4::int8)::int::int8;

-- name: routes_add
-- statement: writes
-- params: routes json
-- `routes` is an array of {type, name, place}, each once. The place of a route's handler may be null.
SELECT FROM {{p}}outbox_routes_add($1::text::jsonb) f;

-- name: follow_builds
-- statement: writes
-- params: steady bool, waits bool
SELECT FROM {{p}}outbox_follow_builds($1::int8 <> 0, $2::int8 <> 0) f;
