-- The statements of operators. sql/README.md describes how they are declared.
-- A section may hold several statements. ?20 is the wall clock in microseconds, ?21 the boot id and ?22 the time since
-- boot.

-- name: events_top
-- No locks. Index: the primary key, one entry. In an expired file any number may be an event's.
SELECT coalesce((SELECT max(e.sequence_number) FROM core_event_log e WHERE e.sequence_number < ?1), (
    SELECT ?1 - 1
    FROM (
        SELECT first_sequence, keys_swept_to
        FROM core_archive_part
        WHERE last_sequence >= ?1
        ORDER BY last_sequence
        LIMIT 1)
    WHERE keys_swept_to IS NOT NULL AND first_sequence < ?1),
    (SELECT max(a.sequence_number) FROM core_archived_event a WHERE a.sequence_number < ?1));

-- name: events_page
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT e.sequence_number, e.event_id
FROM core_event_log e
WHERE e.sequence_number > ?1
    AND e.sequence_number <= ?2
    AND (?5 IS NULL OR +e.origem = ?5)
    AND (?7 IS NULL OR +e.tenant_id = ?7)
    AND (?8 IS NULL OR +e.aggregate_type = ?8)
    AND (?9 IS NULL OR +e.aggregate_key = ?9)
    AND (?10 IS NULL OR +e.timestamp >= ?10)
    AND (?11 IS NULL OR +e.timestamp <= ?11)
ORDER BY e.sequence_number DESC
LIMIT ?3;

-- name: events_page_of_type
-- No locks. Index: core_event_log_tipo_idx, which ends with sequence_number.
SELECT e.sequence_number, e.event_id
FROM core_event_log e INDEXED BY core_event_log_tipo_idx
WHERE e.tipo = ?4
    AND e.sequence_number > ?1
    AND e.sequence_number <= ?2
    AND (?5 IS NULL OR +e.origem = ?5)
    AND (?7 IS NULL OR +e.tenant_id = ?7)
    AND (?8 IS NULL OR +e.aggregate_type = ?8)
    AND (?9 IS NULL OR +e.aggregate_key = ?9)
    AND (?10 IS NULL OR +e.timestamp >= ?10)
    AND (?11 IS NULL OR +e.timestamp <= ?11)
ORDER BY e.sequence_number DESC
LIMIT ?3;

-- name: events_page_of_correlation
-- No locks. Index: the one on correlacao_id.
SELECT e.sequence_number, e.event_id
FROM core_event_log e INDEXED BY core_event_log_correlacao_id_idx
WHERE e.correlacao_id = ?6
    AND +e.sequence_number > ?1
    AND +e.sequence_number <= ?2
    AND (?4 IS NULL OR +e.tipo = ?4)
    AND (?5 IS NULL OR +e.origem = ?5)
    AND (?7 IS NULL OR +e.tenant_id = ?7)
    AND (?8 IS NULL OR +e.aggregate_type = ?8)
    AND (?9 IS NULL OR +e.aggregate_key = ?9)
    AND (?10 IS NULL OR +e.timestamp >= ?10)
    AND (?11 IS NULL OR +e.timestamp <= ?11)
ORDER BY +e.sequence_number DESC
LIMIT ?3;

-- name: events_count
-- No locks. Index: the one on tipo and sequence_number.
SELECT count(*)
FROM (
    SELECT 1
    FROM core_event_log e INDEXED BY core_event_log_tipo_idx
    WHERE e.tipo = ?4 AND e.sequence_number > ?1 AND e.sequence_number <= ?2
    UNION ALL
    SELECT 1
    FROM core_archived_event a
    WHERE a.tipo = ?4 AND a.sequence_number > ?1 AND a.sequence_number <= ?2
    LIMIT ?3) x;

-- name: move_repeats
-- No locks. Index: the one on a dead letter's colony and sequence number, and the primary keys.
WITH due_letter AS MATERIALIZED (
    SELECT d.id, d.sequence_number,
        EXISTS (SELECT 1 FROM core_dead_letter_dismissal x WHERE x.dead_letter_id = d.id) AS is_dismissed
    FROM core_dead_letter_queue d
    WHERE d.colonia = ?1
        AND d.sequence_number > ?3
        AND (SELECT e.tipo FROM core_event_position e WHERE e.event_id = d.event_id) = ?2
        AND (?5 OR d.status IN ('pendente', 'retrying') OR EXISTS (
            SELECT 1
            FROM core_dead_letter_rewind r
            WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas))
), delivered AS (
    SELECT l.sequence_number
    FROM due_letter l
    UNION
    SELECT p.sequence_number
    FROM core_consumer_progress p
    WHERE ?5 AND p.colonia = ?1 AND p.tipo = ?2 AND p.finished AND p.sequence_number > ?3
), total AS MATERIALIZED (
    SELECT (SELECT count(*) FROM delivered e WHERE e.sequence_number > ?4) AS beyond_cursor,
        (SELECT count(*) FROM due_letter l WHERE l.is_dismissed) AS dismissed
)
SELECT t.beyond_cursor, t.dismissed, l.id
FROM total t
LEFT JOIN due_letter l ON l.is_dismissed
ORDER BY l.sequence_number
LIMIT ?6;

-- name: event_ids
-- No locks. Index: a range of those on event_id, in the log and of the archived events.
SELECT e.event_id, NULL
FROM core_event_position e
WHERE e.event_id BETWEEN ?1 AND ?2 AND (?3 IS NULL OR substr(e.event_id, -8) = ?3)
ORDER BY e.event_id DESC
LIMIT ?4;

-- name: correlation_ids
-- No locks. Index: a range of those on correlacao_id.
SELECT correlacao_id, NULL
FROM core_event_log
WHERE correlacao_id BETWEEN ?1 AND ?2 AND (?3 IS NULL OR substr(correlacao_id, -8) = ?3)
UNION
SELECT correlacao_id, NULL
FROM core_archived_event
WHERE correlacao_id BETWEEN ?1 AND ?2 AND (?3 IS NULL OR substr(correlacao_id, -8) = ?3)
ORDER BY 1 DESC
LIMIT ?4;

-- name: dead_letter_ids
-- No locks. Index: a range of the one on event_id and colonia.
SELECT CAST(d.id AS TEXT), d.colonia
FROM core_dead_letter_queue d
WHERE d.event_id BETWEEN ?1 AND ?2 AND (?3 IS NULL OR substr(d.event_id, -8) = ?3) AND (?5 IS NULL OR +d.colonia = ?5)
ORDER BY +d.id DESC
LIMIT ?4;

-- name: forward_holds
-- No locks. Reads the table, which has at most one row for each topic.
SELECT h.topic, h.sequence_number, h.code, h.reason, h.since
FROM core_kafka_forward_hold h
WHERE NOT EXISTS (SELECT 1 FROM core_consumer_pause p WHERE p.colonia = 'kafka-forwarder')
ORDER BY h.topic;

-- name: forward_holds_store
-- Needs the write transaction. A topic that stays held keeps its time.
DELETE FROM core_kafka_forward_hold
WHERE topic NOT IN (SELECT json_extract(j.value, '$[0]') FROM json_each(?1) j);
INSERT INTO core_kafka_forward_hold (topic, sequence_number, code, reason)
SELECT json_extract(j.value, '$[0]'), json_extract(j.value, '$[1]'), json_extract(j.value, '$[2]'),
    json_extract(j.value, '$[3]')
FROM json_each(?1) j
WHERE true
ON CONFLICT (topic) DO UPDATE
SET sequence_number = excluded.sequence_number, code = excluded.code, reason = excluded.reason;

-- name: login_store
-- Needs the write transaction. Reads the table.
DELETE FROM core_console_login WHERE id = ?1 OR ends_us <= ?20;
INSERT INTO core_console_login (id, value, ends_us)
SELECT ?1, ?2, ?20 + ?3 * 1000000
WHERE ?2 IS NOT NULL;

-- name: login_load
-- No locks. Index: the primary key.
SELECT l.value FROM core_console_login l WHERE l.id = ?1 AND l.ends_us > ?20;

-- name: audit_top
-- No locks. Index: the primary key, one entry.
SELECT max(a.id) FROM core_audit_log a WHERE a.id < ?1;

-- name: audit_page
-- No locks. Index: the primary key; the expressions keep the planner from every other index.
SELECT a.id, a.entity, a.entity_id, a.change_type, a.action, a.user_name, a.metadata, a.created_at
FROM core_audit_log a
WHERE a.id > ?1
    AND a.id <= ?2
    AND (?4 IS NULL OR +a.action = ?4)
    AND (?5 IS NULL OR +a.entity = ?5)
    AND (?6 IS NULL OR +a.entity_id = ?6)
    AND (?7 IS NULL OR a.user_name = ?7)
    AND (?8 = 0 OR a.change_type <> 'Accessed')
    AND (?9 IS NULL OR +a.created_at >= ?9)
    AND (?10 IS NULL OR +a.created_at <= ?10)
ORDER BY a.id DESC
LIMIT ?3;

-- name: audit_actions
-- No locks. Skips through the index on action, with one probe for each.
WITH RECURSIVE known (action) AS (
    SELECT min(a.action) FROM core_audit_log a
    UNION ALL
    SELECT (SELECT min(a.action) FROM core_audit_log a WHERE a.action > k.action)
    FROM known k
    WHERE k.action IS NOT NULL
)
SELECT k.action
FROM known k
WHERE k.action IS NOT NULL
LIMIT ?1;

-- name: letters_top
-- No locks. Index: the primary key, one entry.
SELECT max(d.id) FROM core_dead_letter_queue d WHERE d.id < ?1;

-- name: letters_page
-- No locks. Index: the primary keys.
SELECT d.id, d.sequence_number, d.event_id,
    coalesce((SELECT tipo FROM core_event_position WHERE sequence_number = d.sequence_number), ''), d.colonia,
    d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas, d.ultima_tentativa, d.status, d.criado_em,
    d.resolvido_em
FROM core_dead_letter_queue d
WHERE d.id > ?1
    AND d.id <= ?2
    AND (?4 IS NULL OR +d.colonia = ?4)
    AND (?5 IS NULL
        OR substr(d.mensagem_erro, 1, 200) = ?5
        OR (?5 LIKE '%#%' AND error_shape(substr(d.mensagem_erro, 1, 200)) = ?5))
    AND (?6 IS NULL
        OR (?6 = 'unresolved' AND d.status <> 'resolved')
        OR +d.status = ?6
        OR (+d.status = 'resolved' AND ?6 = coalesce(
            (SELECT 'dismissed' FROM core_dead_letter_dismissal x WHERE x.dead_letter_id = d.id), 'resolved_only')))
    AND (?8 IS NULL
        OR coalesce((SELECT c.cause FROM core_dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = ?8)
ORDER BY d.id DESC
LIMIT ?3;

-- name: letters_page_of_correlation
-- No locks. Index: the log's on correlacao_id, then the one on event_id and colonia.
SELECT d.id, d.sequence_number, d.event_id, coalesce(e.tipo, ''), d.colonia, d.handler_nome, d.mensagem_erro,
    d.pilha_erro, d.tentativas, d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core_event_position e
CROSS JOIN core_dead_letter_queue d ON d.event_id = e.event_id
WHERE e.correlacao_id = ?7
    AND +d.id > ?1
    AND +d.id <= ?2
    AND (?4 IS NULL OR +d.colonia = ?4)
    AND (?5 IS NULL
        OR substr(d.mensagem_erro, 1, 200) = ?5
        OR (?5 LIKE '%#%' AND error_shape(substr(d.mensagem_erro, 1, 200)) = ?5))
    AND (?6 IS NULL
        OR (?6 = 'unresolved' AND d.status <> 'resolved')
        OR +d.status = ?6
        OR (+d.status = 'resolved' AND ?6 = coalesce(
            (SELECT 'dismissed' FROM core_dead_letter_dismissal x WHERE x.dead_letter_id = d.id), 'resolved_only')))
    AND (?8 IS NULL
        OR coalesce((SELECT c.cause FROM core_dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = ?8)
ORDER BY +d.id DESC
LIMIT ?3;

-- name: letters_to_retry
-- No locks. Index: the one on status and colonia, and the log's primary key.
SELECT d.id, d.sequence_number,
    iif(?7, (SELECT tipo FROM core_event_position WHERE sequence_number = d.sequence_number), NULL)
FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_status_colonia_idx
WHERE d.status IN ('pendente', 'failed_permanent')
    AND (?6 IS NULL OR +d.status = ?6)
    AND d.colonia = ?1
    AND (?2 IS NULL
        OR substr(d.mensagem_erro, 1, 200) = ?2
        OR (?2 LIKE '%#%' AND error_shape(substr(d.mensagem_erro, 1, 200)) = ?2))
    AND (?4 IS NULL
        OR coalesce((SELECT c.cause FROM core_dead_letter_cause c WHERE c.dead_letter_id = d.id), 'none') = ?4)
    AND d.id + 0 > ?5
ORDER BY +d.id
LIMIT ?3;

-- name: letters_request
-- Needs the write transaction. Index: the primary keys.
UPDATE core_dead_letter_queue
SET status = 'pendente', resolvido_em = NULL
WHERE id IN (SELECT j.value FROM json_each(?2) j) AND +colonia = ?1 AND +status = 'failed_permanent';
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
VALUES (?3, ?4, ?5, ?6, ?7, ?8);
UPDATE core_fencing SET token = max(token + 1, ?20) WHERE id = 1;
INSERT INTO core_reprocess_request (request, colonia, grupo, user_name, created_at, dead_letter_ids)
SELECT f.token, l.colonia, l.grupo, ?7, substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z', ?2
FROM core_consumer_lease l, core_fencing f
WHERE l.colonia = ?1 AND l.boot_id IS ?21 AND l.boot_us > ?22;
SELECT f.token, changes() > 0 FROM core_fencing f;

-- name: letters_requested
-- No locks. Index: the one on unfinished requests.
SELECT DISTINCT j.value
FROM core_reprocess_request r
LEFT JOIN json_each(r.dead_letter_ids) j
WHERE r.colonia = ?1 AND r.grupo = ?2 AND r.status IN ('open', 'taken') AND r.status = 'taken' AND r.token = ?3
ORDER BY 1;

-- name: request_holders
-- No locks. Index: the one on request, and the primary keys.
SELECT count(l.grupo), count(p.colonia) > 0
FROM core_reprocess_request r
LEFT JOIN core_consumer_lease l ON l.colonia = r.colonia AND l.grupo = r.grupo
    AND r.status IN ('open', 'taken') AND l.boot_id IS ?21 AND l.boot_us > ?22
LEFT JOIN core_consumer_pause p ON p.colonia = r.colonia
WHERE r.request = ?1;

-- name: consumer_pauses
-- No locks. Index: the primary key.
SELECT p.colonia, p.paused_at, p.user_name, p.reason
FROM core_consumer_pause p
WHERE ?1 IS NULL OR p.colonia = ?1;

-- name: consumer_set_paused
-- Needs the write transaction. Index: the primary keys.
INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
SELECT ?4, ?5, ?6, ?7, ?8, ?9
FROM core_colony_schema s
WHERE s.colonia = ?1 AND ?2 <> EXISTS (SELECT 1 FROM core_consumer_pause p WHERE p.colonia = ?1);
SELECT changes() FROM core_colony_schema s WHERE s.colonia = ?1;
INSERT OR IGNORE INTO core_consumer_pause (colonia, user_name, reason)
SELECT ?1, ?8, ?3
FROM core_colony_schema s
WHERE s.colonia = ?1 AND ?2;
DELETE FROM core_consumer_pause WHERE colonia = ?1 AND NOT ?2;

-- name: lease_set_retry
-- Needs the write transaction. Index: the primary key.
UPDATE core_consumer_lease
SET retry_token = iif(?6 > 0, token, NULL), retry_tipo = ?4, retry_sequence = ?5, retry_failures = ?6,
    retry_since_us = ?22 - ?7 * 1000, retry_error = ?8, retry_cause = ?9, retry_error_class = ?10,
    retry_error_location = ?11
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_retries
-- No locks. Reads the leases, one for each colony and group.
SELECT l.colonia, l.grupo, l.holder, l.retry_tipo, l.retry_sequence, l.retry_failures,
    (?22 - l.retry_since_us) / 1000000,
    l.retry_error, l.retry_cause, l.retry_error_class, l.retry_error_location
FROM core_consumer_lease l
WHERE l.retry_token = l.token AND l.boot_id IS ?21 AND l.boot_us > ?22 AND (?1 IS NULL OR l.colonia = ?1);

-- name: destinations
-- No locks. Reads at most 63 rows.
SELECT d.name, p.paused_us, p.user_name, p.reason
FROM {{p}}outbox_destination d
LEFT JOIN {{p}}outbox_pause p ON p.destination = d.destination
ORDER BY d.name;

-- name: destination_set_paused
-- Needs the write transaction. Index: the primary keys.
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, user_name, reason)
SELECT ?20, CASE WHEN ?2 THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END, d.name,
    ?3, ?4
FROM {{p}}outbox_destination d
WHERE d.name = ?1 AND ?2 <> EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = d.destination);
SELECT changes() FROM {{p}}outbox_destination d WHERE d.name = ?1;
INSERT OR IGNORE INTO {{p}}outbox_pause (destination, paused_us, user_name, reason)
SELECT d.destination, ?20, ?3, ?4
FROM {{p}}outbox_destination d
WHERE d.name = ?1 AND ?2;
DELETE FROM {{p}}outbox_pause
WHERE NOT ?2 AND destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1);

-- name: destination_probe
-- Needs the write transaction. Index: the primary keys, and outbox_lane_soonest to end the lanes' backoff.
UPDATE {{p}}outbox_breaker
SET probe_us = CASE WHEN probe_us IS NOT NULL THEN ?20 END, retry_us = NULL, requested = 1, version = version + 1
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND failing_since_us IS NOT NULL;
UPDATE {{p}}outbox_tenant_breaker
SET probe_us = ?20, retry_us = NULL, changed_us = changed_us + 1
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1) AND state <> 'passing';
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, user_name, reason)
SELECT ?20, 'trilha.outbox-destination.probed', ?1, ?2, ?3
FROM {{p}}outbox_destination d
WHERE d.name = ?1
    AND (EXISTS (
            SELECT 1
            FROM {{p}}outbox_breaker b
            WHERE b.destination = d.destination AND b.failing_since_us IS NOT NULL)
        OR d.crash_pause_until_us > ?20
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_tenant_breaker b
            WHERE b.destination = d.destination AND b.state <> 'passing')
        OR EXISTS (
            SELECT 1
            FROM {{p}}outbox_lane l
            WHERE l.destination = d.destination
                AND l.state <> 'X'
                AND l.state <> 'L'
                AND l.due_us > ?20
                AND l.due_us < 253402214400000000));
SELECT changes() FROM {{p}}outbox_destination d WHERE d.name = ?1;
UPDATE {{p}}outbox_destination
SET crash_pause_until_us = NULL
WHERE name = ?1 AND crash_pause_until_us > ?20;
UPDATE {{p}}outbox_lane
SET due_us = ?20
WHERE destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?1)
    AND state <> 'X'
    AND state <> 'L'
    AND due_us > ?20
    AND due_us < 253402214400000000;

-- name: tenants
-- No locks. Reads every lane, and its aggregate by id. A lane may span the jump that a restore makes in the sequences.
-- A lane's span of sequences includes messages for other destinations, so its own are counted while all spans together
-- are at most 10,000.
SELECT l.tenant_id, d.name, count(*), sum(l.state = 'X'), sum(l.state = 'L' AND l.due_us > ?20),
    sum(CASE
        WHEN l.head_sequence < (SELECT s.minimum_sequence FROM {{p}}outbox_state s)
            OR (a.last_sequence > l.head_sequence
                AND (
                    SELECT sum(a.last_sequence - l.head_sequence)
                    FROM {{p}}outbox_destination d
                    CROSS JOIN {{p}}outbox_lane l ON l.destination = d.destination
                    CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
                    WHERE ?1 IS NULL OR l.tenant_id = ?1) <= 10000)
            THEN (
                SELECT count(*)
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = l.aggregate_id
                    AND m.aggregate_sequence >= l.head_sequence
                    AND (m.destinations >> l.destination) & 1 = 1)
        ELSE max(a.last_sequence - l.head_sequence + 1, 0)
    END),
    sum(l.state <> 'X' AND (l.attempts > 0 OR l.failed_us IS NOT NULL) AND l.due_us < 253402214400000000),
    EXISTS (SELECT 1 FROM {{p}}outbox_tenant_pause p WHERE p.destination = d.destination AND p.tenant_id = l.tenant_id)
FROM {{p}}outbox_destination d
CROSS JOIN {{p}}outbox_lane l ON l.destination = d.destination
CROSS JOIN {{p}}outbox_aggregate a ON a.aggregate_id = l.aggregate_id
WHERE ?1 IS NULL OR l.tenant_id = ?1
GROUP BY 1, 2
ORDER BY 3 DESC, 1, 2
LIMIT ?2;

-- name: tenant_states
-- No locks. The rule is that of PostgreSQL's outbox_tenant_states.
WITH chosen AS MATERIALIZED (
    SELECT k.destination, k.tenant_id, t.state, t.failures, t.failing_since_us, t.opened_us, t.probe_us, t.retry_us,
        t.error_code, p.paused_us, p.user_name, p.reason
    FROM (
        SELECT destination, tenant_id
        FROM {{p}}outbox_failing_tenant
        UNION
        SELECT destination, tenant_id
        FROM {{p}}outbox_tenant_pause) k
    LEFT JOIN {{p}}outbox_failing_tenant t USING (destination, tenant_id)
    LEFT JOIN {{p}}outbox_tenant_pause p USING (destination, tenant_id)
    WHERE ?1 IS NULL OR k.tenant_id = ?1
    ORDER BY p.paused_us NULLS LAST, t.opened_us NULLS LAST, 2, 1
    LIMIT ?2
), grouped AS MATERIALIZED (
    SELECT *
    FROM (SELECT * FROM {{p}}outbox_lane_group LIMIT iif(EXISTS (SELECT 1 FROM chosen), -1, 0))
    UNION ALL
    SELECT destination, tenant_id, 'R', 0, min(due_us), NULL, NULL, NULL, NULL, count(*)
    FROM {{p}}outbox_lane_plain
    WHERE destination IN (SELECT destination FROM chosen) AND +tenant_id IN (SELECT tenant_id FROM chosen)
    GROUP BY destination, tenant_id
), total AS MATERIALIZED (
    SELECT x.destination, x.tenant_id, sum(g.lanes) AS lanes,
        sum(g.lanes) FILTER (WHERE g.failed_us IS NOT NULL) AS failed,
        min(g.error_text) FILTER (WHERE g.error_code = x.error_code) AS error_text
    FROM grouped g
    CROSS JOIN chosen x ON x.destination = g.destination AND x.tenant_id = g.tenant_id
    WHERE g.state <> 'X'
    GROUP BY x.destination, x.tenant_id
), head AS MATERIALIZED (
    SELECT l.destination, l.tenant_id, (
        SELECT m.message_type
        FROM {{p}}outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) AS message_type
    FROM {{p}}outbox_lane l
    WHERE l.destination IN (
            SELECT t.destination
            FROM total t
            WHERE t.failed > 0 AND (SELECT sum(o.failed) FROM total o) <= 10000)
        AND +l.state <> 'X'
        AND l.failed_us IS NOT NULL
        AND (+l.destination, +l.tenant_id) IN (SELECT t.destination, t.tenant_id FROM total t)
), shared AS MATERIALIZED (
    SELECT h.destination, h.tenant_id, min(h.message_type) AS message_type
    FROM head h
    GROUP BY h.destination, h.tenant_id
    HAVING min(h.message_type) = max(h.message_type)
)
SELECT x.tenant_id, d.name, coalesce(x.state, 'passing'), coalesce(t.lanes, 0), coalesce(x.failures, 0),
    x.failing_since_us, iif(x.opened_us, x.probe_us, NULL), iif(x.retry_us > ?20, x.retry_us, NULL), x.error_code,
    t.error_text, s.message_type, x.paused_us, x.user_name, x.reason
FROM chosen x
JOIN {{p}}outbox_destination d ON d.destination = x.destination
LEFT JOIN total t ON t.destination = x.destination AND t.tenant_id = x.tenant_id
LEFT JOIN shared s ON s.destination = x.destination AND s.tenant_id = x.tenant_id
ORDER BY x.paused_us NULLS LAST, x.opened_us NULLS LAST, x.tenant_id, x.destination;

-- name: tenant_set_paused
-- Needs the write transaction. Index: the primary keys.
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, user_name, reason)
SELECT ?20, CASE WHEN ?3 THEN 'trilha.outbox-destination.paused' ELSE 'trilha.outbox-destination.resumed' END,
    d.name || ' for tenant ' || ?1, ?4, ?5
FROM {{p}}outbox_destination d
WHERE d.name = coalesce(?2, d.name)
    AND ?3 <> EXISTS (SELECT 1 FROM {{p}}outbox_tenant_pause p WHERE p.destination = d.destination AND p.tenant_id = ?1)
ORDER BY d.destination;
SELECT changes(), EXISTS (SELECT 1 FROM {{p}}outbox_aggregate a WHERE a.tenant_id = ?1)
FROM {{p}}outbox_destination d
WHERE d.name = coalesce(?2, d.name)
LIMIT 1;
INSERT OR IGNORE INTO {{p}}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason)
SELECT d.destination, ?1, ?20, ?4, ?5
FROM {{p}}outbox_destination d
WHERE d.name = coalesce(?2, d.name) AND ?3;
UPDATE {{p}}outbox_tenant_pause
SET everywhere = 1
WHERE ?3 AND ?2 IS NULL AND tenant_id = ?1;
DELETE FROM {{p}}outbox_tenant_pause
WHERE NOT ?3
    AND tenant_id = ?1
    AND destination IN (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = coalesce(?2, d.name));

-- name: outages
-- No locks. Reads the tenants' breakers at each destination whose own is open.
SELECT u.name, u.only_tenant, min(f.probe_us), CASE WHEN min(coalesce(f.retry_us, 0)) > ?20 THEN min(f.retry_us) END
FROM {{p}}outbox_outage u
LEFT JOIN {{p}}outbox_failing_tenant f ON f.destination = u.destination
GROUP BY u.name;

-- name: needed_release
-- The newest mark, or '' if there is none. No row: the table is empty. No locks. Reads the table, which is small.
SELECT CASE WHEN instr(m.name, '_needs_') > 0 THEN m.name ELSE '' END
FROM {{p}}outbox_migration m
ORDER BY instr(m.name, '_needs_') > 0 DESC, m.name DESC
LIMIT 1;

-- name: aggregate_id
-- No locks. Index: outbox_aggregate_key.
SELECT a.aggregate_id
FROM {{p}}outbox_aggregate a
WHERE a.tenant_id = ?1 AND a.aggregate_type = ?2 AND a.aggregate_key = ?3;

-- name: message_ids
-- No locks. Index: a range of the unique one on message_id.
SELECT m.message_id, NULL
FROM {{p}}outbox_message m
WHERE m.message_id BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR substr(m.message_id, -8) = ?3)
    AND (?5 IS NULL OR +m.tenant_id IN (SELECT j.value FROM json_each(?5) j))
UNION ALL
SELECT d.message_id, NULL
FROM {{p}}outbox_delayed d
WHERE d.message_id BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR substr(d.message_id, -8) = ?3)
    AND (?5 IS NULL OR +d.tenant_id IN (SELECT j.value FROM json_each(?5) j))
ORDER BY 1 DESC
LIMIT ?4;

-- name: message_correlation_ids
-- No locks. Reads the table.
SELECT DISTINCT m.correlation_id, NULL
FROM {{p}}outbox_message m
WHERE m.correlation_id BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR substr(m.correlation_id, -8) = ?3)
    AND (?5 IS NULL OR +m.tenant_id IN (SELECT j.value FROM json_each(?5) j))
ORDER BY m.correlation_id DESC
LIMIT ?4;

-- name: inbox_ids
-- No locks. Reads the primary key.
SELECT DISTINCT m.message_id, NULL
FROM {{p}}inbox_message m
WHERE m.message_id BETWEEN ?1 AND ?2
    AND (?3 IS NULL OR substr(m.message_id, -8) = ?3)
    AND (?5 IS NULL OR +m.tenant_id IN (SELECT j.value FROM json_each(?5) j))
ORDER BY m.message_id DESC
LIMIT ?4;

-- name: messages_boundary
-- No locks. Index: the unique one on message_id, covering.
SELECT m.message_id
FROM {{p}}outbox_message m
WHERE m.message_id BETWEEN ?1 AND ?2
ORDER BY m.message_id DESC
LIMIT 1 OFFSET ?3;

-- name: aggregates_of_key
-- No locks. Skips through outbox_aggregate_key: up to three probes for each pair of a tenant and an aggregate type.
WITH RECURSIVE pair (id) AS (
    SELECT (
        SELECT a.aggregate_id
        FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id >= coalesce(?2, '')
        ORDER BY a.tenant_id, a.aggregate_type
        LIMIT 1)
    UNION ALL
    SELECT coalesce((
        SELECT a.aggregate_id
        FROM {{p}}outbox_aggregate a
        WHERE a.tenant_id = f.tenant_id AND a.aggregate_type > f.aggregate_type
        ORDER BY a.aggregate_type
        LIMIT 1),
        (
            SELECT a.aggregate_id
            FROM {{p}}outbox_aggregate a
            WHERE ?2 IS NULL AND a.tenant_id > f.tenant_id
            ORDER BY a.tenant_id, a.aggregate_type
            LIMIT 1))
    FROM pair p
    CROSS JOIN {{p}}outbox_aggregate f ON f.aggregate_id = p.id
)
SELECT a.tenant_id, a.aggregate_type, a.aggregate_key, a.last_sequence
FROM pair p
CROSS JOIN {{p}}outbox_aggregate f ON f.aggregate_id = p.id
CROSS JOIN {{p}}outbox_aggregate a
    ON a.tenant_id = f.tenant_id AND a.aggregate_type = f.aggregate_type AND a.aggregate_key = ?1
WHERE ?2 IS NULL OR f.tenant_id = ?2
LIMIT ?3;

-- name: messages_in_state
-- No locks. Reads the lanes and their messages by the primary key, or outbox_operation_discarded.
SELECT o.message_id
FROM {{p}}outbox_operation o
WHERE ?1 = 'Discarded' AND o.action = 'trilha.outbox-message.discarded'
UNION ALL
SELECT m.message_id
FROM {{p}}outbox_lane l
CROSS JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
    AND m.aggregate_sequence BETWEEN l.head_sequence AND
        CASE WHEN ?1 = 'Pending' THEN 9223372036854775807 ELSE l.head_sequence END
WHERE CASE ?1
    WHEN 'Discarded' THEN 0
    WHEN 'DeadLettered' THEN l.state = 'X'
    WHEN 'Dispatching' THEN l.state = 'L'
    WHEN 'Failed' THEN l.state <> 'X' AND l.attempts > 0
    ELSE 1
END
LIMIT ?2;

-- name: messages_by_id
-- No locks. Index: the unique one on message_id.
SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
    m.correlation_id, m.created_us, (
        SELECT group_concat(x.one)
        FROM (
            SELECT v.destination || ' ' || v.status AS one
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id
            ORDER BY v.destination) x)
FROM {{p}}outbox_message m
WHERE m.message_id BETWEEN ?1 AND ?2
    AND (?4 IS NULL OR m.tenant_id = ?4)
    AND (?5 IS NULL OR m.aggregate_type = ?5)
    AND (?6 IS NULL OR m.aggregate_key = ?6)
    AND (?7 IS NULL OR m.message_type = ?7)
    AND (?8 IS NULL OR m.correlation_id = ?8)
    AND (?11 IS NULL OR m.created_us >= ?11)
    AND (?12 IS NULL OR m.created_us <= ?12)
    AND (?9 IS NULL
        OR ?10 = 'Discarded'
        OR (m.destinations >> (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?9)) & 1 = 1)
    AND (?10 IS NULL
        OR EXISTS (
            SELECT 1
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id AND v.status = ?10 AND (?9 IS NULL OR v.destination = ?9)))
ORDER BY m.message_id DESC
LIMIT ?3;

-- name: messages_listed
-- No locks. Index: the unique one on message_id.
SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
    m.correlation_id, m.created_us, (
        SELECT group_concat(x.one)
        FROM (
            SELECT v.destination || ' ' || v.status AS one
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id
            ORDER BY v.destination) x)
FROM {{p}}outbox_message m
WHERE m.message_id IN (SELECT j.value FROM json_each(?13) j)
    AND +m.message_id BETWEEN ?1 AND ?2
    AND (?4 IS NULL OR m.tenant_id = ?4)
    AND (?5 IS NULL OR m.aggregate_type = ?5)
    AND (?6 IS NULL OR m.aggregate_key = ?6)
    AND (?7 IS NULL OR m.message_type = ?7)
    AND (?8 IS NULL OR m.correlation_id = ?8)
    AND (?11 IS NULL OR m.created_us >= ?11)
    AND (?12 IS NULL OR m.created_us <= ?12)
    AND (?9 IS NULL
        OR ?10 = 'Discarded'
        OR (m.destinations >> (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?9)) & 1 = 1)
    AND (?10 IS NULL
        OR EXISTS (
            SELECT 1
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id AND v.status = ?10 AND (?9 IS NULL OR v.destination = ?9)))
ORDER BY m.message_id DESC
LIMIT ?3;

-- name: messages_of_aggregate
-- No locks. Index: the primary key.
SELECT m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type,
    m.correlation_id, m.created_us, (
        SELECT group_concat(x.one)
        FROM (
            SELECT v.destination || ' ' || v.status AS one
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id
            ORDER BY v.destination) x)
FROM {{p}}outbox_message m
WHERE m.aggregate_id = ?14
    AND m.aggregate_sequence > ?15
    AND +m.message_id BETWEEN ?1 AND ?2
    AND (?4 IS NULL OR m.tenant_id = ?4)
    AND (?5 IS NULL OR m.aggregate_type = ?5)
    AND (?6 IS NULL OR m.aggregate_key = ?6)
    AND (?7 IS NULL OR m.message_type = ?7)
    AND (?8 IS NULL OR m.correlation_id = ?8)
    AND (?11 IS NULL OR m.created_us >= ?11)
    AND (?12 IS NULL OR m.created_us <= ?12)
    AND (?9 IS NULL
        OR ?10 = 'Discarded'
        OR (m.destinations >> (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = ?9)) & 1 = 1)
    AND (?10 IS NULL
        OR EXISTS (
            SELECT 1
            FROM {{p}}producer_outbox v
            WHERE v.message_id = m.message_id AND v.status = ?10 AND (?9 IS NULL OR v.destination = ?9)))
ORDER BY m.aggregate_sequence
LIMIT ?3;

-- name: trail
-- No locks.
-- Index: the primary keys. The running minimum keeps each table in the order of its ids, even where their times
-- disagree.
SELECT x.*
FROM (
    SELECT *
    FROM (
        SELECT 0 AS kind, o.id, o.at_us, o.action, o.user_name, o.reason, o.message_id, (
            SELECT n.name
            FROM {{p}}outbox_destination_name n
            WHERE n.destination = o.destination AND n.until_us >= o.at_us
            ORDER BY n.until_us
            LIMIT 1),
            o.reconciliation, NULL, NULL
        FROM {{p}}outbox_operation o
        WHERE o.id < ?1
        ORDER BY o.id DESC
        LIMIT ?3)
    UNION ALL
    SELECT *
    FROM (
        SELECT 1, u.id, u.at_us, u.action, u.user_name, u.reason, NULL, NULL, NULL, u.subject, u.row_count
        FROM {{p}}outbox_upkeep u
        WHERE u.id < ?2
        ORDER BY u.id DESC
        LIMIT ?3)) x
ORDER BY min(x.at_us) OVER (PARTITION BY x.kind ORDER BY x.id DESC) DESC, x.kind, x.id DESC
LIMIT ?3;

-- name: trail_of_message
-- No locks. Index: outbox_operation_message.
SELECT 0 AS kind, o.id, o.at_us, o.action, o.user_name, o.reason, o.message_id, (
    SELECT n.name
    FROM {{p}}outbox_destination_name n
    WHERE n.destination = o.destination AND n.until_us >= o.at_us
    ORDER BY n.until_us
    LIMIT 1),
    o.reconciliation, NULL, NULL
FROM {{p}}outbox_operation o
WHERE o.id < ?1 AND o.message_id = ?4
ORDER BY o.id DESC
LIMIT ?3;
