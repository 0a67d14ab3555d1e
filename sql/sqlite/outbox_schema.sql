-- What the migrations make of an outbox `billing`, for review; a test compares it with a fresh one.

CREATE VIEW billing_inbox_accept (tenant_id, consumer, message_id, payload_sha256) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_inbox_accept_insert INSTEAD OF INSERT ON billing_inbox_accept BEGIN
    INSERT INTO billing_inbox_judge (tenant_id, consumer, message_id, payload_sha256) VALUES (NEW.tenant_id, NEW.consumer, NEW.message_id, NEW.payload_sha256);
END;

CREATE VIEW billing_inbox_accept_ordered (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence, previous_sequence) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_inbox_accept_ordered_insert INSTEAD OF INSERT ON billing_inbox_accept_ordered BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_type must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_type) <> 'text' OR length(NEW.aggregate_type) NOT BETWEEN 1 AND 255 OR instr(NEW.aggregate_type, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_key must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_key) <> 'text' OR length(NEW.aggregate_key) NOT BETWEEN 1 AND 255 OR instr(NEW.aggregate_key, char(0));
    -- What an index of PostgreSQL takes.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together')
    WHERE length(CAST(NEW.tenant_id || NEW.consumer || NEW.aggregate_type || NEW.aggregate_key AS BLOB)) > 2640;
    -- A text, as it comes in a header, is greater than every number, and would be held for ever.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_sequence and previous_sequence must be integers')
    WHERE typeof(NEW.aggregate_sequence) <> 'integer' OR typeof(NEW.previous_sequence) <> 'integer';
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it')
    WHERE NEW.previous_sequence < 0 OR NEW.previous_sequence >= NEW.aggregate_sequence;

    INSERT INTO billing_inbox_judge VALUES (NEW.tenant_id, NEW.consumer, NEW.message_id, NEW.payload_sha256, NEW.aggregate_type, NEW.aggregate_key,
        NEW.aggregate_sequence, NEW.previous_sequence);
    UPDATE billing_inbox_order SET last_sequence = NEW.aggregate_sequence
    WHERE tenant_id = NEW.tenant_id AND consumer = NEW.consumer AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key
        AND last_sequence BETWEEN NEW.previous_sequence AND NEW.aggregate_sequence - 1 AND (SELECT a.outcome FROM billing_inbox_answer a) IN ('new', 'duplicate');
    INSERT INTO billing_inbox_order (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    SELECT NEW.tenant_id, NEW.consumer, NEW.aggregate_type, NEW.aggregate_key, NEW.aggregate_sequence FROM billing_inbox_answer a
    WHERE NEW.previous_sequence = 0 AND a.outcome IN ('new', 'duplicate') AND NOT EXISTS (SELECT 1 FROM billing_inbox_order o WHERE o.tenant_id = NEW.tenant_id
        AND o.consumer = NEW.consumer AND o.aggregate_type = NEW.aggregate_type AND o.aggregate_key = NEW.aggregate_key);
END;

CREATE TABLE billing_inbox_answer (
    outcome TEXT NOT NULL,
    result  TEXT
) STRICT;

CREATE VIEW billing_inbox_finish (tenant_id, consumer, message_id, result) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_inbox_finish_insert INSTEAD OF INSERT ON billing_inbox_finish BEGIN
    SELECT RAISE(ABORT, 'NOT_ACCEPTED: the inbox has not accepted this message, or keeps its result already: accept it first, and finish it once')
    WHERE NOT EXISTS (SELECT 1 FROM billing_inbox_message m WHERE m.tenant_id = NEW.tenant_id AND m.consumer = NEW.consumer
        AND m.message_id = lower(NEW.message_id) AND m.result IS NULL);
    UPDATE billing_inbox_message SET result = NEW.result WHERE tenant_id = NEW.tenant_id AND consumer = NEW.consumer AND message_id = lower(NEW.message_id);
END;

CREATE VIEW billing_inbox_judge (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence, previous_sequence) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_inbox_judge_insert INSTEAD OF INSERT ON billing_inbox_judge BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id must have 1 to 255 characters')
    WHERE typeof(NEW.tenant_id) <> 'text' OR length(NEW.tenant_id) NOT BETWEEN 1 AND 255 OR instr(NEW.tenant_id, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: consumer must have 1 to 255 characters')
    WHERE typeof(NEW.consumer) <> 'text' OR length(NEW.consumer) NOT BETWEEN 1 AND 255 OR instr(NEW.consumer, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_id must be a UUID')
    WHERE typeof(NEW.message_id) <> 'text' OR NEW.message_id NOT GLOB '????????-????-????-????-????????????' OR NEW.message_id GLOB '*[^0-9a-fA-F-]*'
        OR length(replace(NEW.message_id, '-', '')) <> 32 OR instr(NEW.message_id, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload_sha256 must be the 64 lower-case hexadecimal digits of the payload''s SHA-256')
    WHERE typeof(NEW.payload_sha256) <> 'text' OR length(NEW.payload_sha256) <> 64 OR NEW.payload_sha256 GLOB '*[^0-9a-f]*' OR instr(NEW.payload_sha256, char(0));

    DELETE FROM billing_inbox_answer;
    INSERT INTO billing_inbox_answer (outcome, result)
    SELECT CASE
            WHEN m.payload_sha256 = NEW.payload_sha256 THEN 'duplicate'
            WHEN m.payload_sha256 IS NOT NULL THEN 'conflict'
            WHEN NEW.aggregate_sequence <= o.last_sequence THEN coalesce((SELECT 'duplicate' FROM billing_inbox_purged_range p
                WHERE p.tenant_id = NEW.tenant_id AND p.consumer = NEW.consumer AND p.aggregate_type = NEW.aggregate_type
                    AND p.aggregate_key = NEW.aggregate_key AND NEW.aggregate_sequence <= p.last_sequence
                    AND NOT (substr(NEW.message_id, 15, 1) = '7' AND lower(NEW.message_id) BETWEEN p.newer_from AND p.newer_to)), 'conflict')
            WHEN NEW.previous_sequence > coalesce(o.last_sequence, 0) THEN 'held'
            ELSE 'new' END,
        CASE WHEN m.payload_sha256 = NEW.payload_sha256 THEN m.result END
    FROM (SELECT 1)
    LEFT JOIN billing_inbox_message m ON m.tenant_id = NEW.tenant_id AND m.consumer = NEW.consumer AND m.message_id = lower(NEW.message_id)
    LEFT JOIN billing_inbox_order o ON o.tenant_id = NEW.tenant_id AND o.consumer = NEW.consumer AND o.aggregate_type = NEW.aggregate_type
        AND o.aggregate_key = NEW.aggregate_key;

    INSERT INTO billing_inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us, aggregate_type, aggregate_key, aggregate_sequence)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), NEW.payload_sha256, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000,
        NEW.aggregate_type, NEW.aggregate_key, NEW.aggregate_sequence
    FROM billing_inbox_answer a WHERE a.outcome = 'new';
    INSERT INTO billing_inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256, at_us)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), a.outcome, NEW.payload_sha256,
        CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    FROM billing_inbox_answer a WHERE a.outcome IN ('duplicate', 'conflict');
END;

CREATE TABLE billing_inbox_last_purge (
    id        INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    at_ms     INTEGER NOT NULL,
    untracked INTEGER NOT NULL -- a row without an aggregate was purged: any sequence up to untracked_sequence may be gone
) STRICT;

CREATE VIEW billing_inbox_mark AS
SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, p.accepted_us,
    NOT EXISTS (SELECT 1 FROM billing_inbox_order o WHERE o.tenant_id = p.tenant_id AND o.consumer = p.consumer AND o.aggregate_type = p.aggregate_type
        AND o.aggregate_key = p.aggregate_key AND o.last_sequence > max(p.purged_sequence, p.untracked_sequence))
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_aggregate a WHERE a.tenant_id = p.tenant_id AND a.aggregate_type = p.aggregate_type
        AND a.aggregate_key = p.aggregate_key) AS idle
FROM billing_inbox_purged p;

CREATE TABLE billing_inbox_message (
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    message_id     TEXT    NOT NULL,
    payload_sha256 TEXT    NOT NULL,
    accepted_us    INTEGER NOT NULL,
    result         TEXT, aggregate_type TEXT, aggregate_key TEXT, aggregate_sequence INTEGER,
    CONSTRAINT inbox_message_pkey PRIMARY KEY (tenant_id, consumer, message_id),
    CONSTRAINT inbox_message_sha256_form CHECK (length(payload_sha256) = 64 AND payload_sha256 NOT GLOB '*[^0-9a-f]*'),
    CONSTRAINT inbox_message_names CHECK (length(tenant_id) BETWEEN 1 AND 255 AND length(consumer) BETWEEN 1 AND 255)
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_inbox_message_accepted_idx ON billing_inbox_message (accepted_us);

CREATE TRIGGER billing_inbox_message_purged AFTER DELETE ON billing_inbox_message BEGIN
    INSERT INTO billing_inbox_last_purge (id, at_ms, untracked)
    VALUES (1, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER), OLD.aggregate_sequence IS NULL)
    ON CONFLICT (id) DO UPDATE SET at_ms = max(at_ms, excluded.at_ms), untracked = untracked OR excluded.untracked;
    INSERT INTO billing_inbox_purged (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_us)
    SELECT OLD.tenant_id, OLD.consumer, OLD.aggregate_type, OLD.aggregate_key, OLD.aggregate_sequence, OLD.accepted_us WHERE OLD.aggregate_sequence IS NOT NULL
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET purged_sequence = max(purged_sequence, excluded.purged_sequence),
        accepted_us = max(accepted_us, excluded.accepted_us);
END;

CREATE TABLE billing_inbox_order (
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    aggregate_type TEXT    NOT NULL,
    aggregate_key  TEXT    NOT NULL,
    last_sequence  INTEGER NOT NULL,
    CONSTRAINT inbox_order_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_inbox_purged (
    tenant_id          TEXT    NOT NULL,
    consumer           TEXT    NOT NULL,
    aggregate_type     TEXT    NOT NULL,
    aggregate_key      TEXT    NOT NULL,
    purged_sequence    INTEGER NOT NULL DEFAULT 0, -- the highest sequence that was purged
    untracked_sequence INTEGER NOT NULL DEFAULT 0, accepted_us INTEGER NOT NULL DEFAULT 0, -- messages up to here were accepted before this migration, so their rows name no aggregate
    CONSTRAINT inbox_purged_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key)
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_inbox_purged_due ON billing_inbox_purged (accepted_us);

CREATE VIEW billing_inbox_purged_range AS
SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key, max(p.purged_sequence, l.untracked * p.untracked_sequence) AS last_sequence,
    printf('%08x-%04x', l.from_ms >> 16, l.from_ms & 65535) AS newer_from, printf('%08x-%04x', l.to_ms >> 16, l.to_ms & 65535) AS newer_to
FROM billing_inbox_purged p, (SELECT untracked, at_ms + 2 AS from_ms, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) + 300000 AS to_ms
    FROM billing_inbox_last_purge WHERE id = 1) l;

CREATE TABLE billing_inbox_repeat (
    id             INTEGER NOT NULL PRIMARY KEY,
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    message_id     TEXT    NOT NULL,
    outcome        TEXT    NOT NULL,
    payload_sha256 TEXT    NOT NULL, -- as it came; what was accepted is in inbox_message
    at_us          INTEGER NOT NULL,
    CONSTRAINT inbox_repeat_outcome_known CHECK (outcome IN ('duplicate', 'conflict'))
) STRICT;

CREATE INDEX billing_inbox_repeat_at_idx ON billing_inbox_repeat (at_us);

CREATE INDEX billing_inbox_repeat_conflict_idx ON billing_inbox_repeat (id) WHERE outcome = 'conflict';

CREATE INDEX billing_inbox_repeat_message_idx ON billing_inbox_repeat (tenant_id, consumer, message_id, outcome);

CREATE TABLE billing_outbox_aggregate (
    aggregate_id    INTEGER NOT NULL PRIMARY KEY,
    tenant_id       TEXT    NOT NULL,
    aggregate_type  TEXT    NOT NULL,
    aggregate_key   TEXT    NOT NULL,
    last_sequence   INTEGER NOT NULL,
    last_created_us INTEGER NOT NULL,
    CONSTRAINT outbox_aggregate_key UNIQUE (tenant_id, aggregate_type, aggregate_key)
) STRICT;

CREATE TRIGGER billing_outbox_aggregate_starts AFTER INSERT ON billing_outbox_aggregate
WHEN NEW.last_sequence < (SELECT s.first_sequence - 1 FROM billing_outbox_state s WHERE s.id = 1) BEGIN
    UPDATE billing_outbox_aggregate SET last_sequence = (SELECT s.first_sequence - 1 FROM billing_outbox_state s WHERE s.id = 1) WHERE aggregate_id = NEW.aggregate_id;
END;

CREATE TRIGGER billing_outbox_copy_jumps AFTER UPDATE OF last_created_us ON billing_outbox_aggregate
WHEN (SELECT action FROM billing_outbox_restore_step WHERE instr('copied jumped started acknowledged', action) ORDER BY id DESC LIMIT 1) = 'copied' BEGIN
    UPDATE billing_outbox_state SET minimum_sequence = (
        SELECT CASE WHEN now_us > minimum_sequence AND now_us < 9000000000000000 THEN now_us ELSE minimum_sequence + 1000000000 END
        FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us));
    UPDATE billing_outbox_aggregate SET last_sequence = max(last_sequence, (SELECT minimum_sequence FROM billing_outbox_state)) WHERE aggregate_id = NEW.aggregate_id;
    INSERT INTO billing_outbox_restore_step (at_us, action, next_sequence, user_name, reason)
    SELECT NEW.last_created_us, 'jumped', minimum_sequence, 'trilha', 'first enqueue in a backup' FROM billing_outbox_state;
END;

CREATE VIEW billing_outbox_aggregate_in_use AS
SELECT a.aggregate_id FROM billing_outbox_aggregate a
WHERE EXISTS (SELECT 1 FROM billing_outbox_destination d CROSS JOIN billing_outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = a.aggregate_id)
    OR (NOT EXISTS (SELECT 1 FROM billing_outbox_message m WHERE m.aggregate_id = a.aggregate_id)
        AND EXISTS (SELECT 1 FROM billing_outbox_destination d CROSS JOIN billing_outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = a.aggregate_id))
    OR EXISTS (SELECT 1 FROM billing_outbox_import_aggregate b CROSS JOIN billing_outbox_import i WHERE b.aggregate_id = a.aggregate_id AND i.name = b.name AND NOT i.closed);

CREATE TABLE billing_outbox_answer (
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    at_us              INTEGER NOT NULL,
    error_code         TEXT,
    status             INTEGER, -- of HTTP; NULL: none came
    duration_ms        INTEGER,
    body               TEXT,
    CONSTRAINT outbox_answer_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination)
) STRICT;

CREATE TABLE billing_outbox_attempt (
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    attempt            INTEGER NOT NULL, -- from 1; counts on through retries and corrections
    at_us              INTEGER NOT NULL,
    worker             TEXT,
    error_code         TEXT,
    error_text         TEXT, cause TEXT, error_class TEXT, error_location TEXT,
    CONSTRAINT outbox_attempt_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination, attempt)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER billing_outbox_attempt_bounded AFTER INSERT ON billing_outbox_attempt BEGIN
    DELETE FROM billing_outbox_attempt WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence
        AND destination = NEW.destination AND attempt BETWEEN 2 AND NEW.attempt - 49;
END;

CREATE TABLE billing_outbox_backfill (
    destination_name TEXT NOT NULL,
    state            TEXT NOT NULL DEFAULT 'requested',
    requested_us     INTEGER NOT NULL,
    after_aggregate  INTEGER NOT NULL DEFAULT 0, -- the last message that it has read
    after_sequence   INTEGER NOT NULL DEFAULT 0,
    last_aggregate   INTEGER,                    -- later aggregates began with its routes
    added            INTEGER NOT NULL DEFAULT 0,
    erased           INTEGER NOT NULL DEFAULT 0,
    overtaken        INTEGER NOT NULL DEFAULT 0, -- left out, because a newer message was already sent
    purged_before_us INTEGER,
    worker           TEXT,                       -- it did the last step, and the others leave it the next
    stepped_us       INTEGER,
    CONSTRAINT outbox_backfill_pkey PRIMARY KEY (destination_name),
    CONSTRAINT outbox_backfill_state_known CHECK (state IN ('requested', 'reading', 'ended'))
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_backfill_held AS
SELECT d.destination, b.state
FROM billing_outbox_backfill b
CROSS JOIN billing_outbox_destination d ON d.name = b.destination_name
WHERE b.state <> 'ended';

CREATE VIEW billing_outbox_backfill_running AS
SELECT b.destination_name, b.requested_us
FROM billing_outbox_backfill b
WHERE b.state = 'reading' OR (b.state = 'requested' AND NOT EXISTS (
    SELECT 1 FROM billing_outbox_backfill_unrouted u WHERE u.destination_name = b.destination_name));

CREATE TABLE billing_outbox_backfill_type (
    destination_name TEXT NOT NULL,
    type_pattern     TEXT NOT NULL,
    since_us         INTEGER, -- NULL: its handler was not new, and gets no stored messages
    CONSTRAINT outbox_backfill_type_pkey PRIMARY KEY (destination_name, type_pattern)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_backfill_unrouted AS
SELECT t.destination_name, t.type_pattern
FROM billing_outbox_backfill_type t
WHERE t.since_us IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM billing_outbox_route r
    JOIN billing_outbox_destination d ON d.destination = r.destination
    WHERE d.name = t.destination_name AND (r.type_pattern = t.type_pattern
        OR (substr(r.type_pattern, -1) = '*' AND instr(t.type_pattern, rtrim(r.type_pattern, '*')) = 1)))
    AND (NOT EXISTS (
            SELECT 1
            FROM billing_outbox_route r
            JOIN billing_outbox_destination d ON d.destination = r.destination
            WHERE d.name = t.destination_name)
        OR EXISTS (
            SELECT 1
            FROM billing_outbox_route_history h
            WHERE h.type_pattern = t.type_pattern
                OR (substr(h.type_pattern, -1) = '*' AND instr(t.type_pattern, rtrim(h.type_pattern, '*')) = 1)
                OR (substr(t.type_pattern, -1) = '*' AND instr(h.type_pattern, rtrim(t.type_pattern, '*')) = 1)));

CREATE TABLE billing_outbox_breaker (
    destination      INTEGER NOT NULL PRIMARY KEY,
    version          INTEGER NOT NULL, -- raised by every change
    failing_since_us INTEGER,          -- the first failure since the destination last accepted a message; NULL: none
    failures         INTEGER NOT NULL DEFAULT 0, -- since then
    lanes            INTEGER NOT NULL DEFAULT 0, -- that failed since then for the first time
    opened_us        INTEGER,          -- NULL: closed
    probes           INTEGER NOT NULL DEFAULT 0, -- that failed since it opened
    probe_us         INTEGER,          -- claims return nothing before it and one lane after it; NULL: no limit
    retry_us         INTEGER,          -- the destination asked for no request before it
    requested        INTEGER NOT NULL DEFAULT 0, -- an operator asked for the next probe
    error_code       TEXT,
    error_text       TEXT
) STRICT;

CREATE TRIGGER billing_outbox_breaker_hides_error_text AFTER UPDATE OF error_text ON billing_outbox_breaker
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE billing_outbox_breaker SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination;
END;

CREATE TRIGGER billing_outbox_new_breaker_hides_error_text AFTER INSERT ON billing_outbox_breaker
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE billing_outbox_breaker SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination;
END;

CREATE TABLE billing_outbox_breaker_hold (
    destination      INTEGER NOT NULL PRIMARY KEY,
    failing_since_us INTEGER NOT NULL, -- the row applies while outbox_breaker has the same time
    probed_us        INTEGER NOT NULL
) STRICT;

CREATE TABLE billing_outbox_build (
    build          TEXT NOT NULL,    -- a digest of its declarations
    changes_routes INTEGER NOT NULL, -- it asked for that, and its login may
    starts_us      INTEGER,          -- it needs no heartbeat before then
    ended_us       INTEGER,          -- its last worker's end; the far future while it has one, and NULL before
    CONSTRAINT outbox_build_pkey PRIMARY KEY (build)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_build_heir AS
SELECT r.build, max(e.ended_us) AS ended_us
FROM billing_outbox_ended_listener e
JOIN billing_outbox_runs_at r USING (type_pattern, destination_name, lineage)
GROUP BY r.build;

CREATE VIEW billing_outbox_conflict AS
SELECT c.destination, c.aggregate_id, c.step, c.next_sequence, c.head,
    EXISTS (SELECT 1 FROM billing_outbox_renumbered r WHERE r.aggregate_id = c.aggregate_id AND r.destination = c.destination
    AND r.aggregate_sequence = c.head AND r.step = c.step) AS renumbered
FROM (SELECT l.destination, l.aggregate_id, s.id AS step, s.next_sequence, (SELECT m.aggregate_sequence FROM billing_outbox_message m
        WHERE m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence LIMIT 1) AS head
    FROM billing_outbox_restore_finished s CROSS JOIN billing_outbox_lane l
    WHERE (l.error_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED')
        OR (l.error_code = 'WEBHOOK_REFUSED' AND (l.error_text LIKE '%answered 409%' OR l.error_text LIKE '%answered 422%')))) c
WHERE c.head < c.next_sequence AND NOT EXISTS (SELECT 1 FROM billing_outbox_receipt r WHERE r.aggregate_id = c.aggregate_id AND r.aggregate_sequence >= c.head
    AND r.destination = c.destination AND r.fact IN ('Received', 'Applied'));

CREATE TRIGGER billing_outbox_conflict_persists INSTEAD OF UPDATE ON billing_outbox_conflict WHEN OLD.renumbered BEGIN
    DELETE FROM billing_outbox_renumbered WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND refused_sequence = OLD.head;
END;

CREATE TRIGGER billing_outbox_conflict_renumbers INSTEAD OF UPDATE ON billing_outbox_conflict WHEN NOT OLD.renumbered BEGIN
    DELETE FROM billing_outbox_renumbered WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND aggregate_sequence >= OLD.head;
    INSERT INTO billing_outbox_renumbered (aggregate_id, destination, aggregate_sequence, sent_sequence, refused_sequence, step)
    SELECT OLD.aggregate_id, OLD.destination, m.aggregate_sequence,
        max(a.last_sequence, OLD.next_sequence - 1) + row_number() OVER (ORDER BY m.aggregate_sequence), OLD.head, OLD.step
    FROM billing_outbox_aggregate a JOIN billing_outbox_message m ON m.aggregate_id = a.aggregate_id
    WHERE a.aggregate_id = OLD.aggregate_id AND m.aggregate_sequence >= OLD.head AND (m.destinations >> OLD.destination) & 1 = 1;
    UPDATE billing_outbox_aggregate SET last_sequence = (SELECT max(r.sent_sequence) FROM billing_outbox_renumbered r WHERE r.aggregate_id = OLD.aggregate_id)
    WHERE aggregate_id = OLD.aggregate_id;
    UPDATE billing_outbox_lane SET state = 'R', attempts = 0, due_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000,
        error_code = NULL, error_text = NULL, failed_us = NULL
    WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id AND state = 'X';
END;

CREATE TABLE billing_outbox_debt (
    type_pattern     TEXT NOT NULL,
    destination_name TEXT NOT NULL, -- the handler's own, which has no route
    shared_name      TEXT NOT NULL,
    move             TEXT NOT NULL,
    place            TEXT NOT NULL,
    lineage          TEXT NOT NULL,
    until_us         INTEGER NOT NULL,
    CONSTRAINT outbox_debt_pkey PRIMARY KEY (type_pattern, destination_name)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_debt_absent AS
SELECT b.*
FROM billing_outbox_debt b
WHERE NOT EXISTS (
    SELECT 1
    FROM billing_outbox_declared d
    WHERE d.type_pattern = b.type_pattern
        AND (d.move = b.move OR (d.move IS NULL AND d.name = b.shared_name AND d.lineage = b.lineage)));

CREATE VIEW billing_outbox_debt_due AS
SELECT b.type_pattern, b.destination_name, b.shared_name, b.place, b.lineage, b.until_us, b.move
FROM billing_outbox_debt b
WHERE 0;

CREATE VIEW billing_outbox_debt_obstacle AS
SELECT CASE WHEN t.name IS NULL THEN 'owed_unplaced' ELSE 'owed' END AS kind, b.type_pattern,
    CASE WHEN t.name IS NULL THEN b.shared_name ELSE t.name END AS destination_name, b.place
FROM billing_outbox_debt b
LEFT JOIN billing_outbox_destination t ON t.name = b.destination_name
WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_declared d WHERE d.type_pattern = b.type_pattern AND d.move = b.move)
    AND (t.name IS NULL OR EXISTS (SELECT 1 FROM billing_outbox_lane l WHERE l.destination = t.destination));

CREATE VIEW billing_outbox_debt_paid AS
SELECT b.type_pattern, b.destination_name
FROM billing_outbox_debt b
WHERE CASE
    WHEN EXISTS (
        SELECT 1
        FROM billing_outbox_lane l
        WHERE l.destination = (SELECT t.destination FROM billing_outbox_destination t WHERE t.name = b.destination_name))
    THEN false
    ELSE NOT EXISTS (
        SELECT 1
        FROM billing_outbox_destination t
        CROSS JOIN billing_outbox_lane l ON l.destination = t.destination
        CROSS JOIN billing_outbox_message g ON g.aggregate_id = l.aggregate_id AND g.aggregate_sequence >= l.head_sequence
        WHERE t.name = b.shared_name AND (g.destinations >> t.destination) & 1 = 1 AND g.created_us <= b.until_us
            AND (b.type_pattern = g.message_type OR (substr(b.type_pattern, length(b.type_pattern)) = '*'
                AND substr(g.message_type, 1, length(b.type_pattern) - 1) || '*' = b.type_pattern))) END;

CREATE TABLE billing_outbox_declared (
    build        TEXT NOT NULL,
    type_pattern TEXT NOT NULL,
    name         TEXT NOT NULL, -- the destination, as the code names it
    place        TEXT NOT NULL,
    lineage      TEXT NOT NULL, -- as in outbox_known_handler
    role         TEXT NOT NULL,
    move         TEXT,          -- the handler's rows of outbox_move, while it runs at several destinations
    label        TEXT, inbox TEXT NOT NULL DEFAULT '',          -- of one that may share its destination: ends the name of one of its own
    CONSTRAINT outbox_declared_pkey PRIMARY KEY (build, type_pattern, name, place, role),
    CONSTRAINT outbox_declared_role_known CHECK (role IN ('handler', 'listener', 'retired', 'route', 'owner'))
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_declared_at AS
SELECT d.build, d.type_pattern, d.name, d.place, d.role, d.move,
    coalesce(c.destination_name, d.name) AS destination_name
FROM billing_outbox_declared d
LEFT JOIN billing_outbox_move_current c ON c.type_pattern = d.type_pattern AND c.move = d.move;

CREATE TABLE billing_outbox_declared_schedule (
    build        TEXT NOT NULL,
    name         TEXT NOT NULL,
    cron         TEXT NOT NULL,
    time_zone    TEXT NOT NULL,
    message_type TEXT NOT NULL,
    destinations TEXT NOT NULL,
    since_us     INTEGER NOT NULL,
    CONSTRAINT outbox_declared_schedule_pkey PRIMARY KEY (build, name)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_delayed (
    id             INTEGER NOT NULL PRIMARY KEY, -- orders messages with the same due time
    message_id     TEXT    NOT NULL,
    due_us         INTEGER NOT NULL,
    written_us     INTEGER NOT NULL,
    destinations   INTEGER NOT NULL,           -- by the routes at written_us; used only if no route takes the type when it is due
    replacements   INTEGER NOT NULL,           -- how many earlier messages with its key it has replaced
    revision       INTEGER NOT NULL DEFAULT 1, -- each erasure adds one
    tenant_id      TEXT    NOT NULL,
    delay_key      TEXT,
    company_id     TEXT,
    aggregate_type TEXT    NOT NULL,
    aggregate_key  TEXT    NOT NULL,
    message_type   TEXT    NOT NULL,
    version        TEXT    NOT NULL,
    origin         TEXT    NOT NULL,
    correlation_id TEXT    NOT NULL,
    causation_id   TEXT,
    traceparent    TEXT,
    occurred_us    INTEGER NOT NULL,
    payload        TEXT    NOT NULL
, schedule TEXT) STRICT;

CREATE INDEX billing_outbox_delayed_due ON billing_outbox_delayed (due_us);

CREATE INDEX billing_outbox_delayed_key ON billing_outbox_delayed (tenant_id, delay_key) WHERE delay_key IS NOT NULL;

CREATE INDEX billing_outbox_delayed_message ON billing_outbox_delayed (message_id);

CREATE VIEW billing_outbox_delayed_promote (id, message_id, tenant_id, aggregate_type, aggregate_key, message_type) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_outbox_delayed_promote_insert INSTEAD OF INSERT ON billing_outbox_delayed_promote BEGIN
    INSERT INTO billing_outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_us)
    VALUES (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key, 0, 0) ON CONFLICT DO NOTHING;
    UPDATE billing_outbox_aggregate SET last_sequence = max(last_sequence + 1, (SELECT s.minimum_sequence FROM billing_outbox_state s WHERE s.id = 1)),
        last_created_us = max(last_created_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000)
    WHERE tenant_id = NEW.tenant_id AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key;
    INSERT INTO billing_outbox_message (aggregate_id, aggregate_sequence, destinations, created_us, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload, written_us)
    SELECT a.aggregate_id, a.last_sequence, coalesce(CASE WHEN NOT EXISTS (SELECT 1 FROM billing_outbox_path h WHERE h.type_pattern = NEW.message_type
            OR (substr(h.type_pattern, -1) = '*' AND substr(NEW.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1)))
        THEN (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM billing_outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x) END, d.destinations),
        a.last_created_us, d.message_id, d.tenant_id, d.company_id, d.aggregate_type, d.aggregate_key, d.message_type, d.version, d.origin, d.correlation_id,
        d.causation_id, d.traceparent, d.occurred_us, iif(d.revision = 1, d.payload, '{"trilha_apagado":{}}'), d.written_us
    FROM billing_outbox_delayed d CROSS JOIN billing_outbox_aggregate a
    WHERE d.id = NEW.id AND a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    -- An erased one is left as outbox_subject_erase leaves a message.
    INSERT INTO billing_outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, at_us, user_name, reason, diff, payload)
    SELECT m.message_id, m.aggregate_id, m.aggregate_sequence, 2, m.created_us, 'trilha', 'erased while it was delayed', '[{"op":"replace","path":""}]', d.payload
    FROM billing_outbox_delayed d CROSS JOIN billing_outbox_message m WHERE d.id = NEW.id AND d.revision > 1 AND m.message_id = NEW.message_id;
    INSERT INTO billing_outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
    SELECT d.destination, m.aggregate_id, m.tenant_id, m.created_us, m.aggregate_sequence
    FROM billing_outbox_message m CROSS JOIN billing_outbox_destination d WHERE m.message_id = NEW.message_id AND (m.destinations >> d.destination) & 1 = 1
        AND NOT EXISTS (SELECT 1 FROM billing_outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = m.aggregate_id);
    DELETE FROM billing_outbox_delayed WHERE id = NEW.id;
END;

CREATE VIEW billing_outbox_delivered AS
SELECT y.aggregate_id, y.destination, y.sequence_from, y.delivered_us, m.aggregate_sequence, m.message_id, m.tenant_id, m.aggregate_type, m.aggregate_key
FROM billing_outbox_delivery y CROSS JOIN billing_outbox_message m ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
WHERE (m.destinations >> y.destination) & 1 = 1;

CREATE TABLE billing_outbox_delivery (
    aggregate_id  INTEGER NOT NULL,
    destination   INTEGER NOT NULL,
    sequence_from INTEGER NOT NULL,
    sequence_to   INTEGER NOT NULL,
    delivered_us  INTEGER NOT NULL,
    CONSTRAINT outbox_delivery_pkey PRIMARY KEY (aggregate_id, destination, sequence_from)
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_outbox_delivery_due ON billing_outbox_delivery (delivered_us, aggregate_id);

CREATE TRIGGER billing_outbox_delivery_dates_purged AFTER DELETE ON billing_outbox_delivery BEGIN
    UPDATE billing_outbox_purged SET delivered_us = max(coalesce(delivered_us, 0), OLD.delivered_us)
    WHERE aggregate_id = OLD.aggregate_id AND destination = OLD.destination AND OLD.sequence_from <= last_sequence;
END;

CREATE TABLE billing_outbox_destination (
    destination INTEGER NOT NULL PRIMARY KEY,
    name        TEXT    NOT NULL UNIQUE, crash_pause_until_us INTEGER,
    CONSTRAINT outbox_destination_range CHECK (destination BETWEEN 0 AND 62),
    CONSTRAINT outbox_destination_name_form CHECK (name GLOB '[a-z]*' AND name NOT GLOB '*[^a-z0-9-]*' AND length(name) <= 63)
) STRICT;

CREATE TRIGGER billing_outbox_destination_forgets_tenants AFTER UPDATE OF name ON billing_outbox_destination BEGIN
    DELETE FROM billing_outbox_tenant_breaker WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_tenant_pause WHERE destination = OLD.destination;
    INSERT INTO billing_outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason, everywhere)
    SELECT NEW.destination, tenant_id, min(paused_us), user_name, reason, 1
    FROM billing_outbox_tenant_pause
    WHERE everywhere
    GROUP BY tenant_id;
END;

CREATE TRIGGER billing_outbox_destination_inherits_pauses AFTER INSERT ON billing_outbox_destination BEGIN
    INSERT INTO billing_outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason, everywhere)
    SELECT NEW.destination, tenant_id, min(paused_us), user_name, reason, 1
    FROM billing_outbox_tenant_pause
    WHERE everywhere
    GROUP BY tenant_id;
END;

CREATE TRIGGER billing_outbox_destination_taken_over AFTER UPDATE OF name ON billing_outbox_destination BEGIN
    INSERT INTO billing_outbox_former_destination VALUES (OLD.destination, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 + 999, OLD.name);
    INSERT INTO billing_outbox_purge_queue SELECT 'aggregate', coalesce(p.delivered_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000), p.aggregate_id, 0
    FROM billing_outbox_purged p WHERE p.destination = OLD.destination ON CONFLICT DO NOTHING;
    DELETE FROM billing_outbox_purged WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_delivery WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_renumbered WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_handler WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_pause WHERE destination = OLD.destination;
    DELETE FROM billing_outbox_breaker WHERE destination = OLD.destination;
END;

CREATE VIEW billing_outbox_destination_name AS
SELECT f.destination, f.name, f.retired_us AS until_us FROM billing_outbox_former_destination f
UNION ALL SELECT d.destination, d.name, 9223372036854775807 FROM billing_outbox_destination d;

CREATE VIEW billing_outbox_destination_unused AS
SELECT d.destination FROM billing_outbox_destination d
WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_route r WHERE r.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_worker w WHERE instr(', ' || w.destinations || ', ', ', ' || d.name || ', ') AND w.expected_us >= CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 - 86400000000)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_lane l WHERE l.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_lost x WHERE x.destination = d.destination)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_service_change c WHERE c.destination = d.destination AND c.action = 'trilha.service-grant.granted'
        AND NOT EXISTS (SELECT 1 FROM billing_outbox_service_change n WHERE n.id > c.id
            AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation)))
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_operation o CROSS JOIN billing_outbox_message m WHERE o.action = 'trilha.outbox-message.discarded'
        AND o.destination = d.destination AND m.aggregate_id = o.aggregate_id AND m.aggregate_sequence = o.aggregate_sequence)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_delayed m WHERE (m.destinations >> d.destination) & 1 = 1)
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_message m WHERE (m.destinations >> d.destination) & 1 = 1);

CREATE TABLE billing_outbox_ended_listener (
    type_pattern     TEXT NOT NULL,
    destination_name TEXT NOT NULL,
    build            TEXT NOT NULL,
    place            TEXT NOT NULL,
    lineage          TEXT NOT NULL,
    move             TEXT,
    label            TEXT NOT NULL,
    ended_us         INTEGER NOT NULL,
    CONSTRAINT outbox_ended_listener_pkey PRIMARY KEY (type_pattern, destination_name, build, place)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_enqueue (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id,
    company_id, causation_id, traceparent, occurred_at) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_outbox_enqueue_insert INSTEAD OF INSERT ON billing_outbox_enqueue BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_ID_TAKEN: a message with this message_id is in the outbox already') FROM billing_outbox_delayed WHERE message_id = lower(NEW.message_id);
    -- length(), GLOB and the reader of JSON end at a NUL, so that what is behind it would pass every rule below.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: no text may hold the character NUL')
    WHERE instr(NEW.payload, char(0)) OR instr(NEW.tenant_id || NEW.aggregate_type || NEW.aggregate_key || NEW.message_type || NEW.version || NEW.origin
        || NEW.correlation_id || coalesce(NEW.message_id, '') || coalesce(NEW.company_id, '') || coalesce(NEW.causation_id, '')
        || coalesce(NEW.traceparent, '') || coalesce(NEW.occurred_at, ''), char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id must have 1 to 255 characters')
    WHERE typeof(NEW.tenant_id) <> 'text' OR length(NEW.tenant_id) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_type must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_type) <> 'text' OR length(NEW.aggregate_type) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_key must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_key) <> 'text' OR length(NEW.aggregate_key) NOT BETWEEN 1 AND 255;
    -- What an index of PostgreSQL takes.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together')
    WHERE length(CAST(NEW.tenant_id || NEW.aggregate_type || NEW.aggregate_key AS BLOB)) > 2400;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_type must have 1 to 255 characters')
    WHERE typeof(NEW.message_type) <> 'text' OR length(NEW.message_type) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: origin must have 1 to 100 characters')
    WHERE typeof(NEW.origin) <> 'text' OR length(NEW.origin) NOT BETWEEN 1 AND 100;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: company_id must have 1 to 255 characters or be NULL')
    WHERE NEW.company_id IS NOT NULL AND (typeof(NEW.company_id) <> 'text' OR length(NEW.company_id) NOT BETWEEN 1 AND 255);
    -- core: the three numbers; tail and build: what follows a first - and a first +, with it.
    -- The LIMIT keeps SQLite from compiling these expressions again for each use.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: version must be a semantic version of at most 20 characters, as 1.0.0')
    FROM (SELECT substr(w.main, 1, instr(w.main || '-', '-') - 1) AS core, substr(w.main, instr(w.main || '-', '-')) AS tail, w.build
        FROM (SELECT substr(NEW.version, 1, instr(NEW.version || '+', '+') - 1) AS main, substr(NEW.version, instr(NEW.version || '+', '+')) AS build) w
        LIMIT 1) v
    WHERE typeof(NEW.version) <> 'text' OR length(NEW.version) > 20
        OR v.core NOT GLOB '[0-9]*.[0-9]*.*[0-9]' OR v.core GLOB '*[^0-9.]*' OR length(v.core) - length(replace(v.core, '.', '')) <> 2
        OR v.core GLOB '*..*' OR '.' || v.core GLOB '*.0[0-9]*'
        OR (v.tail <> '' AND (substr(v.tail, 2) GLOB '*[^0-9A-Za-z.-]*' OR '.' || substr(v.tail, 2) || '.' GLOB '*..*'))
        OR (v.build <> '' AND (substr(v.build, 2) GLOB '*[^0-9A-Za-z.-]*' OR '.' || substr(v.build, 2) || '.' GLOB '*..*'));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: correlation_id must be a UUID')
    WHERE typeof(NEW.correlation_id) <> 'text' OR NEW.correlation_id NOT GLOB '????????-????-????-????-????????????'
        OR NEW.correlation_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.correlation_id, '-', '')) <> 32;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_id must be a UUID')
    WHERE NEW.message_id IS NOT NULL AND (typeof(NEW.message_id) <> 'text' OR NEW.message_id NOT GLOB '????????-????-????-????-????????????'
        OR NEW.message_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.message_id, '-', '')) <> 32);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: causation_id must be a UUID')
    WHERE NEW.causation_id IS NOT NULL AND (typeof(NEW.causation_id) <> 'text' OR NEW.causation_id NOT GLOB '????????-????-????-????-????????????'
        OR NEW.causation_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.causation_id, '-', '')) <> 32);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: traceparent must be as W3C Trace Context says')
    WHERE NEW.traceparent IS NOT NULL AND (NEW.traceparent NOT GLOB '??-????????????????????????????????-????????????????-??'
        OR NEW.traceparent GLOB '*[^0-9a-f-]*' OR length(replace(NEW.traceparent, '-', '')) <> 52);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload must have at most 1048576 bytes') WHERE length(CAST(NEW.payload AS BLOB)) > 1048576;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload must be a JSON object')
    WHERE typeof(NEW.payload) <> 'text' OR CASE WHEN json_valid(NEW.payload) THEN json_type(NEW.payload) END IS NOT 'object';
    -- julianday() reads more than that: now, a bare number, a time, the 31st of any month. Its days of the years 1 to 9999.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: occurred_at must be an ISO-8601 date and time in the years 1 to 9999')
    WHERE NEW.occurred_at IS NOT NULL AND (typeof(NEW.occurred_at) <> 'text'
        OR NEW.occurred_at NOT GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9][T ][0-2][0-9]:[0-5][0-9]*' OR substr(NEW.occurred_at, 12, 2) > '23'
        OR date(substr(NEW.occurred_at, 1, 10), '+0 days') IS NOT substr(NEW.occurred_at, 1, 10) -- which makes 30 February the 2nd of March
        OR julianday(NEW.occurred_at) IS NULL OR julianday(NEW.occurred_at) NOT BETWEEN 1721425.5 AND 5373484.49999999);
    SELECT RAISE(ABORT, 'PATH_HELD: another dispatcher still delivers this message_type: stop it, then `trilha outbox take`') WHERE EXISTS (
        SELECT 1 FROM billing_outbox_path h WHERE h.importing = 0 AND (h.type_pattern = NEW.message_type OR (substr(h.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1))));
    SELECT RAISE(ABORT, 'NO_ROUTE: no route takes this message_type: add one with trilha outbox route') WHERE NOT EXISTS (
        SELECT 1 FROM billing_outbox_route r WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1)));
    SELECT RAISE(ABORT, 'MESSAGE_ID_TAKEN: a message with this message_id is in the outbox already')
    WHERE EXISTS (SELECT 1 FROM billing_outbox_message m WHERE m.message_id = lower(NEW.message_id));

    INSERT INTO billing_outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_us)
    SELECT NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key, 0, 0 WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_aggregate a WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key);
    UPDATE billing_outbox_aggregate SET last_sequence = max(last_sequence + 1, (SELECT s.minimum_sequence FROM billing_outbox_state s WHERE s.id = 1)),
        last_created_us = max(last_created_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000)
    WHERE tenant_id = NEW.tenant_id AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key;
    INSERT INTO billing_outbox_message (aggregate_id, aggregate_sequence, destinations, created_us, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload)
    SELECT a.aggregate_id, a.last_sequence, (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM billing_outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x),
        a.last_created_us,
        coalesce(lower(NEW.message_id), (SELECT substr(v.t, 1, 8) || '-' || substr(v.t, 9, 4) || '-7' || substr(v.r, 1, 3) || '-'
            || substr('89ab', 1 + (random() & 3), 1) || substr(v.r, 4, 3) || '-' || substr(v.r, 7, 12)
            FROM (SELECT printf('%012x', CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER)) AS t, lower(hex(randomblob(9))) AS r) v)),
        NEW.tenant_id, NEW.company_id, NEW.aggregate_type, NEW.aggregate_key, NEW.message_type, NEW.version, NEW.origin,
        lower(NEW.correlation_id), lower(NEW.causation_id), NEW.traceparent,
        coalesce(CAST(round((julianday(NEW.occurred_at) - 2440587.5) * 86400000) AS INTEGER) * 1000, a.last_created_us), NEW.payload
    FROM billing_outbox_aggregate a WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    INSERT INTO billing_outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
    SELECT d.destination, a.aggregate_id, a.tenant_id, a.last_created_us, a.last_sequence
    FROM billing_outbox_aggregate a JOIN billing_outbox_message m ON m.aggregate_id = a.aggregate_id AND m.aggregate_sequence = a.last_sequence
    JOIN billing_outbox_destination d ON (m.destinations >> d.destination) & 1 = 1
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key
        AND NOT EXISTS (SELECT 1 FROM billing_outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = a.aggregate_id);
END;

CREATE VIEW billing_outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id,
    company_id, causation_id, traceparent, occurred_at, due_at, delay_ms, delay_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER billing_outbox_enqueue_delayed_insert INSTEAD OF INSERT ON billing_outbox_enqueue_delayed BEGIN
    -- length(), GLOB and the reader of JSON end at a NUL, so that what is behind it would pass every rule below.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: no text may hold the character NUL')
    WHERE instr(NEW.payload, char(0)) OR instr(NEW.tenant_id || NEW.aggregate_type || NEW.aggregate_key || NEW.message_type || NEW.version || NEW.origin
        || NEW.correlation_id || coalesce(NEW.message_id, '') || coalesce(NEW.company_id, '') || coalesce(NEW.causation_id, '')
        || coalesce(NEW.traceparent, '') || coalesce(NEW.occurred_at, '') || coalesce(NEW.due_at, '') || coalesce(NEW.delay_key, ''), char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id must have 1 to 255 characters')
    WHERE typeof(NEW.tenant_id) <> 'text' OR length(NEW.tenant_id) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_type must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_type) <> 'text' OR length(NEW.aggregate_type) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_key must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_key) <> 'text' OR length(NEW.aggregate_key) NOT BETWEEN 1 AND 255;
    -- What an index of PostgreSQL takes.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together')
    WHERE length(CAST(NEW.tenant_id || NEW.aggregate_type || NEW.aggregate_key AS BLOB)) > 2400;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_type must have 1 to 255 characters')
    WHERE typeof(NEW.message_type) <> 'text' OR length(NEW.message_type) NOT BETWEEN 1 AND 255;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: origin must have 1 to 100 characters')
    WHERE typeof(NEW.origin) <> 'text' OR length(NEW.origin) NOT BETWEEN 1 AND 100;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: company_id must have 1 to 255 characters or be NULL')
    WHERE NEW.company_id IS NOT NULL AND (typeof(NEW.company_id) <> 'text' OR length(NEW.company_id) NOT BETWEEN 1 AND 255);
    -- core: the three numbers; tail and build: what follows a first - and a first +, with it.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: version must be a semantic version of at most 20 characters, as 1.0.0')
    FROM (SELECT substr(w.main, 1, instr(w.main || '-', '-') - 1) AS core, substr(w.main, instr(w.main || '-', '-')) AS tail, w.build
        FROM (SELECT substr(NEW.version, 1, instr(NEW.version || '+', '+') - 1) AS main, substr(NEW.version, instr(NEW.version || '+', '+')) AS build) w) v
    WHERE typeof(NEW.version) <> 'text' OR length(NEW.version) > 20
        OR v.core NOT GLOB '[0-9]*.[0-9]*.*[0-9]' OR v.core GLOB '*[^0-9.]*' OR length(v.core) - length(replace(v.core, '.', '')) <> 2
        OR v.core GLOB '*..*' OR '.' || v.core GLOB '*.0[0-9]*'
        OR (v.tail <> '' AND (substr(v.tail, 2) GLOB '*[^0-9A-Za-z.-]*' OR '.' || substr(v.tail, 2) || '.' GLOB '*..*'))
        OR (v.build <> '' AND (substr(v.build, 2) GLOB '*[^0-9A-Za-z.-]*' OR '.' || substr(v.build, 2) || '.' GLOB '*..*'));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: correlation_id must be a UUID')
    WHERE typeof(NEW.correlation_id) <> 'text' OR length(NEW.correlation_id) <> 36 OR NEW.correlation_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.correlation_id, '-', '')) <> 32
        OR substr(NEW.correlation_id, 9, 1) || substr(NEW.correlation_id, 14, 1) || substr(NEW.correlation_id, 19, 1) || substr(NEW.correlation_id, 24, 1) <> '----';
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: message_id must be a UUID')
    WHERE NEW.message_id IS NOT NULL AND (typeof(NEW.message_id) <> 'text' OR length(NEW.message_id) <> 36 OR NEW.message_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.message_id, '-', '')) <> 32
        OR substr(NEW.message_id, 9, 1) || substr(NEW.message_id, 14, 1) || substr(NEW.message_id, 19, 1) || substr(NEW.message_id, 24, 1) <> '----');
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: causation_id must be a UUID')
    WHERE NEW.causation_id IS NOT NULL AND (typeof(NEW.causation_id) <> 'text' OR length(NEW.causation_id) <> 36 OR NEW.causation_id GLOB '*[^0-9a-fA-F-]*' OR length(replace(NEW.causation_id, '-', '')) <> 32
        OR substr(NEW.causation_id, 9, 1) || substr(NEW.causation_id, 14, 1) || substr(NEW.causation_id, 19, 1) || substr(NEW.causation_id, 24, 1) <> '----');
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: traceparent must be as W3C Trace Context says')
    WHERE NEW.traceparent IS NOT NULL AND (length(NEW.traceparent) <> 55 OR NEW.traceparent GLOB '*[^0-9a-f-]*'
        OR length(replace(NEW.traceparent, '-', '')) <> 52
        OR substr(NEW.traceparent, 3, 1) || substr(NEW.traceparent, 36, 1) || substr(NEW.traceparent, 53, 1) <> '---');
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload must have at most 1048576 bytes') WHERE length(CAST(NEW.payload AS BLOB)) > 1048576;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: payload must be a JSON object')
    WHERE typeof(NEW.payload) <> 'text' OR CASE WHEN json_valid(NEW.payload) THEN json_type(NEW.payload) END IS NOT 'object';
    -- julianday() reads more than that: now, a bare number, a time, the 31st of any month. Its days of the years 1 to 9999.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: occurred_at must be an ISO-8601 date and time in the years 1 to 9999')
    WHERE NEW.occurred_at IS NOT NULL AND (typeof(NEW.occurred_at) <> 'text'
        OR NEW.occurred_at NOT GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9][T ][0-2][0-9]:[0-5][0-9]*' OR substr(NEW.occurred_at, 12, 2) > '23'
        OR date(substr(NEW.occurred_at, 1, 10), '+0 days') IS NOT substr(NEW.occurred_at, 1, 10) -- which makes 30 February the 2nd of March
        OR julianday(NEW.occurred_at) IS NULL OR julianday(NEW.occurred_at) NOT BETWEEN 1721425.5 AND 5373484.49999999);
    SELECT RAISE(ABORT, 'PATH_HELD: another dispatcher still delivers this message_type: stop it, then `trilha outbox take`') WHERE EXISTS (
        SELECT 1 FROM billing_outbox_path h WHERE h.importing = 0 AND (h.type_pattern = NEW.message_type OR (substr(h.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1))));
    SELECT RAISE(ABORT, 'NO_ROUTE: no route takes this message_type: add one with trilha outbox route') WHERE NOT EXISTS (
        SELECT 1 FROM billing_outbox_route r WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1)));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: give either due_at or delay_ms') WHERE (NEW.due_at IS NULL) = (NEW.delay_ms IS NULL);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: delay_ms must be a whole number from 0 to 100 years')
    WHERE NEW.delay_ms IS NOT NULL AND (typeof(NEW.delay_ms) NOT IN ('integer', 'real') OR NEW.delay_ms <> round(NEW.delay_ms) OR NEW.delay_ms NOT BETWEEN 0 AND 3155760000000);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: due_at must be an ISO-8601 date and time with Z or an offset')
    WHERE NEW.due_at IS NOT NULL AND (NEW.due_at NOT GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9][T ][0-2][0-9]:[0-5][0-9]*' OR substr(NEW.due_at, 12, 2) > '23'
        OR NOT (NEW.due_at GLOB '*Z' OR NEW.due_at GLOB '*[+-][0-9][0-9]:[0-9][0-9]')
        OR date(substr(NEW.due_at, 1, 10), '+0 days') IS NOT substr(NEW.due_at, 1, 10) OR julianday(NEW.due_at) IS NULL);
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: due_at must be a time from 1970 to 100 years from now') WHERE julianday(NEW.due_at) NOT BETWEEN 2440587.5 AND julianday('now') + 36525;
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: delay_key must have 1 to 255 characters or be NULL')
    WHERE NEW.delay_key IS NOT NULL AND (typeof(NEW.delay_key) <> 'text' OR length(NEW.delay_key) NOT BETWEEN 1 AND 255);
    SELECT RAISE(ABORT, 'MESSAGE_ID_TAKEN: a message with this message_id is in the outbox already')
    WHERE EXISTS (SELECT 1 FROM billing_outbox_message m WHERE m.message_id = lower(NEW.message_id)) OR EXISTS (SELECT 1 FROM billing_outbox_delayed d
        WHERE d.message_id = lower(NEW.message_id) AND (d.tenant_id = NEW.tenant_id AND d.delay_key = NEW.delay_key) IS NOT 1);

    -- SQLite's clock drops the fraction of a millisecond, so a delay counts from the next one.
    INSERT INTO billing_outbox_delayed (message_id, due_us, written_us, destinations, replacements, tenant_id, delay_key, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload)
    SELECT coalesce(lower(NEW.message_id), (SELECT substr(v.t, 1, 8) || '-' || substr(v.t, 9, 4) || '-7' || substr(v.r, 1, 3) || '-'
            || substr('89ab', 1 + (random() & 3), 1) || substr(v.r, 4, 3) || '-' || substr(v.r, 7, 12)
            FROM (SELECT printf('%012x', CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 / 1000) AS t, lower(hex(randomblob(9))) AS r) v)),
        t.due_us, t.now_us, (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM billing_outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x),
        coalesce((SELECT d.replacements + 1 FROM billing_outbox_delayed d WHERE d.tenant_id = NEW.tenant_id AND d.delay_key = NEW.delay_key), 0),
        NEW.tenant_id, NEW.delay_key, NEW.company_id, NEW.aggregate_type, NEW.aggregate_key, NEW.message_type, NEW.version, NEW.origin,
        lower(NEW.correlation_id), lower(NEW.causation_id), NEW.traceparent,
        coalesce(CAST(round((julianday(NEW.occurred_at) - 2440587.5) * 86400000) AS INTEGER) * 1000, max(t.due_us, t.now_us)), NEW.payload
    FROM (SELECT c.now_us, coalesce(CAST(round((julianday(NEW.due_at) - 2440587.5) * 86400000) AS INTEGER) * 1000,
            c.now_us + (CAST(NEW.delay_ms AS INTEGER) + (NEW.delay_ms > 0)) * 1000) AS due_us
        FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us) c) t;
    DELETE FROM billing_outbox_delayed WHERE tenant_id = NEW.tenant_id AND delay_key = NEW.delay_key AND id < (SELECT max(d.id) FROM billing_outbox_delayed d);
END;

CREATE VIEW billing_outbox_erased_conflict AS
SELECT l.destination, l.aggregate_id, l.head_sequence, l.failed_us FROM billing_outbox_lane l
WHERE (l.error_code IN ('AGGREGATE_SEQUENCE_REUSED', 'INBOX_CONFLICT', 'COMMAND_REFUSED')
        OR (l.error_code = 'WEBHOOK_REFUSED' AND (l.error_text LIKE '%answered 409%' OR l.error_text LIKE '%answered 422%')))
    AND l.state <> 'L' AND EXISTS (SELECT 1 FROM billing_outbox_revision r CROSS JOIN billing_outbox_message m CROSS JOIN billing_outbox_destination d
        WHERE r.aggregate_id = l.aggregate_id AND r.aggregate_sequence = l.head_sequence AND m.message_id = r.message_id AND m.payload = '{"trilha_apagado":{}}'
            AND d.destination = l.destination AND instr(', ' || r.accepted || ',', ', ' || d.name || ',') > 0
            AND NOT EXISTS (SELECT 1 FROM billing_outbox_receipt f
                WHERE f.message_id = m.message_id AND f.destination = l.destination AND f.fact = 'Unknown' AND f.recorded_us > r.at_us));

CREATE TRIGGER billing_outbox_erased_conflict_passes INSTEAD OF DELETE ON billing_outbox_erased_conflict BEGIN
    INSERT INTO billing_outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_us)
    VALUES (OLD.aggregate_id, OLD.destination, OLD.head_sequence, OLD.head_sequence, OLD.failed_us) ON CONFLICT DO NOTHING;
    UPDATE billing_outbox_lane SET state = 'R', head_sequence = head_sequence + 1, attempts = 0, due_us = OLD.failed_us, error_code = NULL, error_text = NULL, failed_us = NULL
    WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id;
    DELETE FROM billing_outbox_lane WHERE destination = OLD.destination AND aggregate_id = OLD.aggregate_id AND NOT EXISTS (SELECT 1 FROM billing_outbox_message m
        WHERE m.aggregate_id = OLD.aggregate_id AND m.aggregate_sequence > OLD.head_sequence AND (m.destinations >> OLD.destination) & 1 = 1);
    UPDATE billing_outbox_breaker SET version = version + 1, probe_us = OLD.failed_us WHERE destination = OLD.destination AND probe_us > OLD.failed_us;
END;

CREATE VIEW billing_outbox_failing_tenant AS
SELECT t.* FROM billing_outbox_tenant_breaker t WHERE t.state <> 'passing'
    AND EXISTS (SELECT 1 FROM billing_outbox_lane l INDEXED BY billing_outbox_lane_due WHERE l.destination = t.destination AND l.tenant_id = t.tenant_id AND l.state <> 'X');

CREATE TABLE billing_outbox_fencing (
    id    INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    token INTEGER NOT NULL
) STRICT;

CREATE TABLE billing_outbox_former_destination (
    destination INTEGER NOT NULL,
    retired_us  INTEGER NOT NULL,
    name        TEXT    NOT NULL
) STRICT;

CREATE TABLE billing_outbox_handler (
    destination INTEGER NOT NULL PRIMARY KEY REFERENCES billing_outbox_destination (destination),
    guarantee   TEXT    NOT NULL, -- atomic: once; durable: at least once, and a repeat is known by its id; best effort: neither
    because     TEXT,             -- why no more than best effort
    worker      TEXT    NOT NULL, -- who declared it
    declared_us INTEGER NOT NULL,
    CONSTRAINT outbox_handler_guarantee_known CHECK (guarantee IN ('atomic', 'durable', 'best effort')),
    CONSTRAINT outbox_handler_reason_given CHECK (guarantee <> 'best effort' OR because <> '')
) STRICT;

CREATE VIEW billing_outbox_handler_count AS
SELECT d.build, d.type_pattern, d.destination_name, count(*) AS handlers
FROM billing_outbox_declared_at d
WHERE d.role IN ('handler', 'listener')
GROUP BY d.build, d.type_pattern, d.destination_name;

CREATE VIEW billing_outbox_handler_end_due AS
SELECT k.type_pattern, k.name, k.place
FROM billing_outbox_known_handler k
WHERE k.ended_us IS NULL
    AND EXISTS (
        SELECT 1
        FROM billing_outbox_declared d
        LEFT JOIN billing_outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move
        WHERE d.type_pattern = k.type_pattern AND coalesce(m.destination_name, d.name) = k.name
            AND d.role IN ('listener', 'retired'))
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_known_as a
        WHERE a.type_pattern = k.type_pattern AND a.known_name = k.name AND a.known_place = k.place
            AND a.role IN ('handler', 'listener'));

CREATE TABLE billing_outbox_handler_place (
    module       TEXT NOT NULL,
    message_type TEXT NOT NULL,
    handler      TEXT NOT NULL,
    destination  TEXT NOT NULL,
    moving_from  TEXT NOT NULL, -- empty: it runs only at its destination
    fault        TEXT,          -- the damage of its last move that left out a step
    fault_us     INTEGER,
    CONSTRAINT outbox_handler_place_pkey PRIMARY KEY (module, message_type, handler)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_hold AS
SELECT d.name,
    CASE
        WHEN (SELECT s.dispatch_held FROM billing_outbox_state s) THEN 'DISPATCH_HELD'
        WHEN EXISTS (SELECT 1 FROM billing_outbox_pause p WHERE p.destination = d.destination) THEN 'DESTINATION_PAUSED'
        WHEN d.destination IN (SELECT h.destination FROM billing_outbox_backfill_held h) THEN 'BACKFILL_RUNNING'
    END AS dispatch,
    (
        SELECT 'BREAKER_OPEN'
        FROM billing_outbox_breaker b
        WHERE b.destination = d.destination AND b.opened_us IS NOT NULL) AS breaker,
    CASE
        WHEN NOT EXISTS (SELECT 1 FROM billing_outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED'
    END AS route
FROM billing_outbox_destination d;

CREATE TABLE billing_outbox_import (
    name        TEXT    NOT NULL PRIMARY KEY,
    holder      TEXT    NOT NULL,
    mapping     TEXT    NOT NULL, -- JSON in its canonical form
    cut         ANY,              -- NULL: the backlog is empty
    position    ANY,              -- NULL: nothing is copied yet
    total       INTEGER NOT NULL, -- rows up to the cut
    imported    INTEGER NOT NULL DEFAULT 0,
    digest      INTEGER NOT NULL DEFAULT 0, -- the sum, modulo 2^64, of the hashes of the rows as they were copied
    reread      TEXT,             -- when it is finished: the query that reads the backlog once more
    started_us  INTEGER NOT NULL,
    finished_us INTEGER,
    closed      INTEGER NOT NULL DEFAULT 0, -- it was finished when the last path was taken from its holder: the cut moves no more
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL,
    CONSTRAINT outbox_import_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_import_aggregate (
    aggregate_id INTEGER NOT NULL PRIMARY KEY,
    name         TEXT    NOT NULL,
    imported     INTEGER NOT NULL
) STRICT;

CREATE VIEW billing_outbox_known_as AS
SELECT d.build, d.type_pattern, d.name, d.place, d.role, k.name AS known_name, k.place AS known_place, k.ended_us
FROM billing_outbox_declared d
JOIN billing_outbox_known_handler k ON k.type_pattern = d.type_pattern AND k.lineage = d.lineage
WHERE k.name = d.name OR EXISTS (
    SELECT 1
    FROM billing_outbox_move own
    JOIN billing_outbox_move m ON m.type_pattern = own.type_pattern AND m.move = own.move
    WHERE own.type_pattern = d.type_pattern AND own.destination_name = d.name AND m.destination_name = k.name
        AND instr(char(10) || own.places, char(10) || d.lineage || char(10)) > 0);

CREATE TABLE billing_outbox_known_handler (
    type_pattern TEXT NOT NULL,
    name         TEXT NOT NULL,
    place        TEXT NOT NULL,
    is_latest    INTEGER NOT NULL, -- the last build with that type and name had it
    lineage      TEXT NOT NULL, -- a listener's first place, which its renamed classes keep
    inbox        TEXT NOT NULL DEFAULT '', -- the module with whose inbox it commits, if that is known
    is_retired   INTEGER NOT NULL DEFAULT 0,
    is_newest    INTEGER NOT NULL DEFAULT 0, -- like is_latest, among the builds' first starts
    digests      TEXT NOT NULL DEFAULT '', -- of its latest builds, as in src/outbox/outbox/handler_digests.c
    ended_us     INTEGER, -- since then its destination has been served without it, or with it retired
    CONSTRAINT outbox_known_handler_pkey PRIMARY KEY (type_pattern, name, place)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_lane (
    destination   INTEGER NOT NULL,
    aggregate_id  INTEGER NOT NULL,
    tenant_id     TEXT    NOT NULL,
    due_us        INTEGER NOT NULL, -- ready, next attempt, or end of lease
    head_sequence INTEGER NOT NULL,
    attempts      INTEGER NOT NULL DEFAULT 0, -- failures of the head, a lease that ran out included
    state         TEXT    NOT NULL DEFAULT 'R', -- R ready or waiting, L leased, X dead
    lease_owner   TEXT,
    lease_token   INTEGER NOT NULL DEFAULT 0,
    error_code    TEXT,
    error_text    TEXT,
    failed_us     INTEGER, failing_since_us INTEGER, spared INTEGER, expired_leases INTEGER, accompanied_sequence INTEGER,
    CONSTRAINT outbox_lane_pkey PRIMARY KEY (destination, aggregate_id),
    CONSTRAINT outbox_lane_state_known CHECK (state IN ('R', 'L', 'X'))
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_outbox_lane_crashed ON billing_outbox_lane (destination, expired_leases, due_us)
WHERE expired_leases > 0;

CREATE INDEX billing_outbox_lane_dead ON billing_outbox_lane (destination, failed_us) WHERE state = 'X';

CREATE INDEX billing_outbox_lane_due ON billing_outbox_lane (destination, tenant_id, due_us) WHERE state <> 'X';

CREATE INDEX billing_outbox_lane_leased ON billing_outbox_lane (destination, tenant_id) WHERE state = 'L';

CREATE INDEX billing_outbox_lane_soonest ON billing_outbox_lane (destination, due_us) WHERE state <> 'X';

CREATE TRIGGER billing_outbox_lane_hides_error_text AFTER UPDATE OF error_text ON billing_outbox_lane
WHEN NEW.error_text IS NOT NULL AND NEW.error_text <> coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
BEGIN
    UPDATE billing_outbox_lane SET error_text = coalesce((SELECT printf(c.cause, CAST(substr(NEW.error_text, c.number_at) AS INTEGER)) FROM billing_outbox_public_cause c
        WHERE coalesce(NEW.error_code, '') GLOB c.code_pattern AND NEW.error_text GLOB c.text_pattern ORDER BY c.id LIMIT 1), NEW.error_text)
    WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
END;

CREATE TRIGGER billing_outbox_lane_renumbers AFTER UPDATE OF failed_us ON billing_outbox_lane
WHEN NEW.failed_us IS NOT NULL AND NEW.failed_us IS NOT OLD.failed_us BEGIN
    DELETE FROM billing_outbox_erased_conflict WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
    UPDATE billing_outbox_conflict SET step = step WHERE destination = NEW.destination AND aggregate_id = NEW.aggregate_id;
END;

CREATE VIEW billing_outbox_lane_group AS
SELECT destination, tenant_id, state, min(min(attempts), 1) AS attempts, min(due_us) AS due_us,
    min(failed_us) AS failed_us, min(failing_since_us) AS failing_since_us, error_code, min(error_text) AS error_text,
    count(*) AS lanes
FROM billing_outbox_lane
WHERE NOT (state = 'R' AND attempts = 0 AND failed_us IS NULL AND error_code IS NULL)
GROUP BY +destination, tenant_id, state, error_code, attempts > 0, failed_us IS NULL, due_us >= 253402214400000000,
    iif(state = 'L', due_us, NULL);

CREATE VIEW billing_outbox_lane_plain AS
SELECT destination, tenant_id, due_us
FROM billing_outbox_lane
WHERE +state = 'R' AND attempts = 0 AND failed_us IS NULL AND error_code IS NULL;

CREATE VIEW billing_outbox_lane_sample AS
WITH total AS MATERIALIZED (
    SELECT destination, count(*) AS lanes, sum(state = 'X') AS dead
    FROM billing_outbox_lane
    GROUP BY destination
), counted AS (
    SELECT destination, 1 AS is_dead, dead AS lanes FROM total
    UNION ALL
    SELECT destination, 0, lanes - dead FROM total
), stratum AS MATERIALIZED (
    SELECT c.*, iif(sum(c.lanes) OVER () <= 10000, 4294967296, min(4294967296000 / c.lanes, 4294967296)) AS threshold
    FROM counted c
    WHERE c.lanes > 0
)
SELECT s.destination, s.is_dead, s.lanes, s.threshold < 4294967296 AS is_partial, l.aggregate_id, l.head_sequence, (
        SELECT m.created_us
        FROM billing_outbox_message m
        WHERE m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence
            AND (m.destinations >> l.destination) & 1 = 1
        ORDER BY m.aggregate_sequence
        LIMIT 1) AS head_us
FROM stratum s
CROSS JOIN billing_outbox_lane l ON l.destination = s.destination
WHERE ((l.aggregate_id & 2147483647) * 2654435761) & 4294967295 < s.threshold AND (l.state = 'X') = s.is_dead;

CREATE TABLE billing_outbox_ledger_check (
    id               INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    erases           INTEGER NOT NULL, -- the log has an erasure, or a type with a subject
    epoch            TEXT,             -- its last step 'copied' or 'started' when it had all of the ledger's erasures
    at_us            INTEGER NOT NULL,
    loss_accepted_by TEXT,             -- with the reason: who went on without the ledger in that epoch
    reason           TEXT
) STRICT;

CREATE TABLE billing_outbox_lost (
    destination        INTEGER NOT NULL,
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    CONSTRAINT outbox_lost_pkey PRIMARY KEY (destination, aggregate_id, aggregate_sequence)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_message (
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL, -- from 1, without gaps
    destinations       INTEGER NOT NULL, -- bits; decided by the routes as they were at enqueue
    created_us         INTEGER NOT NULL,
    message_id         TEXT    NOT NULL,
    tenant_id          TEXT    NOT NULL,
    company_id         TEXT,
    aggregate_type     TEXT    NOT NULL,
    aggregate_key      TEXT    NOT NULL,
    message_type       TEXT    NOT NULL,
    version            TEXT    NOT NULL,
    origin             TEXT    NOT NULL,
    correlation_id     TEXT    NOT NULL,
    causation_id       TEXT,
    traceparent        TEXT,
    occurred_us        INTEGER NOT NULL,
    payload            TEXT    NOT NULL, written_us INTEGER,
    CONSTRAINT outbox_message_pkey PRIMARY KEY (aggregate_id, aggregate_sequence),
    CONSTRAINT outbox_message_message_id_key UNIQUE (message_id)
) STRICT;

CREATE TRIGGER billing_outbox_message_erases_answers AFTER UPDATE OF payload ON billing_outbox_message BEGIN
    DELETE FROM billing_outbox_answer WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;

CREATE TRIGGER billing_outbox_message_kept_while_lost BEFORE DELETE ON billing_outbox_message
WHEN EXISTS (SELECT 1 FROM billing_outbox_lost) AND EXISTS (SELECT 1 FROM billing_outbox_destination d CROSS JOIN billing_outbox_lost x
    WHERE (OLD.destinations >> d.destination) & 1 = 1 AND x.destination = d.destination AND x.aggregate_id = OLD.aggregate_id
        AND x.aggregate_sequence = OLD.aggregate_sequence) BEGIN
    SELECT RAISE(ABORT, 'a destination has lost this message: run `trilha outbox resend --lost`, or purge with a newer release');
END;

CREATE TRIGGER billing_outbox_message_no_update BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_us, message_id, tenant_id, company_id, aggregate_type,
    aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us ON billing_outbox_message
BEGIN SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused'); END;

CREATE TRIGGER billing_outbox_message_only_erased BEFORE UPDATE OF payload ON billing_outbox_message WHEN NEW.payload <> '{"trilha_apagado":{}}'
BEGIN SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused'); END;

CREATE TRIGGER billing_outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON billing_outbox_message
WHEN NEW.destinations & ~OLD.destinations & ~(
    SELECT coalesce(sum(1 << h.destination), 0) FROM billing_outbox_backfill_held h WHERE h.state = 'reading') & ~(
    SELECT coalesce(sum(1 << t.destination), 0)
    FROM billing_outbox_destination t
    WHERE t.name IN (SELECT b.destination_name FROM billing_outbox_debt b)) <> 0
OR OLD.destinations & ~NEW.destinations & ~(
    SELECT coalesce(sum(1 << t.destination), 0)
    FROM billing_outbox_destination t
    WHERE NEW.destinations <> 0 AND t.name IN (SELECT s.destination_name FROM billing_outbox_move s)) & ~(
    SELECT coalesce(sum(1 << o.destination), 0)
    FROM billing_outbox_operation o
    WHERE o.aggregate_id = OLD.aggregate_id AND o.aggregate_sequence = OLD.aggregate_sequence
        AND o.action = 'trilha.outbox-message.discarded') <> 0 BEGIN
    SELECT RAISE(ABORT, 'outbox_message is insert-only: UPDATE refused');
END;

CREATE TRIGGER billing_outbox_message_purges_answers AFTER DELETE ON billing_outbox_message BEGIN
    DELETE FROM billing_outbox_answer WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;

CREATE TRIGGER billing_outbox_message_takes_answers AFTER DELETE ON billing_outbox_message
WHEN EXISTS (SELECT 1 FROM billing_outbox_receipt f WHERE f.message_id = OLD.message_id AND f.note IS NOT NULL) BEGIN
    UPDATE billing_outbox_operation SET reconciliation = '[removed]'
    WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence AND action = 'trilha.outbox-message.discarded'
        AND reconciliation IN (SELECT f.fact || ': ' || f.note FROM billing_outbox_receipt f WHERE f.message_id = OLD.message_id AND f.source IN ('query', 'callback'));
    UPDATE billing_outbox_receipt SET note = NULL WHERE message_id = OLD.message_id AND source IN ('query', 'callback');
END;

CREATE TRIGGER billing_outbox_message_takes_attempts AFTER DELETE ON billing_outbox_message BEGIN
    DELETE FROM billing_outbox_attempt WHERE aggregate_id = OLD.aggregate_id AND aggregate_sequence = OLD.aggregate_sequence;
END;

CREATE VIEW billing_outbox_message_settled AS
SELECT m.aggregate_id, m.aggregate_sequence, m.created_us,
    coalesce((SELECT 9223372036854775807 FROM billing_outbox_backfill_running), (
        SELECT 9223372036854775807
        FROM billing_outbox_destination t
        CROSS JOIN billing_outbox_lane l
        WHERE l.destination = t.destination
            AND l.aggregate_id = m.aggregate_id
            AND l.head_sequence <= m.aggregate_sequence),
        (
            SELECT max(coalesce((
                SELECT 9223372036854775807
                FROM billing_outbox_lost x
                WHERE x.destination = d.destination
                    AND x.aggregate_id = m.aggregate_id
                    AND x.aggregate_sequence = m.aggregate_sequence),
                (
                    SELECT o.at_us
                    FROM billing_outbox_operation o
                    WHERE o.aggregate_id = m.aggregate_id
                        AND o.aggregate_sequence = m.aggregate_sequence
                        AND o.destination = d.destination
                        AND o.action = 'trilha.outbox-message.discarded'),
                (
                    SELECT y.delivered_us
                    FROM billing_outbox_delivery y
                    WHERE y.aggregate_id = m.aggregate_id
                        AND y.destination = d.destination
                        AND y.sequence_from <= m.aggregate_sequence
                        AND y.sequence_to >= m.aggregate_sequence
                    ORDER BY y.sequence_from DESC
                    LIMIT 1),
                m.created_us))
            FROM billing_outbox_destination d
            WHERE (m.destinations >> d.destination) & 1 = 1),
        0) AS settled_us
FROM billing_outbox_message m;

CREATE TABLE billing_outbox_migration
    (name TEXT NOT NULL PRIMARY KEY, checksum TEXT NOT NULL, applied_us INTEGER NOT NULL) STRICT;

CREATE TABLE billing_outbox_move (
    type_pattern     TEXT NOT NULL,
    move             TEXT NOT NULL,
    step             INTEGER NOT NULL,
    destination_name TEXT NOT NULL,
    places           TEXT NOT NULL,    -- the handler's lineages, each followed by a line feed
    shared           INTEGER NOT NULL, -- the destination has other handlers of the type
    since_us         INTEGER,          -- NULL: an older build still runs the handler at the previous step
    CONSTRAINT outbox_move_pkey PRIMARY KEY (type_pattern, move, step, destination_name)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_move_current AS
SELECT m.type_pattern, m.move, m.step, m.destination_name
FROM billing_outbox_move m
WHERE m.since_us IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM billing_outbox_move n
    WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.step > m.step AND n.since_us IS NOT NULL);

CREATE VIEW billing_outbox_move_due AS
SELECT m.type_pattern, m.move, m.step, m.destination_name
FROM billing_outbox_move m
JOIN billing_outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move AND c.step = m.step - 1
LEFT JOIN billing_outbox_destination former ON former.name = c.destination_name
WHERE m.since_us IS NULL
    AND EXISTS (
        SELECT 1
        FROM billing_outbox_declared d
        JOIN billing_outbox_build b ON b.build = d.build
        WHERE d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
            AND ((d.role = 'handler' AND b.changes_routes) OR EXISTS (
                SELECT 1
                FROM billing_outbox_route_named r
                WHERE r.type_pattern = m.type_pattern AND r.destination_name = m.destination_name)))
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_declared older
        WHERE older.type_pattern = m.type_pattern AND older.role IN ('handler', 'listener', 'retired')
            AND (older.name = c.destination_name OR older.move = m.move)
            AND NOT EXISTS (
                SELECT 1
                FROM billing_outbox_declared d
                WHERE d.build = older.build AND d.type_pattern = m.type_pattern AND d.move = m.move
                    AND d.name = m.destination_name))
    AND NOT EXISTS (SELECT 1 FROM billing_outbox_pause p WHERE p.destination = former.destination)
    AND NOT EXISTS (
        SELECT 1 FROM billing_outbox_backfill k WHERE k.destination_name = c.destination_name AND k.state <> 'ended')
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_tenant_pause p
        WHERE p.destination = former.destination AND NOT p.everywhere)
    AND (NOT EXISTS (SELECT 1 FROM billing_outbox_service_change s WHERE s.destination = former.destination) OR EXISTS (
        SELECT 1
        FROM billing_outbox_service_change s
        JOIN billing_outbox_destination t ON t.destination = s.destination
        WHERE t.name = m.destination_name));

CREATE VIEW billing_outbox_move_obstacle AS
SELECT d.build, m.type_pattern, m.destination_name, c.destination_name AS former_name,
    CASE
        WHEN EXISTS (SELECT 1 FROM billing_outbox_pause p WHERE p.destination = former.destination) OR EXISTS (
            SELECT 1
            FROM billing_outbox_tenant_pause p
            WHERE p.destination = former.destination AND NOT p.everywhere) THEN 'move_paused'
        WHEN NOT (d.role = 'handler' AND b.changes_routes) AND NOT EXISTS (
            SELECT 1
            FROM billing_outbox_route_named r
            WHERE r.type_pattern = m.type_pattern AND r.destination_name = m.destination_name) THEN 'move_unrouted'
        WHEN EXISTS (SELECT 1 FROM billing_outbox_service_change s WHERE s.destination = former.destination)
            AND NOT EXISTS (
                SELECT 1
                FROM billing_outbox_service_change s
                JOIN billing_outbox_destination t ON t.destination = s.destination
                WHERE t.name = m.destination_name) THEN 'move_ungranted'
    END AS kind
FROM billing_outbox_move m
JOIN billing_outbox_declared d ON d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
JOIN billing_outbox_build b ON b.build = d.build
JOIN billing_outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move AND c.step = m.step - 1
LEFT JOIN billing_outbox_destination former ON former.name = c.destination_name
WHERE m.since_us IS NULL;

CREATE VIEW billing_outbox_occurrence AS
SELECT s.name, m.message_id, m.aggregate_id, (
    SELECT iif(count(*) = count(y.delivered_us), max(y.delivered_us), NULL)
    FROM billing_outbox_destination t
    LEFT JOIN billing_outbox_delivery y ON y.aggregate_id = m.aggregate_id AND y.destination = t.destination
        AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
    WHERE (m.destinations >> t.destination) & 1 = 1 AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_operation o
        WHERE o.message_id = m.message_id AND +o.action = 'trilha.outbox-message.discarded')) AS succeeded_us
FROM billing_outbox_schedule s
CROSS JOIN billing_outbox_message m ON m.message_id IN (s.last_message_id, s.awaited_message_id);

CREATE TABLE billing_outbox_operation (
    id                 INTEGER NOT NULL PRIMARY KEY,
    at_us              INTEGER NOT NULL,
    action             TEXT    NOT NULL,
    destination        INTEGER,          -- NULL: the message itself, for all of them
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    message_id         TEXT,             -- NULL: the messages were purged
    user_name          TEXT    NOT NULL,
    reason             TEXT    NOT NULL,
    reconciliation     TEXT, -- what the destination says about this message; needed for a discard
    CONSTRAINT outbox_operation_action_known CHECK (action IN ('trilha.outbox-message.retried', 'trilha.outbox-message.discarded',
        'trilha.outbox-message.corrected', 'trilha.outbox-message.revealed', 'trilha.outbox-message.resent', 'trilha.outbox-message.abandoned')),
    CONSTRAINT outbox_operation_destination_named CHECK (destination IS NOT NULL
        OR action IN ('trilha.outbox-message.corrected', 'trilha.outbox-message.revealed')),
    CONSTRAINT outbox_operation_discard_reconciled CHECK (action <> 'trilha.outbox-message.discarded' OR coalesce(reconciliation, '') <> ''),
    CONSTRAINT outbox_operation_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;

CREATE UNIQUE INDEX billing_outbox_operation_discarded ON billing_outbox_operation (aggregate_id, aggregate_sequence, destination)
    WHERE action = 'trilha.outbox-message.discarded';

CREATE INDEX billing_outbox_operation_message ON billing_outbox_operation (message_id);

CREATE INDEX billing_outbox_operation_resent ON billing_outbox_operation (aggregate_id) WHERE action = 'trilha.outbox-message.resent';

CREATE TRIGGER billing_outbox_discard_undoes_renumbering AFTER INSERT ON billing_outbox_operation WHEN NEW.action = 'trilha.outbox-message.discarded' BEGIN
    DELETE FROM billing_outbox_renumbered WHERE aggregate_id = NEW.aggregate_id AND destination = NEW.destination AND refused_sequence = NEW.aggregate_sequence;
END;

CREATE TRIGGER billing_outbox_operation_forgets_lane AFTER INSERT ON billing_outbox_operation WHEN NEW.action <> 'trilha.outbox-message.revealed' BEGIN
    UPDATE billing_outbox_breaker SET lanes = lanes - 1, failures = failures - 1, version = version + 1
    WHERE destination = coalesce(NEW.destination, destination) AND opened_us IS NULL AND lanes > 0;
END;

CREATE TRIGGER billing_outbox_operation_forgets_tenant_lane AFTER INSERT ON billing_outbox_operation WHEN NEW.action <> 'trilha.outbox-message.revealed' BEGIN
    UPDATE billing_outbox_tenant_breaker SET lanes = lanes - 1, failures = failures - 1, changed_us = changed_us + 1
    WHERE destination IN (SELECT coalesce(NEW.destination, d.destination) FROM billing_outbox_destination d) AND state = 'failing' AND lanes > 0
        AND tenant_id = (SELECT a.tenant_id FROM billing_outbox_aggregate a WHERE a.aggregate_id = NEW.aggregate_id);
END;

CREATE TRIGGER billing_outbox_operation_no_delete BEFORE DELETE ON billing_outbox_operation BEGIN
    SELECT RAISE(ABORT, 'outbox_operation is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_operation_no_update BEFORE UPDATE OF id, at_us, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, reason
    ON billing_outbox_operation
BEGIN SELECT RAISE(ABORT, 'outbox_operation is insert-only: UPDATE refused'); END;

CREATE TRIGGER billing_outbox_operation_only_erased BEFORE UPDATE OF reconciliation ON billing_outbox_operation WHEN NEW.reconciliation IS NOT '[removed]'
BEGIN SELECT RAISE(ABORT, 'outbox_operation is insert-only: UPDATE refused'); END;

CREATE TRIGGER billing_outbox_operation_queues_purge AFTER INSERT ON billing_outbox_operation
WHEN NEW.action IN ('trilha.outbox-message.discarded', 'trilha.outbox-message.abandoned') BEGIN
    INSERT INTO billing_outbox_purge_queue VALUES ('message', NEW.at_us, NEW.aggregate_id, NEW.aggregate_sequence),
        ('aggregate', NEW.at_us, NEW.aggregate_id, NEW.aggregate_sequence) ON CONFLICT DO NOTHING;
END;

CREATE VIEW billing_outbox_outage AS
SELECT d.destination, d.name,
    b.probe_us IS NOT NULL OR NOT EXISTS (SELECT 1 FROM billing_outbox_tenant_breaker o WHERE o.destination = b.destination AND o.state <> 'passing') AS holds_all,
    CASE WHEN b.probe_us IS NULL AND (SELECT min(a.tenant_id) FROM billing_outbox_aggregate a) <> (SELECT max(a.tenant_id) FROM billing_outbox_aggregate a)
        THEN (SELECT CASE WHEN count(*) = 1 THEN min(f.tenant_id) END FROM billing_outbox_failing_tenant f WHERE f.destination = b.destination) END AS only_tenant
FROM billing_outbox_breaker b JOIN billing_outbox_destination d ON d.destination = b.destination WHERE b.opened_us IS NOT NULL;

CREATE TABLE billing_outbox_path (
    type_pattern TEXT    NOT NULL PRIMARY KEY,
    holder       TEXT    NOT NULL, -- what people call the other dispatcher
    held_us      INTEGER NOT NULL,
    user_name    TEXT    NOT NULL,
    reason       TEXT    NOT NULL,
    importing    INTEGER NOT NULL DEFAULT 0, -- 1 within the transaction of an import alone, which nobody else sees
    CONSTRAINT outbox_path_pattern_form CHECK (length(type_pattern) BETWEEN 1 AND 256
        AND instr(substr(type_pattern, 1, length(type_pattern) - 1), '*') = 0),
    CONSTRAINT outbox_path_holder_form CHECK (length(holder) BETWEEN 1 AND 100),
    CONSTRAINT outbox_path_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_pause (
    destination INTEGER NOT NULL PRIMARY KEY,
    paused_us   INTEGER NOT NULL,
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL
) STRICT;

CREATE TABLE billing_outbox_public_cause (
    id           INTEGER PRIMARY KEY,
    code_pattern TEXT NOT NULL,
    text_pattern TEXT NOT NULL DEFAULT '*',
    cause        TEXT,
    number_at    INTEGER
) STRICT;

CREATE TABLE billing_outbox_purge_page ( -- the rows of one batch; empty outside its transaction
    kind         TEXT    NOT NULL,
    aggregate_id INTEGER NOT NULL,
    number       INTEGER NOT NULL,
    at_us        INTEGER NOT NULL
) STRICT;

CREATE INDEX billing_outbox_purge_page_key ON billing_outbox_purge_page (kind, number);

CREATE TABLE billing_outbox_purge_queue (
    stage              TEXT    NOT NULL, -- 'message' or 'aggregate'
    at_us              INTEGER NOT NULL,
    aggregate_id       INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    CONSTRAINT outbox_purge_queue_pkey PRIMARY KEY (stage, at_us, aggregate_id, aggregate_sequence)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_purge_schedule (
    id       INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    at_us    INTEGER NOT NULL,
    settings TEXT    NOT NULL
) STRICT;

CREATE TABLE billing_outbox_purged (
    aggregate_id  INTEGER NOT NULL,
    destination   INTEGER NOT NULL,
    last_sequence INTEGER NOT NULL, delivered_us INTEGER,
    CONSTRAINT outbox_purged_pkey PRIMARY KEY (aggregate_id, destination)
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_outbox_purged_due ON billing_outbox_purged (delivered_us, aggregate_id);

CREATE VIEW billing_outbox_purged_last AS
SELECT p.aggregate_id, p.destination, p.last_sequence,
    coalesce((SELECT CASE WHEN y.sequence_to >= p.last_sequence THEN y.delivered_us END FROM billing_outbox_delivery y
            WHERE y.aggregate_id = p.aggregate_id AND y.destination = p.destination AND y.sequence_from <= p.last_sequence ORDER BY y.sequence_from DESC LIMIT 1),
        p.delivered_us, (SELECT max(u.older_than_us) FROM billing_outbox_upkeep u WHERE u.action = 'trilha.outbox-message.purged')) AS delivered_us,
    EXISTS (SELECT 1 FROM billing_outbox_lost x WHERE x.destination = p.destination AND x.aggregate_id = p.aggregate_id
        AND x.aggregate_sequence <= p.last_sequence) AS lost
FROM billing_outbox_purged p;

CREATE TABLE billing_outbox_rate (
    destination_name TEXT    NOT NULL,
    tenant_id        TEXT    NOT NULL, -- '' unless the limit is for each tenant
    expires_us       INTEGER NOT NULL, -- two periods after the slot, which it identifies
    throttled        INTEGER NOT NULL, -- they are of throttled tenants
    claimed_us       INTEGER NOT NULL, -- the slot's last claim
    messages         INTEGER NOT NULL,
    CONSTRAINT outbox_rate_pkey PRIMARY KEY (destination_name, tenant_id, expires_us, throttled)
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_outbox_rate_expiry ON billing_outbox_rate (destination_name, expires_us);

CREATE TABLE billing_outbox_receipt (
    id                 INTEGER NOT NULL PRIMARY KEY,
    message_id         TEXT    NOT NULL,
    aggregate_id       INTEGER NOT NULL, -- with the sequence, which message it is of: after a purge the id may be given again
    aggregate_sequence INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    revision           INTEGER NOT NULL,
    fact               TEXT    NOT NULL,
    operation_id       TEXT,             -- the destination's own name for what it did
    stated_us          INTEGER NOT NULL, -- when it became true, as the destination says
    recorded_us        INTEGER NOT NULL,
    source             TEXT    NOT NULL,
    user_name          TEXT    NOT NULL,
    note               TEXT,
    CONSTRAINT outbox_receipt_fact_known CHECK (fact IN ('Received', 'Applied', 'Refused', 'Unknown', 'Conflict')),
    CONSTRAINT outbox_receipt_source_known CHECK (source IN ('operator', 'query', 'callback', 'correction')),
    CONSTRAINT outbox_receipt_user_given CHECK (user_name <> '')
) STRICT;

CREATE INDEX billing_outbox_receipt_applied ON billing_outbox_receipt (id) WHERE fact = 'Applied';

CREATE INDEX billing_outbox_receipt_message ON billing_outbox_receipt (message_id, destination, id);

CREATE UNIQUE INDEX billing_outbox_receipt_once ON billing_outbox_receipt (aggregate_id, aggregate_sequence, destination, revision, fact)
    WHERE fact IN ('Received', 'Applied');

CREATE TRIGGER billing_outbox_receipt_no_delete BEFORE DELETE ON billing_outbox_receipt
WHEN NOT EXISTS (SELECT 1 FROM billing_outbox_purge_page p WHERE p.kind = 'receipt' AND p.number = OLD.id) BEGIN
    SELECT RAISE(ABORT, 'outbox_receipt is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_receipt_no_update BEFORE UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_us,
    recorded_us, source, user_name ON billing_outbox_receipt
BEGIN SELECT RAISE(ABORT, 'outbox_receipt is insert-only: UPDATE refused'); END;

CREATE TRIGGER billing_outbox_receipt_only_erased BEFORE UPDATE OF note ON billing_outbox_receipt WHEN NEW.note IS NOT NULL
BEGIN SELECT RAISE(ABORT, 'outbox_receipt is insert-only: UPDATE refused'); END;

CREATE VIEW billing_outbox_refusing_lane AS
SELECT l.destination, l.aggregate_id, l.head_sequence
FROM billing_outbox_lane l
WHERE l.state <> 'L'
    AND (
        SELECT min(coalesce(a.error_code IN ('WEBHOOK_REFUSED', 'WEBHOOK_CREDENTIALS', 'WEBHOOK_FORBIDDEN',
                'WEBHOOK_GONE', 'WEBHOOK_NOT_FOUND', 'WEBHOOK_ADDRESS', 'COMMAND_REFUSED', 'KAFKA_MESSAGE_TOO_LARGE',
                'KAFKA_RECORD_REFUSED', 'PAYLOAD_INVALID', 'PAYLOAD_NOT_OBJECT', 'PAYLOAD_TOO_LARGE',
                'EVENT_TYPE_NOT_FOUND', 'EVENT_TYPE_DEPRECATED', 'EVENT_TYPE_WITHOUT_SCHEMA', 'SERVICE_FORBIDDEN',
                'SERVICE_UNPROVEN', 'MAPPING_INVALID', 'MESSAGE_MALFORMED')
            OR (a.error_code = 'WEBHOOK_STATUS' AND a.error_text LIKE 'the receiver answered 4%'),
                false))
            AND count(*) = max(a.attempt)
            AND count(*) >= l.attempts
        FROM billing_outbox_attempt a
        WHERE (a.aggregate_id, a.aggregate_sequence, a.destination) = (l.aggregate_id, l.head_sequence, l.destination))
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_operation o
        WHERE o.aggregate_id = l.aggregate_id AND o.action = 'trilha.outbox-message.resent');

CREATE TABLE billing_outbox_renumbered (
    aggregate_id       INTEGER NOT NULL,
    destination        INTEGER NOT NULL,
    aggregate_sequence INTEGER NOT NULL,
    sent_sequence      INTEGER NOT NULL,
    refused_sequence   INTEGER NOT NULL, -- the head whose refusal caused it
    step               INTEGER NOT NULL, -- the row of outbox_restore_step that finished the restore
    CONSTRAINT outbox_renumbered_pkey PRIMARY KEY (aggregate_id, destination, aggregate_sequence)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_resend_recent AS
SELECT o.at_us, o.destination, o.aggregate_id, o.aggregate_sequence, CASE WHEN o.message_id IS NOT NULL THEN o.aggregate_sequence END AS head
FROM billing_outbox_operation o
WHERE o.id > (SELECT max(x.id) - 1000 FROM billing_outbox_operation x) AND o.action IN ('trilha.outbox-message.resent', 'trilha.outbox-message.abandoned');

CREATE VIEW billing_outbox_reset (confirmation) AS SELECT NULL WHERE 0;

CREATE TRIGGER billing_outbox_reset_insert INSTEAD OF INSERT ON billing_outbox_reset BEGIN
    SELECT RAISE(ABORT, 'RESET_NOT_CONFIRMED: a reset deletes every message of the outbox and the inbox: to confirm, pass ''delete all messages''')
    WHERE NEW.confirmation IS NOT 'delete all messages';
    -- During a restore these audit rows are refused, and with them the reset.
    INSERT INTO billing_outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
    SELECT c.now_us, t.action, t.subject, c.now_us, t.row_count, 'trilha', 'outbox_reset'
    FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us) c,
        (SELECT 'trilha.outbox-message.purged' AS action, 'outbox_message' AS subject, count(*) + (SELECT count(*) FROM billing_outbox_delayed) AS row_count
            FROM billing_outbox_message
        UNION ALL SELECT 'trilha.inbox-message.purged', 'inbox_message', count(*) FROM billing_inbox_message) t;
    UPDATE billing_outbox_state SET first_sequence = max(first_sequence, (SELECT coalesce(max(last_sequence), 0) + 1 FROM billing_outbox_aggregate));

    DELETE FROM billing_outbox_delayed;
    DELETE FROM billing_outbox_lane;
    DELETE FROM billing_outbox_lost;
    DELETE FROM billing_outbox_message; -- and by its triggers the attempts and answers
    DELETE FROM billing_outbox_aggregate;
    DELETE FROM billing_outbox_purged;
    DELETE FROM billing_outbox_delivery;
    DELETE FROM billing_outbox_renumbered;
    DELETE FROM billing_outbox_purge_queue;
    DELETE FROM billing_outbox_import_aggregate;
    DELETE FROM billing_outbox_import;
    UPDATE billing_outbox_revision SET payload = NULL WHERE payload IS NOT NULL;
    -- A receipt can be deleted only while a purge lists it.
    INSERT INTO billing_outbox_purge_page (kind, aggregate_id, number, at_us) SELECT 'receipt', aggregate_id, id, recorded_us FROM billing_outbox_receipt;
    DELETE FROM billing_outbox_receipt;
    DELETE FROM billing_outbox_purge_page;

    DELETE FROM billing_outbox_pause;
    DELETE FROM billing_outbox_tenant_pause;
    DELETE FROM billing_outbox_tenant_breaker;
    DELETE FROM billing_outbox_breaker_hold;
    -- The new version keeps a worker from writing back what it read earlier.
    UPDATE billing_outbox_breaker SET version = version + 1, failing_since_us = NULL, failures = 0, lanes = 0, opened_us = NULL, probes = 0, probe_us = NULL,
        retry_us = NULL, requested = 0, error_code = NULL, error_text = NULL;

    DELETE FROM billing_inbox_message; -- first, because its trigger writes the next two
    DELETE FROM billing_inbox_purged;
    DELETE FROM billing_inbox_last_purge;
    DELETE FROM billing_inbox_order;
    DELETE FROM billing_inbox_repeat;
    DELETE FROM billing_inbox_answer;
END;

CREATE TRIGGER billing_outbox_reset_rates INSTEAD OF INSERT ON billing_outbox_reset BEGIN
    DELETE FROM billing_outbox_rate;
END;

CREATE VIEW billing_outbox_restore_finished (id, next_sequence) AS
SELECT iif(s.action = 'finished', s.id, (SELECT max(id) + 1 FROM billing_outbox_restore_step)), iif(s.action = 'finished', s.next_sequence, t.minimum_sequence)
FROM billing_outbox_restore_step s CROSS JOIN billing_outbox_state t
WHERE s.id = (SELECT max(id) FROM billing_outbox_restore_step WHERE action IN ('started', 'finished')) AND t.id = 1 AND (s.action = 'finished' OR NOT t.dispatch_held);

CREATE VIEW billing_outbox_restore_grant AS
SELECT c.credential, c.destination, c.tenant_id, c.company_id, c.operation FROM billing_outbox_restore_open o
JOIN billing_outbox_service_change c ON c.id <= o.last_grant AND c.action = 'trilha.service-grant.granted'
WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_service_change n WHERE n.id > c.id
    AND (n.credential, n.destination, n.tenant_id, n.company_id, n.operation) = (c.credential, c.destination, c.tenant_id, c.company_id, c.operation));

CREATE VIEW billing_outbox_restore_open AS
SELECT id, at_us, user_name, newest_us, last_grant FROM billing_outbox_restore_step
WHERE action = 'started' AND id = (SELECT max(id) FROM billing_outbox_restore_step WHERE action IN ('started', 'finished'));

CREATE TABLE billing_outbox_restore_step (
    id               INTEGER NOT NULL PRIMARY KEY,
    at_us            INTEGER NOT NULL,
    action           TEXT    NOT NULL,
    next_sequence    INTEGER, -- started, finished: the minimum for aggregate sequences
    newest_us        INTEGER, -- started: when the newest message was enqueued
    last_grant       INTEGER, -- started: the last row of outbox_service_change
    destination      TEXT,    -- reconciled, with the next three
    unsettled        INTEGER,
    missing          INTEGER,
    highest_sequence INTEGER,
    grants           TEXT,    -- finished: 'confirm' or 'revoke'
    user_name        TEXT    NOT NULL,
    reason           TEXT    NOT NULL
) STRICT;

CREATE TRIGGER billing_outbox_copy_dates_delayed AFTER INSERT ON billing_outbox_restore_step WHEN NEW.action = 'copied' BEGIN
    UPDATE billing_outbox_state SET copied_delayed_us = (SELECT max(written_us) FROM billing_outbox_delayed);
END;

CREATE TRIGGER billing_outbox_copy_releases AFTER INSERT ON billing_outbox_restore_step
WHEN NEW.action IN ('started', 'finished', 'acknowledged') BEGIN
    UPDATE billing_outbox_lane
    SET due_us = NEW.at_us, error_code = NULL, error_text = NULL
    WHERE state = 'R' AND error_code = 'COPY_HELD';
END;

CREATE TRIGGER billing_outbox_restore_step_no_delete BEFORE DELETE ON billing_outbox_restore_step BEGIN
    SELECT RAISE(ABORT, 'outbox_restore_step is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_restore_step_no_update BEFORE UPDATE ON billing_outbox_restore_step BEGIN
    SELECT RAISE(ABORT, 'outbox_restore_step is insert-only: UPDATE refused');
END;

CREATE TABLE billing_outbox_retention (
    id       INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    retry_ms INTEGER NOT NULL CHECK (retry_ms >= 0)
) STRICT;

CREATE VIEW billing_outbox_retiring AS
SELECT d.build, d.type_pattern, d.name, d.place, (
    SELECT min(a.ended_us)
    FROM billing_outbox_known_as a
    WHERE a.build = d.build AND a.type_pattern = d.type_pattern AND a.name = d.name AND a.place = d.place) AS ended_us
FROM billing_outbox_declared d
WHERE d.role = 'retired' AND (d.label IS NOT NULL OR EXISTS (
    SELECT 1
    FROM billing_outbox_declared other
    WHERE other.type_pattern = d.type_pattern AND other.name = d.name AND other.role = 'listener'
        AND other.lineage <> d.lineage));

CREATE TABLE billing_outbox_revision (
    message_id         TEXT    NOT NULL,
    aggregate_id       INTEGER NOT NULL, -- with the sequence, which message it is of: after a purge the id may be given again
    aggregate_sequence INTEGER NOT NULL,
    revision           INTEGER NOT NULL, -- from 2; 1 is the message as it was enqueued
    at_us              INTEGER NOT NULL,
    user_name          TEXT    NOT NULL,
    reason             TEXT    NOT NULL,
    diff               TEXT    NOT NULL, -- JSON: what was added, removed or replaced, by pointer, without a value
    accepted           TEXT,             -- destinations that hold an earlier revision
    payload            TEXT, refused_by INTEGER,             -- NULL once the message was purged: who, why and what differed stay
    CONSTRAINT outbox_revision_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, revision),
    CONSTRAINT outbox_revision_from_two CHECK (revision >= 2),
    CONSTRAINT outbox_revision_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;

CREATE INDEX billing_outbox_revision_message ON billing_outbox_revision (message_id);

CREATE TRIGGER billing_outbox_revision_no_delete BEFORE DELETE ON billing_outbox_revision BEGIN
    SELECT RAISE(ABORT, 'outbox_revision is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_revision_no_update BEFORE UPDATE ON billing_outbox_revision
WHEN NEW.payload IS NOT NULL OR NEW.message_id IS NOT OLD.message_id OR NEW.revision IS NOT OLD.revision OR NEW.at_us IS NOT OLD.at_us
    OR NEW.aggregate_id IS NOT OLD.aggregate_id OR NEW.aggregate_sequence IS NOT OLD.aggregate_sequence
    OR NEW.user_name IS NOT OLD.user_name OR NEW.reason IS NOT OLD.reason OR NEW.diff IS NOT OLD.diff OR NEW.accepted IS NOT OLD.accepted BEGIN
    SELECT RAISE(ABORT, 'outbox_revision is insert-only: UPDATE refused');
END;

CREATE TABLE billing_outbox_route (
    type_pattern TEXT    NOT NULL,
    destination  INTEGER NOT NULL REFERENCES billing_outbox_destination (destination),
    CONSTRAINT outbox_route_pkey PRIMARY KEY (type_pattern, destination),
    CONSTRAINT outbox_route_pattern_form CHECK (length(type_pattern) BETWEEN 1 AND 256
        AND instr(substr(type_pattern, 1, length(type_pattern) - 1), '*') = 0)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER billing_outbox_route_history_add AFTER INSERT ON billing_outbox_route BEGIN
    INSERT INTO billing_outbox_route_history (type_pattern, destination_name)
    SELECT NEW.type_pattern, d.name FROM billing_outbox_destination d WHERE d.destination = NEW.destination ON CONFLICT DO NOTHING;
END;

CREATE VIEW billing_outbox_route_add (type_pattern, destination_name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER billing_outbox_route_add_insert INSTEAD OF INSERT ON billing_outbox_route_add BEGIN
    SELECT RAISE(ABORT, 'PATTERN_INVALID: a type pattern must be a type, a prefix followed by *, or *')
    WHERE typeof(NEW.type_pattern) <> 'text' OR NEW.type_pattern = '' OR length(rtrim(NEW.type_pattern, '*')) > 255
        OR NEW.type_pattern GLOB '*[*]?*' OR instr(NEW.type_pattern, char(0));
    SELECT RAISE(ABORT, 'DESTINATION_INVALID: a destination name must start with a letter and have at most 63 lower-case letters, digits and hyphens')
    WHERE typeof(NEW.destination_name) <> 'text' OR length(NEW.destination_name) > 63 OR NEW.destination_name NOT GLOB '[a-z]*'
        OR NEW.destination_name GLOB '*[^a-z0-9-]*' OR instr(NEW.destination_name, char(0));

    -- A new destination gets the smallest free number, or else that of an unused destination. Only the second case reads the messages.
    INSERT INTO billing_outbox_destination (destination, name)
    SELECT n.number, NEW.destination_name FROM (SELECT 0 AS number UNION ALL SELECT destination + 1 FROM billing_outbox_destination WHERE destination < 62) n
    WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_destination d WHERE d.destination = n.number OR d.name = NEW.destination_name) ORDER BY n.number LIMIT 1;
    UPDATE billing_outbox_destination SET name = NEW.destination_name
    WHERE destination = CASE WHEN NOT EXISTS (SELECT 1 FROM billing_outbox_destination d WHERE d.name = NEW.destination_name)
        THEN (SELECT min(u.destination) FROM billing_outbox_destination_unused u) END;
    SELECT RAISE(ABORT, 'DESTINATIONS_MAX: an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and service grants, stop its workers and purge its messages')
    WHERE NOT EXISTS (SELECT 1 FROM billing_outbox_destination d WHERE d.name = NEW.destination_name);

    INSERT INTO billing_outbox_route (type_pattern, destination)
    SELECT NEW.type_pattern, d.destination FROM billing_outbox_destination d WHERE d.name = NEW.destination_name ON CONFLICT DO NOTHING;
END;

CREATE TRIGGER billing_outbox_route_add_wanted INSTEAD OF INSERT ON billing_outbox_route_add BEGIN
    UPDATE billing_outbox_route_history
    SET unwanted = 0
    WHERE type_pattern = NEW.type_pattern AND destination_name = NEW.destination_name AND unwanted;
END;

CREATE VIEW billing_outbox_route_due AS
SELECT r.type_pattern, r.destination, r.destination_name
FROM (
    SELECT h.type_pattern, h.destination_name, false AS every_type
    FROM billing_outbox_route_history h
    WHERE h.unwanted
    UNION ALL
    SELECT d.type_pattern, coalesce(m.destination_name, d.name), d.role = 'owner'
    FROM billing_outbox_declared d
    JOIN billing_outbox_build b ON b.build = d.build AND b.changes_routes
    LEFT JOIN billing_outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since_us IS NOT NULL
    WHERE (d.role IN ('retired', 'owner') AND d.label IS NULL) OR (d.role = 'handler' AND d.move IS NOT NULL)) asked
JOIN billing_outbox_route_named r
    ON r.destination_name = asked.destination_name AND (asked.every_type OR r.type_pattern = asked.type_pattern)
WHERE NOT EXISTS (
        SELECT 1
        FROM billing_outbox_route_wanted w
        WHERE w.type_pattern = r.type_pattern AND w.destination_name = r.destination_name);

CREATE TABLE billing_outbox_route_history (
    type_pattern     TEXT NOT NULL,
    destination_name TEXT NOT NULL, unwanted INTEGER NOT NULL DEFAULT 0,
    CONSTRAINT outbox_route_history_pkey PRIMARY KEY (type_pattern, destination_name)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_route_missing AS
SELECT w.build, w.type_pattern, w.destination_name,
    CASE WHEN h.type_pattern IS NULL THEN 'missing' ELSE 'removed' END AS kind
FROM billing_outbox_route_wanted w
LEFT JOIN billing_outbox_route_history h ON h.type_pattern = w.type_pattern AND h.destination_name = w.destination_name
WHERE NOT EXISTS (
        SELECT 1
        FROM billing_outbox_route_named r
        WHERE r.type_pattern = w.type_pattern AND r.destination_name = w.destination_name)
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_route_named r
        WHERE r.destination_name = w.destination_name AND r.type_pattern LIKE '%*'
            AND substr(w.type_pattern, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern
            AND NOT EXISTS (
                SELECT 1
                FROM billing_outbox_declared o
                WHERE o.build = w.build AND o.role = 'owner' AND o.name = r.destination_name
                    AND r.type_pattern NOT IN (
                        SELECT k.type_pattern
                        FROM billing_outbox_route_wanted k
                        WHERE k.destination_name = r.destination_name)));

CREATE VIEW billing_outbox_route_named AS
SELECT r.type_pattern, r.destination, t.name AS destination_name
FROM billing_outbox_route r
JOIN billing_outbox_destination t ON t.destination = r.destination;

CREATE VIEW billing_outbox_route_obstacle AS
SELECT o.build, o.kind, o.type_pattern, o.destination_name, NULL AS former_name
FROM billing_outbox_route_missing o
UNION ALL
SELECT o.build, o.kind, o.type_pattern, o.destination_name, o.former_name
FROM billing_outbox_move_obstacle o
WHERE o.kind IS NOT NULL
UNION ALL
SELECT b.build, o.kind, o.type_pattern, o.destination_name, o.place
FROM billing_outbox_debt_obstacle o
CROSS JOIN billing_outbox_build b
UNION ALL
SELECT o.build, 'surplus', o.type_pattern, o.destination_name, NULL
FROM billing_outbox_route_surplus o;

CREATE VIEW billing_outbox_route_remove (type_pattern, destination_name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER billing_outbox_route_remove_insert INSTEAD OF INSERT ON billing_outbox_route_remove BEGIN
    UPDATE billing_outbox_route_history
    SET unwanted = 1
    WHERE type_pattern = NEW.type_pattern AND destination_name = NEW.destination_name;
    DELETE FROM billing_outbox_route
    WHERE type_pattern = NEW.type_pattern
        AND destination = (SELECT d.destination FROM billing_outbox_destination d WHERE d.name = NEW.destination_name)
        AND NOT EXISTS (
            SELECT 1
            FROM billing_outbox_route_wanted w
            JOIN billing_outbox_build b ON b.build = w.build
            WHERE w.type_pattern = NEW.type_pattern AND w.destination_name = NEW.destination_name
                AND (b.starts_us IS NOT NULL OR EXISTS (SELECT 1 FROM billing_outbox_worker k WHERE k.build = b.build)));
END;

CREATE VIEW billing_outbox_route_surplus AS
SELECT d.build, r.type_pattern, r.destination_name
FROM billing_outbox_build b
JOIN billing_outbox_declared d ON d.build = b.build
LEFT JOIN billing_outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since_us IS NOT NULL
JOIN billing_outbox_route_named r
    ON r.destination_name = coalesce(m.destination_name, d.name)
    AND (d.role = 'owner' OR r.type_pattern = d.type_pattern)
WHERE NOT b.changes_routes AND (d.role IN ('retired', 'owner') OR (d.role = 'handler' AND d.move IS NOT NULL))
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_route_wanted w
        WHERE w.type_pattern = r.type_pattern AND w.destination_name = r.destination_name)
    AND NOT EXISTS (
        SELECT 1
        FROM billing_outbox_move n
        WHERE n.type_pattern = r.type_pattern AND n.destination_name = r.destination_name AND n.since_us IS NULL);

CREATE VIEW billing_outbox_route_wanted AS
SELECT d.build, d.type_pattern, d.destination_name
FROM billing_outbox_declared_at d
WHERE d.role IN ('handler', 'route');

CREATE VIEW billing_outbox_runs_at AS
SELECT DISTINCT d.build, d.type_pattern, coalesce(m.destination_name, d.name) AS destination_name, d.place, d.role,
    d.lineage, d.move, d.label, d.name
FROM billing_outbox_declared d
LEFT JOIN billing_outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since_us IS NOT NULL
WHERE d.role IN ('handler', 'listener', 'retired');

CREATE TABLE billing_outbox_schedule (
    name               TEXT NOT NULL,
    cron               TEXT NOT NULL,
    time_zone          TEXT NOT NULL,
    id_seed            TEXT NOT NULL,
    done_us            INTEGER NOT NULL,
    next_us            INTEGER,
    last_us            INTEGER,
    last_message_id    TEXT,
    awaited_message_id TEXT, succeeded_us INTEGER,
    CONSTRAINT outbox_schedule_pkey PRIMARY KEY (name)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_schedule_awaited AS
SELECT s.name, t.destination, m.aggregate_id, m.aggregate_sequence,
    EXISTS (
        SELECT 1
        FROM billing_outbox_runs_at r
        WHERE r.destination_name = t.name AND (r.type_pattern = m.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(m.message_type, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern)))
    OR EXISTS (
        SELECT 1
        FROM billing_outbox_worker w
        WHERE instr(w.holds, '"' || t.name || '":') AND w.expected_us > (julianday('now') - 2440587.5) * 86400000000
            AND NOT EXISTS (
                SELECT 1 FROM billing_outbox_runs_at r WHERE r.build = w.build AND r.destination_name = t.name))
    AS is_served
FROM billing_outbox_schedule s
CROSS JOIN billing_outbox_message m ON m.message_id = s.awaited_message_id
CROSS JOIN billing_outbox_destination t ON (m.destinations >> t.destination) & 1 = 1;

CREATE VIEW billing_outbox_schedule_holding AS
SELECT r.name
FROM billing_outbox_schedule_running r
UNION ALL
SELECT s.name
FROM billing_outbox_schedule s
WHERE coalesce(s.next_us, 0) <= (julianday('now') - 2440587.5) * 86400000000
    AND s.name IN (SELECT d.name FROM billing_outbox_declared_schedule d);

CREATE VIEW billing_outbox_schedule_running AS
SELECT DISTINCT a.name
FROM billing_outbox_schedule_awaited a
CROSS JOIN billing_outbox_lane l ON l.destination = a.destination AND l.aggregate_id = a.aggregate_id
WHERE l.head_sequence <= a.aggregate_sequence AND l.state <> 'X' AND l.error_code IS NOT 'COPY_HELD'
    AND (a.is_served OR NOT (
        EXISTS (SELECT 1 FROM billing_outbox_schedule_awaited o WHERE o.name = a.name AND o.is_served)
        OR EXISTS (
            SELECT 1
            FROM billing_outbox_declared_schedule d
            JOIN billing_outbox_runs_at r ON r.type_pattern = d.message_type OR (substr(r.type_pattern, -1) = '*'
                AND substr(d.message_type, 1, length(r.type_pattern) - 1) || '*' = r.type_pattern)
            WHERE d.name = a.name AND r.role <> 'retired')));

CREATE TABLE billing_outbox_service_change (
    id          INTEGER NOT NULL PRIMARY KEY,
    at_us       INTEGER NOT NULL,
    action      TEXT    NOT NULL,
    credential  TEXT    NOT NULL,
    destination INTEGER NOT NULL REFERENCES billing_outbox_destination (destination),
    tenant_id   TEXT    NOT NULL,
    company_id  TEXT    NOT NULL,
    operation   TEXT    NOT NULL,
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL,
    CONSTRAINT outbox_service_change_action_known CHECK (action IN ('trilha.service-grant.granted', 'trilha.service-grant.revoked')),
    CONSTRAINT outbox_service_change_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;

CREATE INDEX billing_outbox_service_change_key ON billing_outbox_service_change (credential, destination, tenant_id, company_id, operation, id);

CREATE TRIGGER billing_outbox_service_change_no_delete BEFORE DELETE ON billing_outbox_service_change BEGIN
    SELECT RAISE(ABORT, 'outbox_service_change is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_service_change_no_update BEFORE UPDATE ON billing_outbox_service_change BEGIN
    SELECT RAISE(ABORT, 'outbox_service_change is insert-only: UPDATE refused');
END;

CREATE TABLE billing_outbox_state (
    id               INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    dispatch_held    INTEGER NOT NULL DEFAULT 0, -- while 1, claims return nothing
    minimum_sequence INTEGER NOT NULL DEFAULT 1  -- no message gets a lower aggregate_sequence
, outbox_id INTEGER NOT NULL DEFAULT 1, first_sequence INTEGER NOT NULL DEFAULT 1, copied_delayed_us INTEGER) STRICT;

CREATE TRIGGER billing_outbox_restore_renumbers AFTER UPDATE OF dispatch_held ON billing_outbox_state
WHEN NOT NEW.dispatch_held AND EXISTS (SELECT 1 FROM billing_outbox_restore_open) BEGIN
    UPDATE billing_outbox_conflict SET step = step;
    UPDATE billing_outbox_lane SET attempts = 0, due_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    WHERE state = 'R' AND (aggregate_id, destination) IN (SELECT aggregate_id, destination FROM billing_outbox_renumbered WHERE step = (SELECT id FROM billing_outbox_restore_finished));
    UPDATE billing_outbox_breaker SET version = version + 1, probe_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    WHERE probe_us IS NOT NULL AND destination IN (SELECT destination FROM billing_outbox_renumbered WHERE step = (SELECT id FROM billing_outbox_restore_finished));
END;

CREATE TRIGGER billing_outbox_state_minimum_rises BEFORE UPDATE ON billing_outbox_state WHEN NEW.minimum_sequence < OLD.minimum_sequence BEGIN
    SELECT RAISE(ABORT, 'outbox_state.minimum_sequence can only be raised');
END;

CREATE VIEW billing_outbox_subject_erase AS SELECT NULL AS message_id, NULL AS aggregate_id, NULL AS aggregate_sequence, NULL AS destinations, NULL AS revision,
    NULL AS payload, NULL AS diff, NULL AS user_name, NULL AS reason, NULL AS at_us WHERE false;

CREATE TRIGGER billing_outbox_subject_erase_insert INSTEAD OF INSERT ON billing_outbox_subject_erase BEGIN
    INSERT INTO billing_outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, at_us, user_name, reason, diff, accepted, payload)
    SELECT NEW.message_id, NEW.aggregate_id, NEW.aggregate_sequence, NEW.revision, NEW.at_us, NEW.user_name, NEW.reason, NEW.diff,
        (SELECT group_concat(x.destination, ', ') FROM (SELECT v.destination FROM billing_producer_outbox v WHERE v.message_id = NEW.message_id
            AND v.status = 'Dispatched' ORDER BY 1) x), NEW.payload WHERE NEW.payload IS NOT NULL;
    UPDATE billing_outbox_message SET payload = '{"trilha_apagado":{}}' WHERE message_id = NEW.message_id;
    UPDATE billing_outbox_revision SET payload = NULL WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence AND revision < NEW.revision;
    UPDATE billing_outbox_breaker SET error_text = NULL, version = version + 1 WHERE error_text IN (
        SELECT a.error_text FROM billing_outbox_attempt a WHERE a.aggregate_id = NEW.aggregate_id AND a.aggregate_sequence = NEW.aggregate_sequence
        UNION ALL SELECT l.error_text FROM billing_outbox_destination d CROSS JOIN billing_outbox_lane l
            WHERE l.destination = d.destination AND l.aggregate_id = NEW.aggregate_id AND l.head_sequence = NEW.aggregate_sequence);
    UPDATE billing_outbox_lane SET error_text = NULL WHERE destination IN (SELECT d.destination FROM billing_outbox_destination d) AND aggregate_id = NEW.aggregate_id
        AND (head_sequence = NEW.aggregate_sequence OR error_text IN (SELECT a.error_text FROM billing_outbox_attempt a
            WHERE a.aggregate_id = NEW.aggregate_id AND a.aggregate_sequence = NEW.aggregate_sequence));
    UPDATE billing_outbox_attempt SET error_text = NULL WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence;
    -- The holder of an expired lease may still wake up, and must settle nothing.
    UPDATE billing_outbox_lane SET state = 'R', attempts = attempts + 1, lease_owner = NULL, due_us = NEW.at_us
    WHERE destination IN (SELECT d.destination FROM billing_outbox_destination d) AND aggregate_id = NEW.aggregate_id AND state = 'L'
        AND head_sequence <= NEW.aggregate_sequence AND (NEW.destinations >> destination) & 1 = 1;
    UPDATE billing_outbox_receipt SET note = NULL WHERE message_id = NEW.message_id AND source <> 'correction';
    UPDATE billing_outbox_operation SET reconciliation = '[removed]'
    WHERE aggregate_id = NEW.aggregate_id AND aggregate_sequence = NEW.aggregate_sequence AND action = 'trilha.outbox-message.discarded';
    INSERT INTO billing_outbox_operation (at_us, action, aggregate_id, aggregate_sequence, message_id, user_name, reason)
    VALUES (NEW.at_us, 'trilha.outbox-message.corrected', NEW.aggregate_id, NEW.aggregate_sequence, NEW.message_id, NEW.user_name, NEW.reason);
END;

CREATE TABLE billing_outbox_subject_erasure (
    subject_id TEXT    NOT NULL PRIMARY KEY,
    erased_us  INTEGER NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_subject_search (
    id         TEXT    NOT NULL PRIMARY KEY,
    at_us      INTEGER NOT NULL,
    subject_id TEXT,   -- NULL: every erased subject
    user_name  TEXT    NOT NULL,
    reason     TEXT    NOT NULL,
    CONSTRAINT outbox_subject_search_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT, WITHOUT ROWID;

CREATE TRIGGER billing_outbox_subject_search_no_delete BEFORE DELETE ON billing_outbox_subject_search
BEGIN SELECT RAISE(ABORT, 'outbox_subject_search is insert-only: DELETE refused'); END;

CREATE TRIGGER billing_outbox_subject_search_no_update BEFORE UPDATE ON billing_outbox_subject_search
BEGIN SELECT RAISE(ABORT, 'outbox_subject_search is insert-only: UPDATE refused'); END;

CREATE TABLE billing_outbox_tenant_breaker (
    destination        INTEGER NOT NULL,
    tenant_id          TEXT    NOT NULL,
    changed_us         INTEGER NOT NULL, -- rises with every change, so it is also the row's version
    state              TEXT    NOT NULL,
    failing_since_us   INTEGER,          -- the first failure since a message of the tenant was accepted
    failures           INTEGER NOT NULL, -- since then
    lanes              INTEGER NOT NULL, -- that have failed since then
    opened_us          INTEGER,
    probe_us           INTEGER,          -- when the next probe is due
    retry_us           INTEGER,          -- the receiver asked for no request before it
    throttled_until_us INTEGER,          -- until then its sends are paid from the workers' budgets
    slow_until_us      INTEGER,          -- set by a slow failure, and cleared by the first result after it
    served_us          INTEGER NOT NULL, -- its last turn among the throttled tenants
    error_code         TEXT,
    CONSTRAINT outbox_tenant_breaker_pkey PRIMARY KEY (destination, tenant_id),
    CONSTRAINT outbox_tenant_breaker_state_known CHECK (state IN ('passing', 'failing', 'open', 'held'))
) STRICT, WITHOUT ROWID;

CREATE INDEX billing_outbox_tenant_breaker_throttled ON billing_outbox_tenant_breaker (destination, throttled_until_us);

CREATE INDEX billing_outbox_tenant_breaker_turn ON billing_outbox_tenant_breaker (destination, state = 'passing', served_us);

CREATE VIEW billing_outbox_tenant_hold AS
SELECT p.destination, p.tenant_id, 'TENANT_PAUSED' AS code FROM billing_outbox_tenant_pause p
UNION ALL
SELECT t.destination, t.tenant_id, CASE WHEN t.error_code = 'WEBHOOK_GONE' THEN 'ENDPOINT_GONE' ELSE 'BREAKER_OPEN' END FROM billing_outbox_tenant_breaker t
WHERE t.state IN ('open', 'held') AND NOT EXISTS (SELECT 1 FROM billing_outbox_tenant_pause p WHERE p.destination = t.destination AND p.tenant_id = t.tenant_id);

CREATE TABLE billing_outbox_tenant_pause (
    destination INTEGER NOT NULL,
    tenant_id   TEXT    NOT NULL,
    paused_us   INTEGER NOT NULL,
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL, everywhere INTEGER NOT NULL DEFAULT 0,
    CONSTRAINT outbox_tenant_pause_pkey PRIMARY KEY (destination, tenant_id)
) STRICT, WITHOUT ROWID;

CREATE TABLE billing_outbox_total (
    id           INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    sent         INTEGER NOT NULL,
    failed       INTEGER NOT NULL,
    dead_letters INTEGER NOT NULL,
    fenced       INTEGER NOT NULL
) STRICT;

CREATE TABLE billing_outbox_transition (
    destination_name TEXT NOT NULL,
    CONSTRAINT outbox_transition_pkey PRIMARY KEY (destination_name)
) STRICT, WITHOUT ROWID;

CREATE VIEW billing_outbox_transition_due AS
SELECT m.destination_name
FROM billing_outbox_move m
WHERE EXISTS (SELECT 1 FROM billing_outbox_declared d WHERE d.type_pattern = m.type_pattern AND d.move = m.move)
UNION
SELECT b.destination_name FROM billing_outbox_debt b
UNION
SELECT b.shared_name FROM billing_outbox_debt b
UNION
SELECT r.name FROM billing_outbox_retiring r
UNION
SELECT c.destination_name
FROM billing_outbox_handler_count c
GROUP BY c.type_pattern, c.destination_name
HAVING min(c.handlers) <> max(c.handlers);

CREATE TABLE billing_outbox_upkeep (
    id            INTEGER NOT NULL PRIMARY KEY,
    at_us         INTEGER NOT NULL,
    action        TEXT    NOT NULL,
    subject       TEXT    NOT NULL, -- the worker, destination or path, or what was purged
    older_than_us INTEGER,          -- of a purge
    row_count     INTEGER,
    user_name     TEXT    NOT NULL,
    reason        TEXT    NOT NULL,
    CONSTRAINT outbox_upkeep_action_known CHECK (action IN ('trilha.outbox-worker.drained', 'trilha.outbox-message.purged',
        'trilha.inbox-message.purged', 'trilha.outbox-path.held', 'trilha.outbox-path.taken', 'trilha.outbox-message.imported',
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed', 'trilha.outbox-delayed.cancelled',
        'trilha.outbox-receipt.purged', 'trilha.outbox-aggregate.purged', 'trilha.inbox-mark.purged')),
    CONSTRAINT outbox_upkeep_purge_counted CHECK (action NOT LIKE '%.purged' OR (older_than_us IS NOT NULL AND row_count IS NOT NULL)),
    CONSTRAINT outbox_upkeep_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;

CREATE INDEX billing_outbox_upkeep_purges ON billing_outbox_upkeep (action, older_than_us);

CREATE TRIGGER billing_outbox_upkeep_no_delete BEFORE DELETE ON billing_outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: DELETE refused');
END;

CREATE TRIGGER billing_outbox_upkeep_no_update BEFORE UPDATE ON billing_outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: UPDATE refused');
END;

CREATE TRIGGER billing_outbox_upkeep_restore_holds_purge BEFORE INSERT ON billing_outbox_upkeep
WHEN NEW.action LIKE '%.purged' AND EXISTS (SELECT 1 FROM billing_outbox_restore_open) BEGIN
    SELECT RAISE(ABORT, 'RESTORE_IN_PROGRESS: nothing is purged during a restore: run `trilha restore finish` first');
END;

CREATE TABLE billing_outbox_worker (
    worker       TEXT    NOT NULL PRIMARY KEY,
    destinations TEXT    NOT NULL,
    threads      INTEGER NOT NULL,
    started_us   INTEGER NOT NULL,
    seen_us      INTEGER NOT NULL,
    expected_us  INTEGER NOT NULL,
    drain_us     INTEGER, -- since when it is asked to finish what it holds and to take no more
    drain_user   TEXT,
    drain_reason TEXT,
    holds        TEXT NOT NULL DEFAULT '{}' -- JSON: of each destination why its lanes are left alone, '' when they are not
, tenant_quota INTEGER, quota_per_thread INTEGER, hung_calls TEXT, has_ledger INTEGER, build TEXT, limits TEXT) STRICT, WITHOUT ROWID;

CREATE TRIGGER billing_outbox_worker_ended AFTER DELETE ON billing_outbox_worker WHEN OLD.build <> '' BEGIN
    UPDATE billing_outbox_build
    SET ended_us = CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 + 999
    WHERE build = OLD.build AND NOT EXISTS (SELECT 1 FROM billing_outbox_worker w WHERE w.build = OLD.build);
END;

CREATE VIEW billing_producer_outbox AS
SELECT m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_id, m.message_type, d.name AS destination,
    CASE WHEN o.id IS NOT NULL THEN 'Discarded'
        WHEN l.aggregate_id IS NULL OR m.aggregate_sequence < l.head_sequence THEN 'Dispatched'
        WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
        WHEN l.state = 'X' THEN 'DeadLettered'
        WHEN l.state = 'L' AND l.due_us > CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 THEN 'Dispatching'
        WHEN l.attempts > 0 THEN 'Failed'
        ELSE 'Pending' END AS status,
    CASE WHEN m.aggregate_sequence = l.head_sequence THEN l.attempts END AS attempts,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'R' THEN l.due_us END AS next_attempt_us,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'L' THEN l.due_us END AS lease_until_us,
    m.created_us
FROM billing_outbox_message m
JOIN billing_outbox_destination d
LEFT JOIN billing_outbox_operation o ON o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
    AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'
LEFT JOIN billing_outbox_lane l ON l.destination = d.destination AND l.aggregate_id = m.aggregate_id
WHERE (m.destinations >> d.destination) & 1 = 1 OR o.id IS NOT NULL;
