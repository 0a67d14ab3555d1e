-- Bounds for the log's history. PostgreSQL's migration of this name describes the columns.
ALTER TABLE core_archive_part ADD keys_swept_to INTEGER CONSTRAINT core_archive_part_restore_needs_keys CHECK (keys_swept_to IS NULL OR state = 'archived');
ALTER TABLE core_archive_part ADD total_parts INTEGER;
ALTER TABLE core_archive_part ADD total_events INTEGER;
ALTER TABLE core_archive_part ADD total_bytes INTEGER;
ALTER TABLE core_archive_part ADD types TEXT;
CREATE INDEX core_archive_part_expired_idx ON core_archive_part (last_sequence) WHERE keys_swept_to IS NOT NULL;
CREATE INDEX core_archive_part_unswept_idx ON core_archive_part (last_sequence) WHERE keys_swept_to < last_sequence;
CREATE INDEX core_archive_part_unfinished_idx ON core_archive_part (last_sequence) WHERE state <> 'archived';
CREATE INDEX core_archive_claim_confirmed_idx ON core_archive_claim (confirmed);

UPDATE core_archive_part AS p SET total_parts = t.parts, total_events = t.events, total_bytes = t.bytes
FROM (SELECT last_sequence, count(*) OVER w AS parts, sum(events) OVER w AS events, sum(bytes) OVER w AS bytes FROM core_archive_part
    WINDOW w AS (ORDER BY last_sequence)) t
WHERE t.last_sequence = p.last_sequence;

CREATE TRIGGER core_archive_part_totals AFTER UPDATE OF events, bytes ON core_archive_part
BEGIN
    UPDATE core_archive_part SET (total_parts, total_events, total_bytes) = (
        SELECT coalesce(p.total_parts, 0) + 1, coalesce(p.total_events, 0) + NEW.events, coalesce(p.total_bytes, 0) + NEW.bytes
        FROM (SELECT max(last_sequence) AS number FROM core_archive_part WHERE last_sequence < NEW.last_sequence) previous
        LEFT JOIN core_archive_part p ON p.last_sequence = previous.number)
    WHERE last_sequence = NEW.last_sequence;
END;

CREATE TABLE core_archive_fingerprint (
    last_sequence INTEGER NOT NULL REFERENCES core_archive_part ON DELETE CASCADE,
    first_bucket  INTEGER NOT NULL,
    fingerprints  TEXT    NOT NULL,
    PRIMARY KEY (last_sequence, first_bucket)
) STRICT;

CREATE VIEW core_archive_horizon AS
SELECT coalesce((SELECT max(last_sequence) FROM core_archive_part INDEXED BY core_archive_part_expired_idx WHERE keys_swept_to IS NOT NULL), 0) AS last_sequence;

-- The next archived key that each consumer which is not retired has yet to handle; NULL: none.
CREATE VIEW core_archive_awaited AS
SELECT (SELECT min(a.sequence_number) FROM core_archived_event a WHERE a.tipo = c.tipo AND a.sequence_number > c.last_sequence) AS sequence_number, c.colonia
FROM core_cursor_anchor c WHERE NOT EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo));

-- Like core_archive_clearance, for release 0.2.0, which would skip events whose ids have expired. Expiring needs the row.
CREATE TABLE core_expiry_clearance (
    id INTEGER PRIMARY KEY CONSTRAINT core_expiry_clearance_single CHECK (id = 1)
) STRICT;

CREATE INDEX core_dead_letter_queue_resolved_idx ON core_dead_letter_queue (coalesce(resolvido_em, ultima_tentativa)) WHERE status = 'resolved';

-- The resolved dead letters that no consumer needs. One that its colony's cursor has not passed keeps the event from being delivered again.
CREATE VIEW core_dead_letter_purgeable AS
SELECT d.id, d.colonia, d.event_id, d.sequence_number, coalesce(d.resolvido_em, d.ultima_tentativa) AS resolved_at
FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_resolved_idx WHERE d.status = 'resolved'
    AND NOT EXISTS (SELECT 1 FROM core_cursor_anchor c WHERE c.colonia = d.colonia AND c.last_sequence < d.sequence_number
        AND c.tipo = (SELECT tipo FROM core_event_position WHERE sequence_number = d.sequence_number))
    AND NOT EXISTS (SELECT 1 FROM core_kafka_failure f WHERE f.colonia = d.colonia AND f.event_id = d.event_id AND f.running);
