-- A durable consumer's move after one event.

-- name: cursor_step
-- Key-share-locks the lease's row, locks the anchor's and the cursor's. Index: consumer_lease_token_key, cursor_anchor_pkey, consumer_offset_pkey.
SELECT core.cursor_step($1::text, $2::text, $3::int8, $4::int8, $5::text, $6::int8, $7::uuid, $8::int8);
