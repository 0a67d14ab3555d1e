-- name: claim
-- $1 destination, $2 owner, $3 quota, $4 lease in ms, $5 failed before, $6 the worker's start, $7 most in flight, $8
-- after, $9 lanes;
-- arrays: $10 known tenants, $11 and $12 their floors; $13 share; arrays: $14 tenants with another share, $15 theirs;
-- $16 only the known tenants, $17 the limits.
/* acknowledges nothing */
SELECT c.kind, c.tenant_id, c.aggregate_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts,
    c.lease_token, c.lease_until, c.place, c.failed_at, c.failing_since, c.expired_leases, c.error_code, c.has_breaker,
    c.due_from, c.leased_from, c.taken, c.more_due, c.next_after, c.gate, c.destination_failing, c.outage_since,
    c.any_throttled, c.server_started_at
FROM {{p}}outbox_claim({{p}}outbox_destination_number($1::text), $2::text, $3::int8, $4::int8, $5::timestamptz,
    $6::timestamptz, $7::int8, $8::text, $9::int8, $10::text[], $11::timestamptz[], $12::timestamptz[], $13::int8,
    $14::text[], $15::int8[], $16::bool, $17::jsonb) c;

-- name: claim_suspect
-- $1 to $7 as in claim, $8 the aggregate, $9 the limits.
/* acknowledges nothing */
SELECT c.kind, c.tenant_id, c.aggregate_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts,
    c.lease_token, c.lease_until, c.place, c.failed_at, c.failing_since, c.expired_leases, c.error_code, c.has_breaker,
    c.due_from, c.leased_from, c.taken, c.more_due, c.next_after, c.gate, c.destination_failing, c.outage_since,
    c.any_throttled, c.server_started_at
FROM {{p}}outbox_claim_suspect({{p}}outbox_destination_number($1::text), $2::text, $3::int8, $4::int8, $5::timestamptz,
    $6::timestamptz, $7::int8, $8::int8, $9::jsonb) c;

-- name: claim_throttled
-- $1 to $7 as in claim, $8 the grants, $9 ms between two probes, $10 the limits.
/* acknowledges nothing */
SELECT c.kind, c.tenant_id, c.aggregate_id, c.aggregate_type, c.aggregate_key, c.head_sequence, c.attempts,
    c.lease_token, c.lease_until, c.place, c.failed_at, c.failing_since, c.expired_leases, c.error_code, c.has_breaker,
    c.due_from, c.leased_from, c.taken, c.more_due, c.next_after, c.gate, c.destination_failing, c.outage_since,
    c.any_throttled, c.server_started_at
FROM {{p}}outbox_claim_granted({{p}}outbox_destination_number($1::text), $2::text, $3::int8, $4::int8, $5::timestamptz,
    $6::timestamptz, $7::int8, $8::jsonb, $9::int8, $10::jsonb) c;

-- name: throttled_tenants
-- $1 destination, $2 limit, $3 with slow ones, $4 the worker's start, $5 failed before; $6 and $7 where recovering and
-- failing tenants begin.
/* only reads */
SELECT t.tenant_id, t.version, t.state, t.failing_since, t.slow, t.probe_due, t.served_at, t.skipped
FROM {{p}}outbox_throttled_tenants({{p}}outbox_destination_number($1::text), $2::int8, $3::bool, $4::timestamptz,
    $5::timestamptz, $6::timestamptz, $7::timestamptz) t;

-- name: fetch
-- $1 destination, $2 aggregates, $3 heads, $4 run, $5 bytes of a run; arrays: $6 tenants, $7 types, $8 keys, $9 dues;
-- $10 the server that granted the leases. $11 bytes in all: later payloads are NULL. The server knows a payload's size
-- without reading it. The last columns are those of outbox_fetch_state. If a message is renumbered or corrected,
-- fetch_in_full replaces this result.
/* only reads */
SELECT f.lane, f.aggregate_sequence, f.previous_sequence, f.message_id, f.company_id, f.message_type, f.version,
    f.origin, f.correlation_id, f.causation_id, f.traceparent, f.occurred_at,
    CASE
        WHEN sum(octet_length(f.payload)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(f.payload) < $11::int8
            THEN f.payload
    END,
    f.revision, f.guarded, f.held_by, f.created_at, n.numbering, n.in_transition
FROM {{p}}outbox_destination_number($1::text) d (number), {{p}}outbox_fetch_state(d.number, $2::int8[]) n,
    {{p}}outbox_fetch(d.number, $2::int8[], $3::int8[], $4::int8, $5::int8, $6::text[], $7::text[], $8::text[],
        $9::timestamptz[], $10::timestamptz) f;

-- name: fetch_in_full
-- As fetch, with three more columns: the numbers that are sent in place of the message's and of the previous one, and
-- outbox_id_revision.
/* only reads */
SELECT f.lane, f.aggregate_sequence, f.previous_sequence, f.message_id, f.company_id, f.message_type, f.version,
    f.origin, f.correlation_id, f.causation_id, f.traceparent, f.occurred_at,
    CASE
        WHEN sum(octet_length(f.payload)) OVER (ROWS UNBOUNDED PRECEDING) - octet_length(f.payload) < $11::int8
            THEN f.payload
    END,
    f.revision, f.guarded, f.held_by, f.created_at, n.id, n.in_transition,
    CASE
        WHEN n.id < 0
            THEN {{p}}outbox_sent_sequence({{p}}outbox_destination_number($1::text), ($2::int8[])[f.lane + 1],
                f.aggregate_sequence)
    END,
    CASE
        WHEN n.id < 0
            THEN {{p}}outbox_sent_sequence({{p}}outbox_destination_number($1::text), ($2::int8[])[f.lane + 1],
                f.previous_sequence)
    END,
    CASE
        WHEN f.revision IS NOT NULL
            THEN {{p}}outbox_id_revision({{p}}outbox_destination_number($1::text), ($2::int8[])[f.lane + 1],
                f.aggregate_sequence)
    END
FROM {{p}}outbox_destination_number($1::text) d (number),
    {{p}}outbox_fetch_state(d.number, $2::int8[]) n (id, in_transition),
    {{p}}outbox_fetch(d.number, $2::int8[], $3::int8[], $4::int8, $5::int8, $6::text[], $7::text[], $8::text[],
        $9::timestamptz[], $10::timestamptz) f;

-- name: read_saved_lane
-- $1 destination, $2 message, $3 owner, $4 lease in ms.
/* only reads */
SELECT {{p}}outbox_saved_lease($1::text, $2::uuid, $3::text, $4::int8);

-- name: renew
-- $1 destination, $2 tenant, $3 due, $4 aggregate, $5 token, $6 lease in ms.
SELECT {{p}}outbox_renew({{p}}outbox_destination_number($1::text), $2::text, $3::timestamptz, $4::int8, $5::int8,
    $6::int8);

-- name: settle
-- $1 destination; arrays: $2 places, $3 tenants, $4 dues, $5 aggregates, $6 tokens, $7 nexts, $8 outcomes, $9 delays,
-- $10 codes, $11 texts, $12 messages; $13 the server that granted the leases, $14 causes, $15 the server that must
-- still run, or NULL. No row: another one runs. It writes for every lane that it reports as settled, so that commit
-- waits by itself.
/* acknowledges nothing */
SELECT s.settled
FROM {{p}}outbox_settle_lanes({{p}}outbox_destination_number($1::text), $2::tid[], $3::text[], $4::timestamptz[],
    $5::int8[], $6::int8[], $7::int8[], $8::text[], $9::int8[], $10::text[], $11::text[], $12::uuid[], $13::timestamptz,
    $14::text[]) s
WHERE $15::timestamptz IS NULL OR $15::timestamptz = pg_catalog.pg_postmaster_start_time();

-- name: settle_with_breakers
-- As settle, with the changed breakers in $16. No row: another worker has changed one of them, and nothing was settled.
-- A row whose `settled` is NULL: another server runs, and only the breakers were stored.
/* acknowledges nothing */
SELECT s.settled, w.revived
FROM {{p}}outbox_breakers_write({{p}}outbox_destination_number($1::text), $16::jsonb) w (revived)
LEFT JOIN LATERAL (
    SELECT o.settled
    FROM {{p}}outbox_settle_lanes({{p}}outbox_destination_number($1::text), $2::tid[], $3::text[], $4::timestamptz[],
        $5::int8[], $6::int8[], $7::int8[], $8::text[], $9::int8[], $10::text[], $11::text[], $12::uuid[],
        $13::timestamptz, $14::text[]) o
    WHERE w.revived IS NOT NULL
        AND ($15::timestamptz IS NULL OR $15::timestamptz = pg_catalog.pg_postmaster_start_time())
    OFFSET 0) s ON true
WHERE w.revived IS NOT NULL;

-- name: hint
-- $1 the schema's name. In a transaction of its own: its commit takes a lock of the whole server.
/* acknowledges nothing */
SELECT pg_catalog.pg_notify('trilha_outbox', $1::text);

-- name: listen
-- No locks; never through a pooler.
LISTEN trilha_outbox;

-- name: breakers
/* only reads */
SELECT b.destination, b.version, b.failing_since, b.failures, b.lanes, b.opened_at, b.probes, b.probe_at, b.retry_at,
    b.requested, b.error_code, b.error_text, b.read_at
FROM {{p}}outbox_breakers() b;

-- name: breakers_read
-- $1 destination, $2 tenants.
/* only reads */
SELECT b.item, b.version, b.state, b.failing_since, b.failures, b.lanes, b.opened_at, b.probes, b.probe_at, b.retry_at,
    b.throttled_until, b.slow_until, b.read_at
FROM {{p}}outbox_breakers_read({{p}}outbox_destination_number($1::text), $2::text[]) b;

-- name: watcher_answers
-- This outbox's part of the watcher's poll, with the parameters of the log's query of this name. No row locks.
SELECT *
FROM {{p}}outbox_watcher_answers(pg_catalog.array_positions($5::text[], '{{p}}'), $1::text[], $2::text[], $4::int8[]);
