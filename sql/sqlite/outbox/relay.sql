-- name: anything_due
-- ?1 destination, ?2 now_us. Index: outbox_lane_soonest, one entry.
SELECT 1 FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_soonest WHERE destination = ?1 AND state <> 'X' AND due_us <= ?2 LIMIT 1;

-- name: next_tenant
-- ?1 destination, ?2 tenant behind which. Index: outbox_lane_due, one entry.
SELECT tenant_id FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_due WHERE destination = ?1 AND state <> 'X' AND tenant_id > ?2
ORDER BY tenant_id LIMIT 1;

-- name: in_flight
-- ?1 destination, ?2 tenant, ?3 now_us. Index: outbox_lane_leased.
SELECT count(*) FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_leased WHERE destination = ?1 AND tenant_id = ?2 AND state = 'L' AND due_us > ?3;

-- name: due
-- ?1 destination, ?2 tenant, ?3 now_us, ?4 limit, ?5 failed before, or 0. Index: outbox_lane_due: what is blocked is not in the range.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts + (l.state = 'L'), l.failed_us
FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.destination = ?1 AND l.tenant_id = ?2 AND l.state <> 'X' AND l.due_us <= ?3 AND (?5 = 0 OR l.failed_us IS NULL OR l.failed_us < ?5)
ORDER BY l.due_us LIMIT ?4 + 0;

-- name: fence
-- ?1 now_us. A larger fencing token. It is at least the time, so that a restored file does not give out a token again. One row.
UPDATE {{p}}outbox_fencing SET token = max(token + 1, ?1) WHERE id = 1 RETURNING token;

-- name: lease
-- ?1 destination, ?2 aggregate, ?3 owner, ?4 token, ?5 end of the lease, ?6 attempts.
UPDATE {{p}}outbox_lane SET state = 'L', attempts = ?6, lease_owner = ?3, lease_token = ?4, due_us = ?5
WHERE destination = ?1 AND aggregate_id = ?2;

-- name: fetch
-- ?1 destination, ?2 aggregate, ?3 head, ?4 limit. The content of the last revision. The last columns: another path has its type (outbox_path, empty but
-- while one moves over), and it may not be sent. Indexes: outbox_message_pkey, outbox_revision_pkey.
SELECT m.aggregate_sequence, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id, m.causation_id, m.traceparent,
    m.occurred_us, coalesce(r.payload, m.payload), coalesce(r.revision, 1),
    (SELECT h.holder FROM {{p}}outbox_path h WHERE h.type_pattern = m.message_type OR (substr(h.type_pattern, -1) = '*'
        AND substr(m.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1)) LIMIT 1),
    coalesce(m.written_us, m.created_us)
FROM {{p}}outbox_message m LEFT JOIN {{p}}outbox_revision r ON r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
    AND r.revision = (SELECT max(x.revision) FROM {{p}}outbox_revision x WHERE x.aggregate_id = m.aggregate_id AND x.aggregate_sequence = m.aggregate_sequence)
WHERE m.aggregate_id = ?2 AND m.aggregate_sequence >= ?3 AND (m.destinations >> ?1) & 1 = 1
ORDER BY m.aggregate_sequence LIMIT ?4 + 0;

-- name: previous
-- ?1 destination, ?2 aggregate, ?3 head: what this destination was given before it; what was discarded is no gap. When none is kept, the last that was
-- purged. No row: the lease ?4 is gone, and after a restore the aggregate's id may be another's. Indexes: outbox_message_pkey, outbox_purged_pkey.
SELECT coalesce((SELECT m.aggregate_sequence FROM {{p}}outbox_message m WHERE m.aggregate_id = ?2 AND m.aggregate_sequence < ?3 AND (m.destinations >> ?1) & 1 = 1
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
        AND o.destination = ?1 AND o.action = 'trilha.outbox-message.discarded')
    ORDER BY m.aggregate_sequence DESC LIMIT 1),
    (SELECT g.last_sequence FROM {{p}}outbox_purged g WHERE g.aggregate_id = ?2 AND g.destination = ?1), 0)
FROM {{p}}outbox_lane l WHERE l.destination = ?1 AND l.aggregate_id = ?2 AND l.lease_token = ?4;

-- name: numbering
-- The outbox's id, and whether any message is renumbered.
SELECT outbox_id, EXISTS (SELECT 1 FROM {{p}}outbox_renumbered) FROM {{p}}outbox_state WHERE id = 1;

-- name: sent_sequence
-- ?1 destination, ?2 aggregate, ?3 sequence. No row: the message goes under its own number.
SELECT sent_sequence FROM {{p}}outbox_renumbered WHERE aggregate_id = ?2 AND destination = ?1 AND aggregate_sequence = ?3;

-- name: renew
-- ?1 destination, ?2 aggregate, ?3 token, ?4 end of the lease. No row: the lease is somebody else's.
UPDATE {{p}}outbox_lane SET due_us = ?4 WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: message_stands
-- ?1 aggregate, ?2 sequence, ?3 message. No row: a restore took the message away, and its sequence may be another's.
SELECT 1 FROM {{p}}outbox_message WHERE aggregate_id = ?1 AND aggregate_sequence = ?2 AND message_id = ?3;

-- name: left
-- ?1 destination, ?2 aggregate, ?3 next. Is a message left for the lane?
SELECT 1 FROM {{p}}outbox_message WHERE aggregate_id = ?2 AND aggregate_sequence >= ?3 AND (destinations >> ?1) & 1 = 1 LIMIT 1;

-- name: park
-- ?1 destination, ?2 aggregate, ?3 token. The next enqueue makes the lane again.
DELETE FROM {{p}}outbox_lane WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: settle
-- ?1 destination, ?2 aggregate, ?3 token, ?4 state, ?5 next, ?6 attempts used, ?7 due, ?8 code, ?9 text, ?10 when it failed, or NULL. No row: the lease is somebody else's.
-- A head that failed before and is only given back keeps its cause.
UPDATE {{p}}outbox_lane SET state = ?4, attempts = CASE WHEN head_sequence = ?5 THEN attempts ELSE 0 END + ?6, head_sequence = ?5, due_us = ?7,
    lease_owner = NULL, error_code = CASE WHEN ?8 IS NULL AND head_sequence = ?5 AND failed_us IS NOT NULL THEN error_code ELSE ?8 END,
    error_text = CASE WHEN ?8 IS NULL AND head_sequence = ?5 AND failed_us IS NOT NULL THEN error_text ELSE ?9 END,
    failed_us = CASE WHEN ?10 IS NOT NULL THEN ?10 WHEN ?8 IS NULL AND head_sequence = ?5 THEN failed_us END
WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: attempt_add
-- ?1 destination, ?2 aggregate, ?3 head, ?4 token, ?5 now_us, ?6 code, ?7 text. Run before the lane changes. Without ?4 to ?7 it records an expired lease, if
-- the lane has one. Indexes: the primary keys.
INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at_us, worker, error_code, error_text)
SELECT ?2, m.aggregate_sequence, ?1, (SELECT coalesce(max(a.attempt), 0) + 1 FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = ?2 AND a.aggregate_sequence = m.aggregate_sequence AND a.destination = ?1),
    coalesce(?5, l.due_us), l.lease_owner, CASE WHEN ?4 IS NULL THEN 'LEASE_EXPIRED' ELSE ?6 END, ?7
FROM {{p}}outbox_lane l CROSS JOIN {{p}}outbox_message m
WHERE l.destination = ?1 AND l.aggregate_id = ?2 AND l.state = 'L' AND (?4 IS NULL OR l.lease_token = ?4)
    AND m.aggregate_id = ?2 AND m.aggregate_sequence >= ?3 AND (m.destinations >> ?1) & 1 = 1
ORDER BY m.aggregate_sequence LIMIT 1;

-- name: gate
-- ?1 destination. Whether dispatch is held or the destination paused, whether the destination is failing, and when its next probe is due.
SELECT s.dispatch_held OR ?1 IN (SELECT p.destination FROM {{p}}outbox_pause p), b.failing_since_us IS NOT NULL, b.probe_us
FROM {{p}}outbox_state s LEFT JOIN {{p}}outbox_breaker b ON b.destination = ?1 WHERE s.id = 1;

-- name: probe_taken
-- ?1 destination, ?2 end of the probe's lease. No other probe until this one is settled or its lease ends.
UPDATE {{p}}outbox_breaker SET probe_us = ?2, requested = 0, version = version + 1 WHERE destination = ?1;

-- name: breakers
SELECT d.name, b.version, b.failing_since_us, b.failures, b.lanes, b.opened_us, b.probes, b.probe_us, b.retry_us, b.requested, b.error_code, b.error_text
FROM {{p}}outbox_destination d LEFT JOIN {{p}}outbox_breaker b ON b.destination = d.destination ORDER BY d.name;

-- name: breaker_store
-- ?1 destination, ?2 the version that was read, then the table's columns; a time of 0 is NULL. No row: somebody else changed it.
INSERT INTO {{p}}outbox_breaker VALUES (?1, ?2 + 1, nullif(?3, 0), ?4, ?5, nullif(?6, 0), ?7, nullif(?8, 0), nullif(?9, 0), ?10, ?11, ?12)
ON CONFLICT (destination) DO UPDATE SET version = ?2 + 1, failing_since_us = nullif(?3, 0), failures = ?4, lanes = ?5, opened_us = nullif(?6, 0), probes = ?7,
    probe_us = nullif(?8, 0), retry_us = nullif(?9, 0), requested = ?10, error_code = ?11, error_text = ?12
WHERE version = ?2;

-- name: breaker_revive
-- ?1 destination, ?2 now_us. Heads that died of ?3 since ?4 get that attempt back. Reads the destination's lanes.
UPDATE {{p}}outbox_lane SET state = 'R', attempts = max(attempts - 1, 0), due_us = ?2
WHERE destination = ?1 AND state = 'X' AND error_code = ?3 AND failed_us >= ?4;

-- name: lane_wake
-- ?1 destination, ?2 now_us. Ends the backoff of the lane that is due next. Index: outbox_lane_soonest.
UPDATE {{p}}outbox_lane SET due_us = ?2 WHERE destination = ?1 AND aggregate_id = (SELECT aggregate_id FROM {{p}}outbox_lane
    WHERE destination = ?1 AND state <> 'X' AND state <> 'L' AND due_us > ?2 AND due_us < 253402214400000000 ORDER BY due_us LIMIT 1);

-- name: lanes_wake
-- ?1 destination, ?2 now_us. Ends the backoff of its lanes. Index: outbox_lane_soonest.
UPDATE {{p}}outbox_lane SET due_us = ?2 WHERE destination = ?1 AND state <> 'X' AND state <> 'L' AND due_us > ?2 AND due_us < 253402214400000000;
