-- name: status
/* only reads */
SELECT s.destination, s.ready, s.waiting, s.leased, s.dead, s.head_at, s.held, s.held_because
FROM {{p}}outbox_status() s;

-- name: message
-- $1 its id.
/* only reads */
SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.version,
    m.origin, m.correlation_id, m.causation_id, m.traceparent, m.occurred_at, m.created_at, m.payload_bytes,
    m.payload_sha256, m.revision, m.destination, m.status, m.attempts, m.next_attempt_at, m.lease_until,
    m.dispatched_at, m.dispatched_revision, m.received_at, m.applied_at, m.said, m.said_at, m.held
FROM {{p}}outbox_message_get($1::uuid) m;

-- name: revisions
-- $1 message.
/* only reads */
SELECT r.revision, r.at, r.user_name, r.reason, r.payload_bytes, r.payload_sha256, r.diff, r.accepted
FROM {{p}}outbox_revisions($1::uuid) r;

-- name: receipts
-- $1 message.
/* only reads */
SELECT r.destination, r.fact, r.revision, r.operation_id, r.stated_at, r.recorded_at, r.source, r.user_name, r.note
FROM {{p}}outbox_receipts($1::uuid) r;

-- name: reveal
-- $1 message, $2 revision (NULL: the last), $3 user, $4 reason.
SELECT r.revision, r.payload
FROM {{p}}outbox_reveal($1::uuid, $2::int8, $3::text, $4::text) r;

-- name: operate
-- $1 message, $2 destination, $3 discard, $4 user, $5 reason, $6 reconciliation, $7 override, $8 the lane's due time.
SELECT {{p}}outbox_operate($1::uuid, $2::text, $3::bool, $4::text, $5::text, $6::text, $7::bool, $8::text::timestamptz);

-- name: correct
-- $1 message, $2 the revision it corrects, $3 payload, $4 diff, $5 user, $6 reason.
SELECT c.revision, c.revived, c.accepted
FROM {{p}}outbox_correct($1::uuid, $2::int8, $3::text, $4::text, $5::text, $6::text) c;

-- name: receipt_add
-- $1 message, $2 destination, $3 fact, $4 revision, $5 operation, $6 stated at, $7 source, $8 user, $9 note.
SELECT {{p}}outbox_receipt_add($1::uuid, $2::text, $3::text, $4::int8, $5::text, $6::timestamptz, $7::text, $8::text,
    $9::text);
