-- name: inbox_accept
-- In the caller's transaction. $1 tenant, $2 consumer, $3 message, $4 digest.
SELECT a.outcome, a.result
FROM {{p}}inbox_accept($1::text, $2::text, $3::uuid, $4::text) a;

-- name: inbox_accept_ordered
-- In the caller's transaction. As inbox_accept; $5 aggregate type, $6 key, $7 sequence, $8 previous sequence.
SELECT a.outcome, a.result
FROM {{p}}inbox_accept_ordered($1::text, $2::text, $3::uuid, $4::text, $5::text, $6::text, $7::int8, $8::int8) a;

-- name: inbox_accept_all
-- In the transaction of a reaction. $1 tenant, $2 consumer; arrays: $3 messages, $4 digests. Answers as inbox_accept;
-- 'duplicate': not all are new.
SELECT CASE WHEN {{p}}inbox_accept_all($1::text, $2::text, $3::uuid[], $4::text[]) THEN 'new' ELSE 'duplicate' END,
    NULL::text;

-- name: inbox_accept_runs
-- The same in order; arrays of runs: $5 aggregate types, $6 keys, $7 previous, $8 first and $9 last sequences.
SELECT CASE
    WHEN {{p}}inbox_accept_runs($1::text, $2::text, $3::uuid[], $4::text[], $5::text[], $6::text[], $7::int8[],
        $8::int8[], $9::int8[])
        THEN 'new'
    ELSE 'duplicate'
END,
    NULL::text;

-- name: inbox_finish
-- In the caller's transaction. $1 tenant, $2 consumer, $3 message, $4 result.
SELECT {{p}}inbox_finish($1::text, $2::text, $3::uuid, $4::text);

-- name: inbox_list
-- $1 tenant, $2 consumer, $3 message, NULL: any; $4 limit; behind $5 time, $6 tenant, $7 consumer, $8 message; $5 NULL:
-- from the beginning.
/* only reads */
SELECT i.tenant_id, i.consumer, i.message_id, i.payload_sha256, i.accepted_at, i.result_bytes, i.duplicates, i.conflicts
FROM {{p}}inbox_list($1::text, $2::text, $3::uuid, $4::int8, coalesce($5::timestamptz, 'infinity'), $6::text, $7::text,
    $8::uuid) i;

-- name: inbox_conflicts
-- $1 tenant, $2 consumer, $3 message, NULL: any; $4 limit; $5 those below.
/* only reads */
SELECT c.tenant_id, c.consumer, c.message_id, c.accepted_sha256, c.accepted_at, c.received_sha256, c.received_at,
    c.place
FROM {{p}}inbox_conflicts($1::text, $2::text, $3::uuid, $4::int8, $5::int8) c;
