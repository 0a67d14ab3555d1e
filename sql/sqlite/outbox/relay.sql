-- name: anything_due
-- ?1 destination, ?2 now_us. Index: outbox_lane_soonest, one entry.
SELECT 1
FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_soonest
WHERE destination = ?1 AND state <> 'X' AND due_us <= ?2
LIMIT 1;

-- name: next_tenant
-- ?1 destination, ?2 tenant behind which. With its first lane. Index: outbox_lane_due, one entry.
SELECT tenant_id, due_us, state = 'L'
FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_due
WHERE destination = ?1 AND state <> 'X' AND tenant_id > ?2
ORDER BY tenant_id, due_us
LIMIT 1;

-- name: in_flight
-- ?1 destination, ?2 tenant, ?3 now_us. Index: outbox_lane_leased.
SELECT count(*)
FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_leased
WHERE destination = ?1 AND tenant_id = ?2 AND state = 'L' AND due_us > ?3;

-- name: due
-- ?1 destination, ?2 tenant, ?3 now_us, ?5 failed before, or 0.
-- Index: outbox_lane_due: what is blocked is not in the range. The caller steps until it has enough. The last column
-- marks an expired lease.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts, l.failed_us,
    l.failing_since_us, l.expired_leases, l.error_code, l.state = 'L'
FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.destination = ?1
    AND l.tenant_id = ?2
    AND l.state <> 'X'
    AND l.due_us <= ?3
    AND (?5 = 0 OR l.failed_us IS NULL OR l.failed_us < ?5)
ORDER BY l.due_us;

-- name: suspect
-- As due, for the lane of aggregate ?4 if it has two or more crashes. Index: the primary key.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts, l.failed_us,
    l.failing_since_us, l.expired_leases, l.error_code, 0
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.destination = ?1
    AND l.aggregate_id = ?4
    AND l.state = 'R'
    AND l.due_us <= ?3
    AND l.attempts > 0
    AND l.expired_leases >= 2;

-- name: oldest_untried
-- As due, for the lanes that were never tried among the first 1,024 that are due.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts, l.failed_us,
    l.failing_since_us, l.expired_leases, l.error_code, l.state = 'L'
FROM (
    SELECT o.*
    FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_due
    WHERE o.destination = ?1 AND o.tenant_id = ?2 AND o.state <> 'X' AND o.due_us <= ?3
    ORDER BY o.due_us
    LIMIT 1024) l
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.failed_us IS NULL AND ?5 IS NOT NULL;

-- name: newest_untried
-- As due, for the lanes that were never tried among the last 1,024 that are due.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts, l.failed_us,
    l.failing_since_us, l.expired_leases, l.error_code, l.state = 'L'
FROM (
    SELECT o.*
    FROM {{p}}outbox_lane o INDEXED BY {{p}}outbox_lane_due
    WHERE o.destination = ?1 AND o.tenant_id = ?2 AND o.state <> 'X' AND o.due_us <= ?3
    ORDER BY o.due_us DESC
    LIMIT 1024) l
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.failed_us IS NULL AND ?5 IS NOT NULL;

-- name: next_in_backoff
-- As due, for the failed lanes that are not due yet, and are no suspects of two crashes.
SELECT l.aggregate_id, l.tenant_id, a.aggregate_type, a.aggregate_key, l.head_sequence, l.attempts, l.failed_us,
    l.failing_since_us, l.expired_leases, l.error_code, l.state = 'L'
FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE l.destination = ?1
    AND l.tenant_id = ?2
    AND l.state <> 'X'
    AND l.state <> 'L'
    AND l.due_us > ?3
    AND l.due_us < 253402214400000000
    AND l.failed_us IS NOT NULL
    AND (?5 = 0 OR l.failed_us < ?5)
    AND (l.attempts = 0 OR coalesce(l.expired_leases, 0) < 2)
ORDER BY l.due_us;

-- name: any_expired
-- ?1 destination, ?3 now_us. Index: outbox_lane_leased.
SELECT 1
FROM {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_leased
WHERE destination = ?1 AND state = 'L' AND due_us <= ?3
LIMIT 1;

-- name: room_in_flight
-- ?1 destination, ?2 its limit, ?3 now_us, ?4 for throttled tenants, which get half of it. Index: outbox_lane_leased.
SELECT min(?2 - count(*), iif(?4, (?2 + 1) / 2 - count(b.tenant_id), ?2))
FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_leased
LEFT JOIN {{p}}outbox_tenant_breaker b ON b.destination = ?1 AND b.tenant_id = l.tenant_id AND b.throttled_until_us > ?3
WHERE l.destination = ?1 AND l.state = 'L' AND l.due_us > ?3;

-- name: shared_room
-- ?3 now_us, ?4 the limits, which have a concurrency. See outbox_limits_room on PostgreSQL. Index: outbox_lane_leased.
SELECT json_extract(?4, '$.concurrency') - count(*)
FROM {{p}}outbox_destination d
CROSS JOIN {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_leased
WHERE d.name IN (SELECT value FROM json_each(?4, '$.destinations'))
    AND l.destination = d.destination
    AND l.state = 'L'
    AND l.due_us > ?3;

-- name: rate_room
-- ?2 a tenant, or '' for all; ?3 now_us, ?4 the limits, ?5 for throttled tenants. See outbox_rate_room on PostgreSQL.
-- Index: the primary key.
SELECT min(json_extract(?4, '$.rate') - coalesce(sum(messages), 0),
    (json_extract(?4, '$.rate') + ?5) / (1 + ?5) - coalesce(sum(messages * throttled), 0))
FROM {{p}}outbox_rate
WHERE destination_name IN (SELECT value FROM json_each(?4, '$.destinations'))
    AND tenant_id = ?2
    AND claimed_us > ?3 - json_extract(?4, '$.period_ms') * 1000;

-- name: rate_charge
-- ?1 destination, ?2 to ?5 as in rate_room. Counts one message. Index: the primary key.
INSERT INTO {{p}}outbox_rate (destination_name, tenant_id, expires_us, throttled, claimed_us, messages)
SELECT d.name, ?2, (?3 / s.slot_us + 65) * s.slot_us, ?5, ?3, 1
FROM {{p}}outbox_destination d, (SELECT json_extract(?4, '$.period_ms') * 1000 / 32 AS slot_us) s
WHERE d.destination = ?1
ON CONFLICT (destination_name, tenant_id, expires_us, throttled) DO UPDATE
SET claimed_us = max(claimed_us, ?3), messages = messages + 1;

-- name: rate_forget
-- ?1 destination, ?3 now_us. Index: outbox_rate_expiry.
DELETE FROM {{p}}outbox_rate
WHERE destination_name = (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = ?1) AND expires_us < ?3;

-- name: tenant_state
-- ?1 destination, ?2 tenant, ?3 now_us. Whether it is paused, and whether it is throttled; NULL: it has no breaker.
SELECT EXISTS (SELECT 1 FROM {{p}}outbox_tenant_pause WHERE destination = ?1 AND tenant_id = ?2), (
    SELECT coalesce(throttled_until_us, 0) > ?3
    FROM {{p}}outbox_tenant_breaker
    WHERE destination = ?1 AND tenant_id = ?2);

-- name: any_throttled
-- ?1 destination, ?3 now_us. Whether a throttled tenant has a lane, or over 32 are throttled.
-- Indexes: outbox_tenant_breaker_throttled, outbox_lane_due.
WITH throttled AS NOT MATERIALIZED (
    SELECT tenant_id
    FROM {{p}}outbox_tenant_breaker INDEXED BY {{p}}outbox_tenant_breaker_throttled
    WHERE destination = ?1 AND throttled_until_us > ?3
)
SELECT 1
FROM (SELECT tenant_id FROM throttled LIMIT 32) b
WHERE EXISTS (
    SELECT 1
    FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
    WHERE l.destination = ?1 AND l.tenant_id = b.tenant_id AND l.state <> 'X')
UNION ALL
SELECT *
FROM (SELECT 1 FROM throttled LIMIT 1 OFFSET 32)
LIMIT 1;

-- name: throttled_tenants
-- ?1 destination, ?2 recovering or failing, ?3 with slow ones, ?4 the worker's start, ?5 failed before or 0, ?6 now_us,
-- ?7 served from. The last column says whether the tenant can send. See outbox_throttled_tenants on PostgreSQL.
-- Index: outbox_tenant_breaker_turn.
SELECT t.tenant_id, t.changed_us, t.state, t.failing_since_us, t.slow_until_us IS NOT NULL, t.probe_due, t.served_us,
    CASE
        WHEN t.throttled_until_us > ?6
            AND coalesce(t.retry_us, 0) <= ?6
            AND (?3 OR t.slow_until_us IS NULL)
            AND (t.state <> 'held' OR t.probe_due)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_tenant_pause p
                WHERE p.destination = ?1 AND p.tenant_id = t.tenant_id)
            THEN EXISTS (
                SELECT 1
                FROM {{p}}outbox_lane l INDEXED BY {{p}}outbox_lane_due
                WHERE l.destination = ?1
                    AND l.tenant_id = t.tenant_id
                    AND l.state <> 'X'
                    AND l.due_us <= iif(t.probe_due AND t.state IN ('open', 'held'), 253402214399999999, ?6)
                    AND (l.due_us <= ?6 OR (l.state = 'R' AND l.failed_us IS NOT NULL))
                    AND (?5 = 0 OR l.failed_us IS NULL OR l.failed_us < ?5))
    END
FROM (
    SELECT b.*, coalesce(b.probe_us, 0) <= ?6 OR b.changed_us < ?4 AS probe_due
    FROM {{p}}outbox_tenant_breaker b INDEXED BY {{p}}outbox_tenant_breaker_turn
    WHERE b.destination = ?1 AND (b.state = 'passing') = ?2 AND b.served_us >= ?7) t
ORDER BY t.served_us;

-- name: tenant_probed
-- ?1 destination, ?2 tenant, ?3 now_us, ?4 the version that was read, ?5 ms until the next probe. No row: another
-- worker came first.
UPDATE {{p}}outbox_tenant_breaker
SET served_us = ?3, probe_us = ?3 + ?5 * 1000, changed_us = max(?3, changed_us + 1)
WHERE destination = ?1 AND tenant_id = ?2 AND changed_us = ?4;

-- name: tenant_served
-- ?1 destination, ?2 tenant, ?3 now_us. No row: it gives only probes, or has no breaker any more.
UPDATE {{p}}outbox_tenant_breaker
SET served_us = ?3
WHERE destination = ?1 AND tenant_id = ?2 AND state <> 'held';

-- name: fence
-- ?1 now_us. A larger fencing token. It is at least the time, so that a restored file does not give out a token again.
-- One row.
UPDATE {{p}}outbox_fencing SET token = max(token + 1, ?1) WHERE id = 1 RETURNING token;

-- name: lease
-- ?1 destination, ?2 aggregate, ?3 owner, ?4 token, ?5 end of the lease, ?6 crashes, which an operator's retry leaves
-- in the row.
UPDATE {{p}}outbox_lane
SET state = 'L', expired_leases = ?6, lease_owner = ?3, lease_token = ?4, due_us = ?5
WHERE destination = ?1 AND aggregate_id = ?2;

-- name: fetch
-- ?1 destination, ?2 aggregate, ?3 head, ?4 limit. The content of the last revision. The last columns: another path has
-- its type (outbox_path, empty but while one moves over), and it may not be sent; when it was enqueued; as PostgreSQL's
-- outbox_id_revision.
-- Indexes: outbox_message_pkey, outbox_revision_pkey.
SELECT m.aggregate_sequence, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
    m.causation_id, m.traceparent, m.occurred_us, coalesce(r.payload, m.payload), coalesce(r.revision, 1), (
        SELECT h.holder
        FROM {{p}}outbox_path h
        WHERE h.type_pattern = m.message_type
            OR (substr(h.type_pattern, -1) = '*'
                AND substr(m.message_type, 1, length(h.type_pattern) - 1) =
                    substr(h.type_pattern, 1, length(h.type_pattern) - 1))
        LIMIT 1),
    coalesce(m.written_us, m.created_us),
    CASE
        WHEN r.revision IS NOT NULL
            THEN (
                SELECT max(x.revision)
                FROM {{p}}outbox_revision x
                WHERE x.aggregate_id = m.aggregate_id
                    AND x.aggregate_sequence = m.aggregate_sequence
                    AND (x.refused_by >> ?1) & 1 = 1)
    END
FROM {{p}}outbox_message m
LEFT JOIN {{p}}outbox_revision r ON r.aggregate_id = m.aggregate_id
    AND r.aggregate_sequence = m.aggregate_sequence
    AND r.revision = (
        SELECT max(x.revision)
        FROM {{p}}outbox_revision x
        WHERE x.aggregate_id = m.aggregate_id AND x.aggregate_sequence = m.aggregate_sequence)
WHERE m.aggregate_id = ?2 AND m.aggregate_sequence >= ?3 AND (m.destinations >> ?1) & 1 = 1
ORDER BY m.aggregate_sequence
LIMIT ?4 + 0;

-- name: previous
-- ?1 destination, ?2 aggregate, ?3 head: what this destination was given before it; what was discarded is no gap. When
-- none is kept, the last that was purged. No row: the lease ?4 is gone, and after a restore the aggregate's id may be
-- another's.
-- Indexes: outbox_message_pkey, outbox_purged_pkey.
SELECT coalesce((
    SELECT m.aggregate_sequence
    FROM {{p}}outbox_message m
    WHERE m.aggregate_id = ?2
        AND m.aggregate_sequence < ?3
        AND (m.destinations >> ?1) & 1 = 1
        AND NOT EXISTS (
            SELECT 1
            FROM {{p}}outbox_operation o
            WHERE o.aggregate_id = m.aggregate_id
                AND o.aggregate_sequence = m.aggregate_sequence
                AND o.destination = ?1
                AND o.action = 'trilha.outbox-message.discarded')
    ORDER BY m.aggregate_sequence DESC
    LIMIT 1),
    (SELECT g.last_sequence FROM {{p}}outbox_purged g WHERE g.aggregate_id = ?2 AND g.destination = ?1), 0)
FROM {{p}}outbox_lane l
WHERE l.destination = ?1 AND l.aggregate_id = ?2 AND l.lease_token = ?4;

-- name: numbering
-- ?1 the destination's name. The outbox's id, whether any message is renumbered, and whether the destination is in
-- transition.
SELECT outbox_id, EXISTS (SELECT 1 FROM {{p}}outbox_renumbered),
    EXISTS (SELECT 1 FROM {{p}}outbox_transition WHERE destination_name = ?1)
FROM {{p}}outbox_state
WHERE id = 1;

-- name: sent_sequence
-- ?1 destination, ?2 aggregate, ?3 sequence. No row: the message goes under its own number.
SELECT sent_sequence
FROM {{p}}outbox_renumbered
WHERE aggregate_id = ?2 AND destination = ?1 AND aggregate_sequence = ?3;

-- name: renew
-- ?1 destination, ?2 aggregate, ?3 token, ?4 end of the lease. No row: the lease is somebody else's.
UPDATE {{p}}outbox_lane
SET due_us = ?4
WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: message_stands
-- ?1 aggregate, ?2 sequence, ?3 message. No row: a restore took the message away, and its sequence may be another's.
SELECT 1
FROM {{p}}outbox_message
WHERE aggregate_id = ?1 AND aggregate_sequence = ?2 AND message_id = ?3;

-- name: left
-- ?1 destination, ?2 aggregate, ?3 next. Is a message left for the lane?
SELECT 1
FROM {{p}}outbox_message
WHERE aggregate_id = ?2 AND aggregate_sequence >= ?3 AND (destinations >> ?1) & 1 = 1
LIMIT 1;

-- name: park
-- ?1 destination, ?2 aggregate, ?3 token. The next enqueue makes the lane again.
DELETE FROM {{p}}outbox_lane
WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: settle
-- ?1 destination, ?2 aggregate, ?3 token, ?4 state, ?5 next, ?6 attempts used, ?7 due, ?8 code, ?9 text, ?10 when it
-- failed, or NULL. No row: the lease is somebody else's. A head that failed before and is only given back keeps its
-- cause. Only a result of the head ends the suspicion that it crashes its process.
UPDATE {{p}}outbox_lane
SET state = ?4, attempts = CASE WHEN head_sequence = ?5 THEN attempts ELSE 0 END + ?6, head_sequence = ?5, due_us = ?7,
    lease_owner = NULL,
    error_code = CASE WHEN ?8 IS NULL AND head_sequence = ?5 AND failed_us IS NOT NULL THEN error_code ELSE ?8 END,
    error_text = CASE WHEN ?8 IS NULL AND head_sequence = ?5 AND failed_us IS NOT NULL THEN error_text ELSE ?9 END,
    failed_us = CASE WHEN ?10 IS NOT NULL THEN ?10 WHEN ?8 IS NULL AND head_sequence = ?5 THEN failed_us END,
    failing_since_us = coalesce(iif(head_sequence = ?5 AND attempts > expired_leases, failing_since_us, NULL), ?10),
    spared = ?10 AND NOT ?6,
    expired_leases = iif(head_sequence = ?5
        AND (?8 IS NULL OR ?8 = 'NO_HANDLER' OR ?8 = 'GIVEN_BACK' OR ?8 = 'LEASES_RAN_OUT' OR ?8 = 'HANDLER_MOVING'
            OR ?8 = 'ISOLATION_LEVEL_REQUIRED'),
        expired_leases, 0)
WHERE destination = ?1 AND aggregate_id = ?2 AND lease_token = ?3 AND state = 'L';

-- name: attempt_add
-- ?1 destination, ?2 aggregate, ?3 head, ?4 token, ?5 now_us, ?6 code, ?7 text, ?8 cause, ?9 class, ?10 location. Run
-- before the lane changes.
-- Indexes: the primary keys.
INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at_us, worker, error_code,
    error_text, cause, error_class, error_location)
SELECT ?2, m.aggregate_sequence, ?1, (
    SELECT coalesce(max(a.attempt), 0) + 1
    FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = ?2 AND a.aggregate_sequence = m.aggregate_sequence AND a.destination = ?1),
    ?5, l.lease_owner, ?6, ?7, ?8, ?9, ?10
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_message m
WHERE l.destination = ?1
    AND l.aggregate_id = ?2
    AND l.state = 'L'
    AND l.lease_token = ?4
    AND m.aggregate_id = ?2
    AND m.aggregate_sequence >= ?3
    AND (m.destinations >> ?1) & 1 = 1
ORDER BY m.aggregate_sequence
LIMIT 1;

-- name: gate
-- ?1 destination. Whether dispatch is held or the destination paused or backfilled; its breaker; whether any tenant has
-- a breaker or is paused; the end of a pause after crashes.
SELECT s.dispatch_held
    OR ?1 IN (SELECT p.destination FROM {{p}}outbox_pause p)
    OR ?1 IN (SELECT k.destination FROM {{p}}outbox_backfill_held k),
    b.failing_since_us, b.opened_us, b.probe_us, b.retry_us,
    iif(b.probe_us, (
        SELECT h.probed_us
        FROM {{p}}outbox_breaker_hold h
        WHERE h.destination = ?1 AND h.failing_since_us = b.failing_since_us),
        NULL),
    EXISTS (SELECT 1 FROM {{p}}outbox_tenant_breaker WHERE destination = ?1)
        OR EXISTS (SELECT 1 FROM {{p}}outbox_tenant_pause WHERE destination = ?1),
    (SELECT d.crash_pause_until_us FROM {{p}}outbox_destination d WHERE d.destination = ?1)
FROM {{p}}outbox_state s
LEFT JOIN {{p}}outbox_breaker b ON b.destination = ?1
WHERE s.id = 1;

-- name: probe_taken
-- ?1 destination, ?4 end of the probe's lease. No other probe until this one is settled or its lease ends.
UPDATE {{p}}outbox_breaker
SET probe_us = ?4, requested = 0, version = version + 1
WHERE destination = ?1;

-- name: hold_probed
-- ?1 destination, ?3 now_us.
UPDATE {{p}}outbox_breaker_hold SET probed_us = ?3 WHERE destination = ?1;

-- name: breakers
SELECT d.name, b.version, b.failing_since_us, b.failures, b.lanes, b.opened_us, b.probes, b.probe_us, b.retry_us,
    b.requested, b.error_code, b.error_text
FROM {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_breaker b ON b.destination = d.destination
ORDER BY d.name;

-- name: breaker_read
-- ?1 destination, ?2 tenant, or NULL for the destination's own breaker. Index: the primary keys.
SELECT b.version,
    CASE
        WHEN b.failing_since_us IS NULL THEN 'passing'
        WHEN b.opened_us IS NULL THEN 'failing'
        WHEN b.probe_us IS NULL OR h.destination IS NULL THEN 'open'
        ELSE 'held'
    END,
    b.failing_since_us, b.failures, b.lanes, b.opened_us, b.probes, b.probe_us, b.retry_us, NULL, NULL
FROM {{p}}outbox_breaker b
LEFT JOIN {{p}}outbox_breaker_hold h ON h.destination = ?1 AND h.failing_since_us = b.failing_since_us
WHERE ?2 IS NULL AND b.destination = ?1
UNION ALL
SELECT changed_us, state, failing_since_us, failures, lanes, opened_us, 0, probe_us, retry_us, throttled_until_us,
    slow_until_us
FROM {{p}}outbox_tenant_breaker
WHERE destination = ?1 AND tenant_id = ?2;

-- name: breaker_write
-- This and the following statements take: ?1 destination, ?2 tenant, ?3 state, ?4 code, ?5 cause, ?6 failures, ?7
-- lanes, ?8 probes, and the times ?9 now, ?10 failing since, ?11 opened, ?12 probe, ?13 retry, ?14 throttled until, ?15
-- slow until, ?16 revive since.
-- Index: the primary key.
INSERT INTO {{p}}outbox_breaker (destination, version, failing_since_us, failures, lanes, opened_us, probes, probe_us,
    retry_us, requested, error_code, error_text)
VALUES (?1, 1, ?10, ?6, ?7, ?11, ?8, ?12, ?13, 0, iif(?10, ?4, NULL), iif(?10, ?5, NULL))
ON CONFLICT (destination) DO UPDATE
SET version = version + 1, failing_since_us = ?10, failures = ?6, lanes = ?7, opened_us = ?11, probes = ?8,
    probe_us = ?12, retry_us = ?13, requested = 0, error_code = iif(?10, coalesce(?4, error_code), NULL),
    error_text = iif(?10, coalesce(?5, error_text), NULL);

-- name: hold_write
-- Index: the primary key.
INSERT OR REPLACE INTO {{p}}outbox_breaker_hold (destination, failing_since_us, probed_us)
VALUES (?1, ?10, ?9);

-- name: hold_delete
-- Index: the primary key.
DELETE FROM {{p}}outbox_breaker_hold WHERE destination = ?1;

-- name: tenant_breaker_write
-- Index: the primary key.
INSERT INTO {{p}}outbox_tenant_breaker (destination, tenant_id, changed_us, state, failing_since_us, failures, lanes,
    opened_us, probe_us, retry_us, throttled_until_us, slow_until_us, served_us, error_code)
VALUES (?1, ?2, ?9, ?3, ?10, ?6, ?7, ?11, ?12, ?13, ?14, ?15, ?9, ?4)
ON CONFLICT (destination, tenant_id) DO UPDATE
SET changed_us = max(?9, changed_us + 1), state = ?3, failing_since_us = ?10, failures = ?6, lanes = ?7,
    opened_us = ?11, probe_us = ?12, retry_us = ?13, throttled_until_us = ?14, slow_until_us = ?15,
    error_code = coalesce(?4, error_code);

-- name: tenant_breaker_delete
-- Index: the primary key.
DELETE FROM {{p}}outbox_tenant_breaker WHERE destination = ?1 AND tenant_id = ?2;

-- name: breaker_revive
-- See outbox_breakers_write on PostgreSQL. Index: outbox_lane_dead.
UPDATE {{p}}outbox_lane AS l INDEXED BY {{p}}outbox_lane_dead
SET state = 'R', attempts = max(attempts - 1, 0), due_us = ?9, failed_us = max(failed_us, ?16)
WHERE destination = ?1
    AND (?2 IS NULL OR tenant_id = ?2)
    AND state = 'X'
    AND error_code = ?4
    AND failed_us >= ?16 - 1000000
    AND (failed_us >= ?16
        OR (
            SELECT count(*)
            FROM {{p}}outbox_attempt a
            WHERE a.aggregate_id = l.aggregate_id
                AND a.aggregate_sequence = l.head_sequence
                AND a.destination = ?1) = 1);

-- name: lanes_wake
-- Ends the backoff of the destination's spared lanes. Index: outbox_lane_soonest.
UPDATE {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_soonest
SET due_us = min(failed_us, ?9)
WHERE destination = ?1
    AND state <> 'X'
    AND state <> 'L'
    AND due_us > ?9
    AND due_us < 253402214400000000
    AND failed_us IS NOT NULL
    AND (spared OR attempts = 0);

-- name: tenant_lanes_wake
-- The same for one tenant. Index: outbox_lane_due.
UPDATE {{p}}outbox_lane INDEXED BY {{p}}outbox_lane_due
SET due_us = min(failed_us, ?9)
WHERE destination = ?1
    AND tenant_id = ?2
    AND state <> 'X'
    AND state <> 'L'
    AND due_us > ?9
    AND due_us < 253402214400000000
    AND failed_us IS NOT NULL
    AND (spared OR attempts = 0);

-- name: copy_unanswered
-- A row if this file is a backup, and no restore has begun or been acknowledged since. Reads outbox_restore_step, which
-- is small.
SELECT 1
WHERE (
    SELECT action
    FROM {{p}}outbox_restore_step
    WHERE action IN ('copied', 'started', 'finished', 'acknowledged')
    ORDER BY id DESC
    LIMIT 1) = 'copied';
