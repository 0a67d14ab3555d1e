-- name: claim
-- $1 destination, $2 owner, $3 after, $4 lanes, $5 quota, $6 lease in ms; arrays: $7 known tenants, $8 and $9 their floors; $10 failed before, or NULL.
/* acknowledges nothing */
SELECT c.aggregate_id, c.tenant_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts, c.lease_token, c.due_at, c.since, c.leased_since, c.taken, c.more, c.place
FROM {{p}}outbox_claim({{p}}outbox_destination_number($1::text), $2::text, $3::text, $4::int8, $5::int8, $6::int8, $7::text[], $8::timestamptz[],
    $9::timestamptz[], $10::timestamptz) c;

-- name: fetch
-- $1 destination, $2 aggregates, $3 heads, $4 run, $5 bytes of a run; arrays: $6 tenants, $7 types, $8 keys, $9 dues; $10 the server that granted the leases.
-- The last column is the outbox's id, negated if a message is renumbered: fetch_renumbered then replaces this result.
/* acknowledges nothing */
SELECT f.lane, f.aggregate_sequence, f.previous_sequence, f.message_id, f.company_id, f.message_type, f.version, f.origin, f.correlation_id,
    f.causation_id, f.traceparent, f.occurred_at, f.payload, f.revision, f.guarded, f.held_by, f.created_at, (SELECT {{p}}outbox_numbering($2::int8[]))
FROM {{p}}outbox_fetch({{p}}outbox_destination_number($1::text), $2::int8[], $3::int8[], $4::int8, $5::int8, $6::text[], $7::text[], $8::text[],
    $9::timestamptz[], $10::timestamptz) f;

-- name: fetch_renumbered
-- As fetch, with two more columns: the numbers that are sent in place of the message's and of the previous one.
/* acknowledges nothing */
SELECT f.lane, f.aggregate_sequence, f.previous_sequence, f.message_id, f.company_id, f.message_type, f.version, f.origin, f.correlation_id,
    f.causation_id, f.traceparent, f.occurred_at, f.payload, f.revision, f.guarded, f.held_by, f.created_at, n.id,
    CASE WHEN n.id < 0 THEN {{p}}outbox_sent_sequence({{p}}outbox_destination_number($1::text), ($2::int8[])[f.lane + 1], f.aggregate_sequence) END,
    CASE WHEN n.id < 0 THEN {{p}}outbox_sent_sequence({{p}}outbox_destination_number($1::text), ($2::int8[])[f.lane + 1], f.previous_sequence) END
FROM {{p}}outbox_numbering($2::int8[]) n (id), {{p}}outbox_fetch({{p}}outbox_destination_number($1::text), $2::int8[], $3::int8[], $4::int8, $5::int8, $6::text[], $7::text[], $8::text[],
    $9::timestamptz[], $10::timestamptz) f;

-- name: renew
-- $1 destination, $2 tenant, $3 due, $4 aggregate, $5 token, $6 lease in ms.
SELECT {{p}}outbox_renew({{p}}outbox_destination_number($1::text), $2::text, $3::timestamptz, $4::int8, $5::int8, $6::int8);

-- name: settle
-- $1 destination; arrays: $2 places, $3 tenants, $4 dues, $5 aggregates, $6 tokens, $7 nexts, $8 drained, $9 delays, $10 codes, $11 texts, $12 messages;
-- $13 the server that granted the leases. It writes for every lane that it reports as settled, so that commit waits by itself.
/* acknowledges nothing */
SELECT s.settled FROM {{p}}outbox_settle({{p}}outbox_destination_number($1::text), $2::tid[], $3::text[], $4::timestamptz[], $5::int8[], $6::int8[],
    $7::int8[], $8::int8[], $9::int8[], $10::text[], $11::text[], $12::uuid[], $13::timestamptz) s;

-- name: hint
-- $1 the schema's name. In a transaction of its own: its commit takes a lock of the whole server.
/* acknowledges nothing */
SELECT pg_catalog.pg_notify('trilha_outbox', $1::text);

-- name: listen
-- No locks; never through a pooler.
LISTEN trilha_outbox;

-- name: breakers
/* acknowledges nothing */
SELECT b.destination, b.version, b.failing_since, b.failures, b.lanes, b.opened_at, b.probes, b.probe_at, b.retry_at, b.requested, b.error_code,
    b.error_text, b.read_at
FROM {{p}}outbox_breakers() b;

-- name: breaker_store
-- $1 destination, $2 the version that was read, $3 to $12 the state, $13 revive since, $14 wake.
SELECT {{p}}outbox_breaker_store({{p}}outbox_destination_number($1::text), $2::int8, $3::timestamptz, $4::int8, $5::int8, $6::timestamptz, $7::int8,
    $8::timestamptz, $9::timestamptz, $10::bool, $11::text, $12::text, $13::timestamptz, $14::bool);
