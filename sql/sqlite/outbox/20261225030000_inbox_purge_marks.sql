-- A restored producer reuses aggregate sequences under new message ids. The ordered inbox must tell such a message, which is a conflict, from one that it
-- accepted and later purged, which is a duplicate. So it records how far each aggregate was purged.

-- NULL: accepted without order, or by an earlier version.
ALTER TABLE {{p}}inbox_message ADD COLUMN aggregate_type TEXT;
ALTER TABLE {{p}}inbox_message ADD COLUMN aggregate_key TEXT;
ALTER TABLE {{p}}inbox_message ADD COLUMN aggregate_sequence INTEGER;

CREATE TABLE {{p}}inbox_purged (
    tenant_id          TEXT    NOT NULL,
    consumer           TEXT    NOT NULL,
    aggregate_type     TEXT    NOT NULL,
    aggregate_key      TEXT    NOT NULL,
    purged_sequence    INTEGER NOT NULL DEFAULT 0, -- the highest sequence that was purged
    untracked_sequence INTEGER NOT NULL DEFAULT 0, -- messages up to here were accepted before this migration, so their rows name no aggregate
    CONSTRAINT inbox_purged_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key)
) STRICT, WITHOUT ROWID;
INSERT INTO {{p}}inbox_purged (tenant_id, consumer, aggregate_type, aggregate_key, untracked_sequence)
SELECT tenant_id, consumer, aggregate_type, aggregate_key, last_sequence FROM {{p}}inbox_order;

-- One row, from the first purge on.
CREATE TABLE {{p}}inbox_last_purge (
    id        INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    at_ms     INTEGER NOT NULL,
    untracked INTEGER NOT NULL -- a row without an aggregate was purged: any sequence up to untracked_sequence may be gone
) STRICT;
INSERT INTO {{p}}inbox_last_purge (id, at_ms, untracked)
SELECT 1, max(at_us) / 1000, 1 FROM {{p}}outbox_upkeep WHERE action = 'trilha.inbox-message.purged' GROUP BY action;

CREATE TRIGGER {{p}}inbox_message_purged AFTER DELETE ON {{p}}inbox_message BEGIN
    INSERT INTO {{p}}inbox_last_purge (id, at_ms, untracked)
    VALUES (1, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER), OLD.aggregate_sequence IS NULL)
    ON CONFLICT (id) DO UPDATE SET at_ms = max(at_ms, excluded.at_ms), untracked = untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence)
    SELECT OLD.tenant_id, OLD.consumer, OLD.aggregate_type, OLD.aggregate_key, OLD.aggregate_sequence WHERE OLD.aggregate_sequence IS NOT NULL
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = max(purged_sequence, excluded.purged_sequence);
END;

-- Sequences up to last_sequence may have been purged. A version 7 id between newer_from and newer_to was made after the last purge, so it was not; an id
-- dated more than five minutes ahead proves nothing.
CREATE VIEW {{p}}inbox_purged_range AS
SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, max(p.purged_sequence, l.untracked * p.untracked_sequence) AS last_sequence,
    printf('%08x-%04x', l.from_ms >> 16, l.from_ms & 65535) AS newer_from, printf('%08x-%04x', l.to_ms >> 16, l.to_ms & 65535) AS newer_to
FROM {{p}}inbox_purged p, (SELECT untracked, at_ms + 2 AS from_ms, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) + 300000 AS to_ms
    FROM {{p}}inbox_last_purge WHERE id = 1) l;

-- The library applies the same rules in trilha_inbox_accept_sqlite(). Change both.
DROP TRIGGER {{p}}inbox_judge_insert;
CREATE TRIGGER {{p}}inbox_judge_insert INSTEAD OF INSERT ON {{p}}inbox_judge BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id must have 1 to 255 characters')
    WHERE typeof(NEW.tenant_id) <> 'text' OR length(NEW.tenant_id) NOT BETWEEN 1 AND 255 OR instr(NEW.tenant_id, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: consumer must have 1 to 255 characters')
    WHERE typeof(NEW.consumer) <> 'text' OR length(NEW.consumer) NOT BETWEEN 1 AND 255 OR instr(NEW.consumer, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_id must be a UUID')
    WHERE typeof(NEW.message_id) <> 'text' OR NEW.message_id NOT GLOB '????????-????-????-????-????????????' OR NEW.message_id GLOB '*[^0-9a-fA-F-]*'
        OR length(replace(NEW.message_id, '-', '')) <> 32 OR instr(NEW.message_id, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload_sha256 must be the 64 lower-case hexadecimal digits of the payload''s SHA-256')
    WHERE typeof(NEW.payload_sha256) <> 'text' OR length(NEW.payload_sha256) <> 64 OR NEW.payload_sha256 GLOB '*[^0-9a-f]*' OR instr(NEW.payload_sha256, char(0));

    DELETE FROM {{p}}inbox_answer;
    INSERT INTO {{p}}inbox_answer (outcome, result)
    SELECT CASE
            WHEN m.payload_sha256 = NEW.payload_sha256 THEN 'duplicate'
            WHEN m.payload_sha256 IS NOT NULL THEN 'conflict'
            WHEN NEW.aggregate_sequence <= o.last_sequence THEN coalesce((SELECT 'duplicate' FROM {{p}}inbox_purged_range p
                WHERE p.tenant_id = NEW.tenant_id AND p.consumer = NEW.consumer AND p.aggregate_type = NEW.aggregate_type
                    AND p.aggregate_key = NEW.aggregate_key AND NEW.aggregate_sequence <= p.last_sequence
                    AND NOT (substr(NEW.message_id, 15, 1) = '7' AND lower(NEW.message_id) BETWEEN p.newer_from AND p.newer_to)), 'conflict')
            WHEN NEW.previous_sequence > coalesce(o.last_sequence, 0) THEN 'held'
            ELSE 'new' END,
        CASE WHEN m.payload_sha256 = NEW.payload_sha256 THEN m.result END
    FROM (SELECT 1)
    LEFT JOIN {{p}}inbox_message m ON m.tenant_id = NEW.tenant_id AND m.consumer = NEW.consumer AND m.message_id = lower(NEW.message_id)
    LEFT JOIN {{p}}inbox_order o ON o.tenant_id = NEW.tenant_id AND o.consumer = NEW.consumer AND o.aggregate_type = NEW.aggregate_type
        AND o.aggregate_key = NEW.aggregate_key;

    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us, aggregate_type, aggregate_key, aggregate_sequence)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), NEW.payload_sha256, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000,
        NEW.aggregate_type, NEW.aggregate_key, NEW.aggregate_sequence
    FROM {{p}}inbox_answer a WHERE a.outcome = 'new';
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256, at_us)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), a.outcome, NEW.payload_sha256,
        CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    FROM {{p}}inbox_answer a WHERE a.outcome IN ('duplicate', 'conflict');
END;
