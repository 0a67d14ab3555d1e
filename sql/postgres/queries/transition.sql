-- What a relay asks while its destination is in outbox_transition. The functions name their locks.

-- name: transition
-- statement: reads
-- params: destination text, runs json
-- row: run int?, sequence int, elsewhere text, waits bool, is_awaited bool, is_vacated bool, owed_to int,
-- row: message_type text, build text, handler text, move text, is_unaware bool, ran_until_us int, place text,
-- row: retired_us int
-- `runs` is an array of [aggregate, first sequence, last sequence].
-- A row with `run`, which counts from 0, is a message that a move concerns:
--   elsewhere   the moves whose handlers get it at another destination, and the destinations that it was given for
--               a debt from or to this one, separated by line feeds. Only a move has a '>'.
--   waits       an earlier message of its aggregate is unfinished at another step, or it has come here for a debt and
--               is unfinished at the shared destination, or it is owed to a handler that lacks its destination, or
--               the name that its handler has in a live build is paused
--   is_awaited  a message at a later step may wait for it
--   is_vacated  a handler that is elsewhere had this destination to itself
--   owed_to     the bits that it must get first, for absent handlers
-- Any other row is a live build's handler for one of the messages' types. Rows with the same `handler` follow each
-- other, and count as one. is_unaware: the handler has left this destination, and its build does not know that.
-- ran_until_us: the build has had a worker until then, or may be owed the messages until then; else 0.
-- retired_us: the handler is retired beside others, and gets no message that was enqueued later; else 0.
SELECT f.run, f.sequence, f.elsewhere, f.waits::int::int8, f.is_awaited::int::int8, f.is_vacated::int::int8,
    f.owed_to, f.message_type, f.build, f.handler, f.move, f.is_unaware::int::int8, f.ran_until, f.place,
    f.retired_at
FROM {{p}}outbox_transition_rows($1::text, $2::text::jsonb) f
ORDER BY f.message_type, f.build, f.handler;

-- name: transition_owe
-- statement: writes
-- params: messages json
-- `messages` is an array of [aggregate, sequence, owed_to].
SELECT FROM {{p}}outbox_transition_owe($1::text::jsonb) f;

-- name: transition_withdraw
-- statement: writes
-- params: destination text, messages json
-- `messages` is an array of [aggregate, sequence, 0].
SELECT FROM {{p}}outbox_transition_withdraw($1::text, $2::text::jsonb) f;

-- name: transition_wake
-- statement: writes_unsynced
-- params: aggregates json
-- row: lanes int
/* acknowledges nothing */
SELECT {{p}}outbox_transition_wake(ARRAY(SELECT pg_catalog.jsonb_array_elements_text($1::text::jsonb)::int8));
