-- What a relay asks while its destination is in outbox_transition. The functions name their locks.

-- name: transition
-- statement: reads
-- params: destination text, runs json
-- row: run int?, sequence int, elsewhere text, waits bool, is_awaited bool, is_vacated bool,
-- row: message_type text, build text, handler text, move text, is_unaware bool
-- `runs` is an array of [aggregate, first sequence, last sequence].
-- A row with `run`, which counts from 0, is a message that a move concerns:
--   elsewhere   the moves whose handlers get it at another destination, separated by line feeds
--   waits       an earlier message of its aggregate is unfinished at another step
--   is_awaited  a message at a later step may wait for it
--   is_vacated  a handler that is elsewhere had this destination to itself
-- Any other row is a live build's handler for one of the messages' types. Rows with the same `handler` follow each
-- other, and count as one. is_unaware: the handler has left this destination, and its build does not know that.
SELECT f.run, f.sequence, f.elsewhere, f.waits::int::int8, f.is_awaited::int::int8, f.is_vacated::int::int8,
    f.message_type, f.build, f.handler, f.move, f.is_unaware::int::int8
FROM {{p}}outbox_transition_rows($1::text, $2::text::jsonb) f
ORDER BY f.message_type, f.build, f.handler;

-- name: transition_wake
-- statement: writes_unsynced
-- params: aggregates json
-- row: lanes int
/* acknowledges nothing */
SELECT {{p}}outbox_transition_wake(ARRAY(SELECT pg_catalog.jsonb_array_elements_text($1::text::jsonb)::int8));
