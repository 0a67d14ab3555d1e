-- A durable consumer's move after one event.

-- name: cursor_step
-- Key-share-locks the lease's row, locks the anchor's and the cursor's.
-- Index: consumer_lease_token_key; the other two by ctid. $11 0: a flushed move.
SELECT s.moved, s.anchor_at::text, s.cursor_at::text
FROM core.cursor_step_at($1::text, $2::text, $3::int8, $4::int8, $5::text, $6::int8, $7::uuid,
    nullif($8::text, '')::tid, nullif($9::text, '')::tid, nullif($10::text, '')::tid, nullif($11::int8, 0)) s;
