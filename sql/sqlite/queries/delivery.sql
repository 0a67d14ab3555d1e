-- Dead letters, leases, requests. Times of leases: ?boot_id and microseconds since the machine's start.

-- name: fencing_raise
-- Needs the write transaction. One row. ?1: the clock in microseconds, because a restored counter gives out its numbers again.
UPDATE core_fencing SET token = max(token + 1, ?1) WHERE id = 1 RETURNING token;

-- name: dead_letter_find
-- Index: core_dead_letter_queue_event_id_colonia_key, core_dead_letter_lease's own.
SELECT d.id, d.status, d.tentativas, l.boot_id IS ?3 AND l.boot_us > ?4
FROM core_dead_letter_queue d LEFT JOIN core_dead_letter_lease l ON l.dead_letter_id = d.id
WHERE d.event_id = ?1 AND d.colonia = ?2;

-- name: dead_letter_insert
-- Needs the write transaction.
INSERT INTO core_dead_letter_queue (event_id, sequence_number, colonia, handler_nome, mensagem_erro, pilha_erro, tentativas,
    ultima_tentativa, status, criado_em)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, 1, ?7, 'pendente', ?7);

-- name: dead_letter_renew
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_queue
SET handler_nome = ?2, mensagem_erro = ?3, pilha_erro = ?4, ultima_tentativa = ?5, status = ?6, tentativas = ?7, resolvido_em = ?8
WHERE id = ?1;

-- name: dead_letter_set_cause
-- Needs the write transaction. Index: the table's own.
INSERT OR REPLACE INTO core_dead_letter_cause (dead_letter_id, cause, error_class, error_location) VALUES (?1, ?2, ?3, ?4);

-- name: dead_letter_resolve
-- Needs the write transaction. Index: core_dead_letter_queue_event_id_colonia_key.
UPDATE core_dead_letter_queue SET status = 'resolved', resolvido_em = ?3
WHERE event_id = ?1 AND colonia = ?2
    AND (status <> 'resolved' OR EXISTS (SELECT 1 FROM core_dead_letter_dismissal x WHERE x.dead_letter_id = id));

-- name: dead_letter_close
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_queue SET status = 'resolved', resolvido_em = ?2 WHERE id = ?1;

-- name: dead_letter_retrying
-- Needs the write transaction. Index: the table's own. Conditional: a row that is not pending any more is not taken.
UPDATE core_dead_letter_queue SET status = 'retrying', tentativas = tentativas + 1, ultima_tentativa = ?2
WHERE id = ?1 AND status = 'pendente';

-- name: dead_letter_under_token
-- Index: both tables' own.
SELECT d.tentativas FROM core_dead_letter_queue d JOIN core_dead_letter_lease l ON l.dead_letter_id = d.id
WHERE d.id = ?1 AND d.status = 'retrying' AND l.token = ?2;

-- name: dead_letter_lease_put
-- Needs the write transaction.
INSERT OR REPLACE INTO core_dead_letter_lease (dead_letter_id, holder, token, boot_id, boot_us) VALUES (?1, ?2, ?3, ?4, ?5);

-- name: dead_letter_lease_extend
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_lease SET boot_id = ?3, boot_us = ?4 WHERE dead_letter_id = ?1 AND token = ?2;

-- name: dead_letter_lease_drop
-- Needs the write transaction. Index: the table's own.
DELETE FROM core_dead_letter_lease WHERE dead_letter_id = ?1;

-- name: dead_letter_end_dismissal
-- Needs the write transaction. Index: core_dead_letter_queue_event_id_colonia_key.
DELETE FROM core_dead_letter_dismissal
WHERE dead_letter_id = (SELECT id FROM core_dead_letter_queue WHERE event_id = ?1 AND colonia = ?2);

-- name: dead_letter_lease_drop_of_event
-- Needs the write transaction. Index: core_dead_letter_queue_event_id_colonia_key.
DELETE FROM core_dead_letter_lease
WHERE dead_letter_id = (SELECT id FROM core_dead_letter_queue WHERE event_id = ?1 AND colonia = ?2);

-- name: dead_letters_abandoned
-- Index: core_dead_letter_queue_status_idx. Rows whose retry has outlived its lease.
SELECT d.id FROM core_dead_letter_queue d LEFT JOIN core_dead_letter_lease l ON l.dead_letter_id = d.id
WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.boot_id <> ?1 OR l.boot_us <= ?2);

-- name: dead_letter_pending_again
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_queue SET (status, resolvido_em) = (
    SELECT iif(count(*) > 0, 'failed_permanent', 'pendente'), iif(count(*) > 0, ?2, NULL)
    FROM core_dead_letter_lease l WHERE l.dead_letter_id = ?1 AND l.last_attempt)
WHERE id = ?1 AND status = 'retrying';

-- name: dead_letter_last_attempt
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_lease SET last_attempt = 1 WHERE dead_letter_id = ?1 AND token = ?2;

-- name: dead_letters_count
-- Index: core_dead_letter_queue_status_colonia_idx, covering.
SELECT count(*), coalesce(sum(id), 0) FROM core_dead_letter_queue WHERE status = 'pendente' AND colonia = ?1;

-- name: dead_letter_reopen
-- Needs the write transaction. Index: the table's own.
UPDATE core_dead_letter_queue SET status = 'pendente', resolvido_em = NULL
WHERE id = ?1 AND (status = 'failed_permanent' OR id IN (SELECT dead_letter_id FROM core_dead_letter_dismissal));

-- name: dead_letter_exists
-- Index: the table's own.
SELECT 1 FROM core_dead_letter_queue WHERE id = ?1;

-- name: dead_letter_by_id
-- Index: both tables' own.
SELECT d.id, d.event_id, d.sequence_number, (SELECT tipo FROM core_event_position WHERE event_id = d.event_id), d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas,
       d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core_dead_letter_queue d WHERE d.id = ?1;

-- name: dead_letters_pending
-- Index: core_dead_letter_queue_colonia_sequence_idx.
SELECT d.id, (SELECT tipo FROM core_event_position WHERE event_id = d.event_id) FROM core_dead_letter_queue d
WHERE d.colonia = ?1 AND d.status = 'pendente' ORDER BY d.sequence_number;

-- name: dead_letter_pending
-- Index: both tables' own.
SELECT (SELECT tipo FROM core_event_position WHERE event_id = d.event_id) FROM core_dead_letter_queue d
WHERE d.id = ?1 AND d.colonia = ?2 AND d.status = 'pendente';

-- name: dead_letters_list
-- The table's own order from ?1 on: an operator's page of a small table.
SELECT d.id, d.event_id, d.sequence_number, (SELECT tipo FROM core_event_position WHERE event_id = d.event_id), d.colonia, d.handler_nome, d.mensagem_erro, d.pilha_erro, d.tentativas,
       d.ultima_tentativa, d.status, d.criado_em, d.resolvido_em
FROM core_dead_letter_queue d
WHERE d.id > ?1 AND (?2 = 0 OR d.id = ?2) AND (?3 IS NULL OR d.colonia = ?3) AND (?4 IS NULL OR (SELECT tipo FROM core_event_position WHERE event_id = d.event_id) = ?4)
  AND (?5 IS NULL OR d.status = ?5 OR (?5 = 'unresolved' AND d.status <> 'resolved')
    OR (d.status = 'resolved'
      AND ?5 = coalesce((SELECT 'dismissed' FROM core_dead_letter_dismissal x WHERE x.dead_letter_id = d.id), 'resolved_only')))
  AND (?6 IS NULL OR d.event_id = ?6)
ORDER BY d.id LIMIT ?7;

-- name: dead_letter_stats
-- Index: core_dead_letter_queue_status_colonia_idx (specification 000, section 4.5).
SELECT colonia, count(*) FROM core_dead_letter_queue WHERE status IN ('pendente', 'retrying') GROUP BY colonia ORDER BY colonia;

-- name: dead_letters_between
-- Index: core_dead_letter_queue_colonia_sequence_idx. Whether each is closed, and how often it was tried.
SELECT sequence_number, status IN ('resolved', 'failed_permanent'), tentativas
FROM core_dead_letter_queue d
WHERE colonia = ?1 AND sequence_number BETWEEN ?2 AND ?3
    AND NOT EXISTS (
        SELECT 1
        FROM core_dead_letter_rewind r
        WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas)
ORDER BY sequence_number;

-- name: lease_find
-- Index: core_consumer_lease's own.
SELECT holder, token, boot_id IS ?3 AND boot_us > ?4 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2;

-- name: lease_put
-- Needs the write transaction.
INSERT INTO core_consumer_lease (colonia, grupo, holder, token, boot_id, boot_us, types) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)
ON CONFLICT (colonia, grupo) DO UPDATE
SET holder = excluded.holder, token = excluded.token, boot_id = excluded.boot_id, boot_us = excluded.boot_us, types = excluded.types,
    running_sequence = NULL, running_since_us = NULL;

-- name: lease_extend
-- Needs the write transaction. Index: core_consumer_lease's own. Only under the token; boot_us 0 gives it back.
UPDATE core_consumer_lease SET boot_id = ?4, boot_us = ?5, running_sequence = nullif(?6, 0), running_since_us = ?7,
    working_token = iif(?5 = 0, nullif(working_token, token), working_token)
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_history
-- Index: core_consumer_lease's own.
SELECT working_token, suspect_sequence, suspect_attempt FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_begin
-- Needs the write transaction. Index: core_consumer_lease's own.
UPDATE core_consumer_lease SET working_token = token, suspect_sequence = iif(working_token IS NULL, NULL, suspect_sequence)
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_record_attempt
-- Needs the write transaction. Index: core_consumer_lease's own.
UPDATE core_consumer_lease SET suspect_sequence = ?4, suspect_attempt = ?5 WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;

-- name: lease_void
-- Needs the write transaction. Index: core_consumer_lease's own. The holder keeps the row: only a new token makes it read the cursors again.
UPDATE core_consumer_lease SET token = ?3
WHERE colonia = ?1 AND substr(grupo, 1, 5) <> 'live ' AND EXISTS (SELECT 1 FROM json_each(types) t WHERE t.value = ?2);

-- name: lease_is_continuous
-- Index: core_cursor_anchor's own, the log's own. A backup may contain the very lease that a running consumer holds. 0: the database lacks one of
-- the holder's ?3 earlier writes, or the event ?5 at ?4.
SELECT (?3 = 0 OR EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND token = ?2 AND writes >= ?3))
    AND EXISTS (SELECT 1 FROM core_event_position WHERE sequence_number = ?4 AND event_id = ?5);

-- name: event_finish
-- Needs the write transaction. Index: the primary keys. Changes no row if the event is finished already, the call ?5 was voided, or the event ?7 is not
-- finished.
INSERT INTO core_consumer_progress (colonia, tipo, sequence_number, event_id, finished)
SELECT ?1, ?2, ?3, ?4, 1 WHERE NOT EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND tipo = ?2 AND last_sequence >= ?3)
    AND (?7 = 0 OR EXISTS (SELECT 1 FROM core_consumer_progress WHERE colonia = ?1 AND tipo = ?6 AND sequence_number = ?7 AND finished)
        OR EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND tipo = ?6 AND last_sequence >= ?7))
ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET finished = 1 WHERE NOT finished AND fences <= ?5;

-- name: leases_running
-- Reads the leases, one a colony and group: plain subscriptions whose handler has been running for long.
SELECT l.colonia, l.grupo, substr(l.holder, 6), e.tipo, l.token, l.running_sequence, l.running_since_us
FROM core_consumer_lease l CROSS JOIN core_event_log e ON e.sequence_number = l.running_sequence
WHERE (?1 IS NULL OR l.colonia = ?1) AND substr(l.grupo, 1, 5) = 'live ' AND l.boot_id IS ?2 AND l.boot_us > ?3 ORDER BY l.colonia, l.grupo;

-- name: anchor_put
-- Needs the write transaction. Index: core_cursor_anchor's own, the log's own.
INSERT INTO core_cursor_anchor (colonia, tipo, last_sequence, event_id, recorded_at, token, writes)
VALUES (?1, ?2, ?3, coalesce((SELECT event_id FROM core_event_log WHERE sequence_number <= ?3 ORDER BY sequence_number DESC LIMIT 1),
    (SELECT event_id FROM core_archived_event WHERE sequence_number <= ?3 ORDER BY sequence_number DESC LIMIT 1)), ?4, ?5, ?6)
ON CONFLICT (colonia, tipo) DO UPDATE
SET last_sequence = excluded.last_sequence, event_id = excluded.event_id, recorded_at = excluded.recorded_at, token = excluded.token,
    writes = excluded.writes;

-- name: anchor_count_failure
-- Needs the write transaction. Index: core_cursor_anchor's own, the log's own.
UPDATE core_cursor_anchor SET token = ?2, writes = ?3 WHERE colonia = ?1 AND tipo = (SELECT tipo FROM core_event_position WHERE sequence_number = ?4);

-- name: log_has_mark
-- Index: the log's own. A mark below the oldest event cannot be checked, and hides no event.
SELECT ?1 = 0 OR coalesce(
    (SELECT event_id = ?2 AND sequence_number = ?1 FROM core_event_log WHERE sequence_number <= ?1 ORDER BY sequence_number DESC LIMIT 1),
    (SELECT 1 FROM core_archive_horizon h WHERE ?1 <= h.last_sequence),
    (SELECT event_id = ?2 AND sequence_number = ?1 FROM core_archived_event WHERE sequence_number <= ?1 ORDER BY sequence_number DESC LIMIT 1),
    (SELECT max(sequence_number) FROM core_event_log) IS NOT NULL);

-- name: lease_declare
-- Needs the write transaction, under the lease's token. Index: core_handler_guarantee's own. Writes nothing where it was said before.
INSERT INTO core_handler_guarantee (colonia, grupo, guarantee, because, declared_at) VALUES (?1, ?2, ?3, ?4, ?5)
ON CONFLICT (colonia, grupo) DO UPDATE SET guarantee = excluded.guarantee, because = excluded.because, declared_at = excluded.declared_at
WHERE guarantee IS NOT excluded.guarantee OR because IS NOT excluded.because;

-- name: handlers_list
-- Reads the leases, one a colony and group: every type of every durable consumer that ever held its lease, and of every process that runs now and subscribed.
SELECT l.colonia, l.grupo, t.value, l.holder, l.boot_id IS ?1 AND l.boot_us > ?2 AS live, g.guarantee, g.because, g.declared_at
FROM core_consumer_lease l JOIN json_each(l.types) t LEFT JOIN core_handler_guarantee g ON g.colonia = l.colonia AND g.grupo = l.grupo
WHERE substr(l.grupo, 1, 5) <> 'live ' OR (l.boot_id IS ?1 AND l.boot_us > ?2)
ORDER BY l.colonia, l.grupo, t.value;

-- name: lease_forget
-- Needs the write transaction. Index: core_consumer_lease's own. What handles with plain subscriptions left behind.
DELETE FROM core_consumer_lease WHERE colonia = ?1 AND grupo >= 'live ' AND grupo < 'live!' AND (boot_id <> ?2 OR boot_us <= ?3);

-- name: lease_rival
-- Index: core_consumer_lease's own. A live lease of another group of the colony that shares a type with ?5, a JSON array; plain subscriptions
-- hold no cursor. A restore in progress is a rival too, because a consumer that is newer than the backup had no lease for it to take.
SELECT l.holder, l.grupo FROM core_consumer_lease l
WHERE l.colonia = ?1 AND l.grupo <> ?2 AND substr(l.grupo, 1, 5) <> 'live ' AND l.boot_id IS ?3 AND l.boot_us > ?4
  AND EXISTS (SELECT 1 FROM json_each(l.types) t WHERE t.value IN (SELECT m.value FROM json_each(?5) m))
UNION ALL
SELECT 'trilha restore', '' WHERE (SELECT action FROM core_restore_step WHERE action IN ('started', 'finished') ORDER BY id DESC LIMIT 1) = 'started'
ORDER BY 2 LIMIT 1;

-- name: lease_void_rivals
-- Needs the write transaction. Index: core_consumer_lease's own. The holder of an expired lease may still run, and could renew it. ?3: a JSON array of types.
UPDATE core_consumer_lease SET token = token + 1
WHERE colonia = ?1 AND grupo <> ?2 AND substr(grupo, 1, 5) <> 'live '
  AND EXISTS (SELECT 1 FROM json_each(types) t WHERE t.value IN (SELECT m.value FROM json_each(?3) m));

-- name: lease_of_type
-- Index: core_consumer_lease's own. Who has the cursor of a type, or had it last.
SELECT l.grupo, l.holder, l.token, l.boot_id IS ?2 AND l.boot_us > ?3 AS live,
    (SELECT e.sequence_number FROM core_event_position e WHERE e.sequence_number = l.running_sequence AND +e.tipo = ?4), l.running_since_us
FROM core_consumer_lease l
WHERE l.colonia = ?1 AND substr(l.grupo, 1, 5) <> 'live ' AND EXISTS (SELECT 1 FROM json_each(l.types) t WHERE t.value = ?4)
ORDER BY live DESC, l.token DESC LIMIT 1;

-- name: colony_schema_find
-- Index: the table's own.
SELECT schema_name FROM core_colony_schema WHERE colonia = ?1;

-- name: colony_schema_insert
-- Needs the write transaction.
INSERT INTO core_colony_schema (colonia, schema_name) VALUES (?1, ?2);

-- name: colonies_all
-- The whole table, which is small.
SELECT colonia, schema_name FROM core_colony_schema WHERE ?1 IS NULL OR colonia = ?1 ORDER BY colonia;

-- name: lag_count
-- Index: core_event_log_tipo_idx, covering; never counts past ?3.
SELECT count(*) FROM (SELECT 1 FROM core_archived_event WHERE tipo = ?1 AND sequence_number > ?2
    UNION ALL SELECT 1 FROM core_event_log WHERE tipo = ?1 AND sequence_number > ?2 LIMIT ?3);

-- name: lag_oldest
-- Index: core_event_log_tipo_idx.
SELECT criado_em, sequence_number FROM core_event_position WHERE tipo = ?1 AND sequence_number > ?2 ORDER BY sequence_number LIMIT 1;

-- name: lag_without_letters
-- Index: core_event_log_tipo_idx, and the two on a dead letter's colony. A failure leaves the cursor ?2 before its event, which is not waiting.
-- No row: the colony ?4 has no dead letter after the cursor. With a full count (?5) whose first event has failed, it counts from the newest dead letter.
WITH n (newest) AS (SELECT max(d.sequence_number) FROM core_dead_letter_queue d WHERE d.colonia = ?4 AND d.sequence_number > ?2),
    f AS (SELECT e.event_id, e.sequence_number FROM core_event_position e WHERE e.tipo = ?1 AND e.sequence_number > ?2 ORDER BY e.sequence_number LIMIT 1),
    a (after) AS MATERIALIZED (SELECT iif(?5, n.newest, ?2) FROM n WHERE n.newest IS NOT NULL
        AND (NOT ?5 OR EXISTS (
            SELECT 1
            FROM core_dead_letter_queue d
            WHERE d.event_id = (SELECT f.event_id FROM f) AND d.colonia = ?4
                AND NOT EXISTS (
                    SELECT 1
                    FROM core_dead_letter_rewind r
                    WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas)))),
    w AS (SELECT e.event_id, e.criado_em, e.sequence_number FROM core_event_position e WHERE e.tipo = ?1 AND e.sequence_number > (SELECT a.after FROM a)
        ORDER BY e.sequence_number LIMIT ?3)
SELECT l.oldest, l.lag FROM (SELECT min(w.criado_em) AS oldest, count(*) AS lag FROM w
    WHERE NOT EXISTS (
        SELECT 1
        FROM core_dead_letter_queue d
        WHERE d.event_id = w.event_id AND d.colonia = ?4
            AND NOT EXISTS (
                SELECT 1
                FROM core_dead_letter_rewind r
                WHERE r.dead_letter_id = d.id AND r.status = d.status AND r.tentativas = d.tentativas))) l
WHERE EXISTS (SELECT 1 FROM a);

-- name: request_insert
-- Needs the write transaction. Index: core_consumer_lease's own. One row for each live lease of the colony.
INSERT INTO core_reprocess_request (request, colonia, grupo, user_name, created_at)
SELECT ?1, l.colonia, l.grupo, ?3, ?4 FROM core_consumer_lease l WHERE l.colonia = ?2 AND l.boot_id IS ?5 AND l.boot_us > ?6;

-- name: request_waiting
-- Index: core_reprocess_request_unfinished_idx. Open ones, and those that an earlier holder of this group took and did not finish.
SELECT max(request) FROM core_reprocess_request
WHERE colonia = ?1 AND grupo = ?2 AND status IN ('open', 'taken') AND (status = 'open' OR token <> ?3);

-- name: request_take
-- Needs the write transaction. Index: core_reprocess_request_unfinished_idx.
UPDATE core_reprocess_request SET status = 'taken', token = ?3 WHERE colonia = ?1 AND grupo = ?2 AND status IN ('open', 'taken');

-- name: request_settle
-- Needs the write transaction. Index: core_reprocess_request_unfinished_idx.
UPDATE core_reprocess_request SET status = 'done', reprocessados = coalesce(reprocessados, 0) + ?4, failed = ?5, done_at = ?6
WHERE colonia = ?1 AND grupo = ?2 AND status IN ('open', 'taken') AND status = 'taken' AND token = ?3;

-- name: request_read
-- As PostgreSQL's. Index: core_reprocess_request_request_idx, and the primary keys.
WITH r AS MATERIALIZED (
    SELECT count(*) AS asked, coalesce(sum(status = 'done'), 0) AS done, coalesce(sum(reprocessados), 0) AS succeeded,
        coalesce(sum(failed), 0) AS failed, min(created_at) AS since, min(dead_letter_ids) AS ids
    FROM core_reprocess_request
    WHERE request = ?1
)
SELECT r.asked, r.done,
    iif(r.ids IS NULL, r.succeeded, count(*) FILTER (WHERE d.status = 'resolved' AND x.dead_letter_id IS NULL)),
    iif(r.ids IS NULL, r.failed, count(*) FILTER (WHERE d.status IN ('pendente', 'failed_permanent')
        AND (d.ultima_tentativa >= r.since OR (r.done = r.asked AND r.failed > 0))))
FROM r
LEFT JOIN json_each(r.ids) j
LEFT JOIN core_dead_letter_queue d ON d.id = j.value
LEFT JOIN core_dead_letter_dismissal x ON x.dead_letter_id = d.id;

-- name: request_withdraw
-- Needs the write transaction. Index: core_reprocess_request_request_idx.
UPDATE core_reprocess_request SET status = 'withdrawn' WHERE request = ?1 AND status = 'open';
