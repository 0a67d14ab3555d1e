-- Concurrent consumers. A statement with ?1 colony, ?2 group and ?3 token changes nothing and returns no row unless the
-- token is the current one.

-- name: window_left
-- No locks. Index: the primary keys.
SELECT EXISTS (SELECT 1 FROM core_consumer_progress WHERE colonia = ?1)
    OR EXISTS (
        SELECT 1
        FROM core_consumer_lease
        WHERE colonia = ?1 AND grupo = ?2 AND working_token = window_token AND window_events > 0);

-- name: window_begin
-- Needs the write transaction.
-- Index: the primary keys. Deletes the rows that no longer count and returns the others. A row without a type comes
-- first, with the window of a previous holder that did not release the lease.
SELECT NULL, iif(working_token = window_token, window_events, 0), 0, 0
FROM core_consumer_lease
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;
UPDATE core_consumer_lease
SET window_token = token, window_events = ?5, concurrency = NULL
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3;
DELETE FROM core_consumer_progress AS p
WHERE p.colonia = ?1
    AND p.tipo IN (SELECT json_extract(j.value, '$[0]') FROM json_each(?4) j)
    AND EXISTS (SELECT 1 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3)
    AND NOT ((p.finished OR p.crashes > 0)
        AND EXISTS (
            SELECT 1
            FROM core_event_position e
            WHERE e.sequence_number = p.sequence_number AND e.event_id = p.event_id)
        AND EXISTS (
            SELECT 1
            FROM json_each(?4) j
            JOIN core_cursor_anchor a ON a.colonia = ?1 AND a.tipo = p.tipo
            WHERE json_extract(j.value, '$[0]') = p.tipo
                AND json_extract(j.value, '$[1]') BETWEEN max(a.progress_after, a.last_sequence) AND p.sequence_number
                    - 1));
UPDATE core_consumer_progress
SET fences = 0
WHERE colonia = ?1
    AND fences > 0
    AND tipo IN (SELECT json_extract(j.value, '$[0]') FROM json_each(?4) j)
    AND EXISTS (SELECT 1 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3);
SELECT tipo, sequence_number, finished, crashes
FROM core_consumer_progress
WHERE colonia = ?1
    AND tipo IN (SELECT json_extract(j.value, '$[0]') FROM json_each(?4) j)
    AND EXISTS (SELECT 1 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3)
ORDER BY sequence_number;

-- name: window_store
-- Needs the write transaction.
-- Index: the primary keys. The first statement counts the holder's write, unless the database lacks an earlier one or
-- an event of ?7. The others depend on that.
UPDATE core_cursor_anchor
SET token = ?3, writes = ?4 + 1
WHERE colonia = ?1
    AND tipo = json_extract(?5, '$[0][0]')
    AND EXISTS (SELECT 1 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3)
    AND (?4 = 0 OR EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND token = ?3 AND writes >= ?4))
    AND NOT EXISTS (
        SELECT 1
        FROM json_each(?7) j
        WHERE NOT EXISTS (
            SELECT 1
            FROM core_consumer_progress p
            WHERE p.colonia = ?1
                AND p.tipo = json_extract(j.value, '$[0]')
                AND p.sequence_number = json_extract(j.value, '$[1]')
                AND p.finished))
RETURNING 1;
DELETE FROM core_consumer_progress
WHERE colonia = ?1
    AND (tipo, sequence_number) IN (
        SELECT p.tipo, p.sequence_number
        FROM json_each(?5) j
        CROSS JOIN core_consumer_progress p ON p.colonia = ?1
            AND p.tipo = json_extract(j.value, '$[0]')
            AND p.sequence_number <= json_extract(j.value, '$[1]'))
    AND EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND token = ?3 AND writes = ?4 + 1);
UPDATE core_cursor_anchor AS a
SET progress_after = json_extract(j.value, '$[1]')
FROM json_each(?5) j
WHERE a.colonia = ?1
    AND a.tipo = json_extract(j.value, '$[0]')
    AND EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND token = ?3 AND writes = ?4 + 1);
INSERT INTO core_consumer_progress (colonia, tipo, sequence_number, event_id, finished, crashes)
SELECT ?1, json_extract(j.value, '$[0]'), json_extract(j.value, '$[1]'), json_extract(j.value, '$[2]'),
    json_extract(j.value, '$[3]'), json_extract(j.value, '$[4]')
FROM json_each(?6) j
WHERE EXISTS (SELECT 1 FROM core_cursor_anchor WHERE colonia = ?1 AND token = ?3 AND writes = ?4 + 1)
ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE
SET finished = finished OR excluded.finished, crashes = excluded.crashes;

-- name: window_finished
-- No locks. Index: the primary key, once for each event.
SELECT p.sequence_number
FROM json_each(?2) j
CROSS JOIN core_consumer_progress p
    ON p.colonia = ?1 AND p.tipo = json_extract(j.value, '$[0]') AND p.sequence_number = json_extract(j.value, '$[1]')
WHERE p.finished;

-- name: window_fence
-- Needs the write transaction, which waits for the handler's. Index: the primary key.
INSERT INTO core_consumer_progress (colonia, tipo, sequence_number, event_id, fences)
SELECT ?1, ?4, ?5, ?6, ?7
WHERE EXISTS (SELECT 1 FROM core_consumer_lease WHERE colonia = ?1 AND grupo = ?2 AND token = ?3)
ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE
SET fences = ?7
RETURNING finished;

-- name: window_report
-- Needs the write transaction. Index: the primary key.
UPDATE core_consumer_lease
SET window_token = token, concurrency = ?4, window_events = ?5, in_flight = ?6, window_used = ?7, oldest_sequence = ?8,
    oldest_since_us = ?22 - ?9 * 1000
WHERE colonia = ?1 AND grupo = ?2 AND token = ?3
RETURNING 0;

-- name: window_states
-- No locks. Reads the leases and the anchors. Index: core_consumer_progress's own.
SELECT l.colonia, l.holder, NULL, 0, l.concurrency, l.window_events, l.in_flight, l.window_used, l.oldest_sequence,
    (?22 - l.oldest_since_us) / 1000000
FROM core_consumer_lease l
WHERE l.window_token = l.token
    AND l.concurrency > 1
    AND l.boot_id IS ?21
    AND l.boot_us > ?22
    AND (?1 IS NULL OR l.colonia = ?1)
UNION ALL
SELECT a.colonia, NULL, a.tipo, (
    SELECT count(*)
    FROM core_consumer_progress p
    WHERE p.colonia = a.colonia AND p.tipo = a.tipo AND p.sequence_number > a.last_sequence AND p.finished),
    0, 0, 0, 0, 0, 0
FROM core_cursor_anchor a
WHERE a.last_sequence >= a.progress_after AND (?1 IS NULL OR a.colonia = ?1);
