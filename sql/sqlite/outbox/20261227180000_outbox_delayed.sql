-- Delayed messages. One waits in a table of its own, without a sequence or a lane, so no claim reads it and it blocks nothing. When it is due, a worker
-- promotes it: one transaction deletes it here and appends it to its aggregate.

-- A producer cancels a message by deleting its row.
CREATE TABLE {{p}}outbox_delayed (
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
) STRICT;
-- Not unique, because a replacement is inserted before its predecessor is deleted. The triggers keep ids and keys unique.
CREATE INDEX {{p}}outbox_delayed_message ON {{p}}outbox_delayed (message_id);
CREATE INDEX {{p}}outbox_delayed_key ON {{p}}outbox_delayed (tenant_id, delay_key) WHERE delay_key IS NOT NULL;
CREATE INDEX {{p}}outbox_delayed_due ON {{p}}outbox_delayed (due_us);

-- When the producer wrote a message that was delayed; else NULL. Erasures and deprecations are compared with it. created_us is when the message entered its lane.
ALTER TABLE {{p}}outbox_message ADD COLUMN written_us INTEGER;

CREATE TRIGGER {{p}}outbox_enqueue_checks_delayed INSTEAD OF INSERT ON {{p}}outbox_enqueue BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_ID_TAKEN: a message with this message_id is in the outbox already') FROM {{p}}outbox_delayed WHERE message_id = lower(NEW.message_id);
END;

-- As outbox_enqueue, with either due_at or delay_ms. The message replaces the tenant's waiting one with the same delay_key.
CREATE VIEW {{p}}outbox_enqueue_delayed (tenant_id, aggregate_type, aggregate_key, message_type, version, payload, origin, correlation_id, message_id,
    company_id, causation_id, traceparent, occurred_at, due_at, delay_ms, delay_key) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}outbox_enqueue_delayed_insert INSTEAD OF INSERT ON {{p}}outbox_enqueue_delayed BEGIN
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
        SELECT 1 FROM {{p}}outbox_path h WHERE h.importing = 0 AND (h.type_pattern = NEW.message_type OR (substr(h.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1))));
    SELECT RAISE(ABORT, 'NO_ROUTE: no route takes this message_type: add one with trilha outbox route') WHERE NOT EXISTS (
        SELECT 1 FROM {{p}}outbox_route r WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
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
    WHERE EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.message_id = lower(NEW.message_id)) OR EXISTS (SELECT 1 FROM {{p}}outbox_delayed d
        WHERE d.message_id = lower(NEW.message_id) AND (d.tenant_id = NEW.tenant_id AND d.delay_key = NEW.delay_key) IS NOT 1);

    -- SQLite's clock drops the fraction of a millisecond, so a delay counts from the next one.
    INSERT INTO {{p}}outbox_delayed (message_id, due_us, written_us, destinations, replacements, tenant_id, delay_key, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload)
    SELECT coalesce(lower(NEW.message_id), (SELECT substr(v.t, 1, 8) || '-' || substr(v.t, 9, 4) || '-7' || substr(v.r, 1, 3) || '-'
            || substr('89ab', 1 + (random() & 3), 1) || substr(v.r, 4, 3) || '-' || substr(v.r, 7, 12)
            FROM (SELECT printf('%012x', CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 / 1000) AS t, lower(hex(randomblob(9))) AS r) v)),
        t.due_us, t.now_us, (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM {{p}}outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x),
        coalesce((SELECT d.replacements + 1 FROM {{p}}outbox_delayed d WHERE d.tenant_id = NEW.tenant_id AND d.delay_key = NEW.delay_key), 0),
        NEW.tenant_id, NEW.delay_key, NEW.company_id, NEW.aggregate_type, NEW.aggregate_key, NEW.message_type, NEW.version, NEW.origin,
        lower(NEW.correlation_id), lower(NEW.causation_id), NEW.traceparent,
        coalesce(CAST(round((julianday(NEW.occurred_at) - 2440587.5) * 86400000) AS INTEGER) * 1000, max(t.due_us, t.now_us)), NEW.payload
    FROM (SELECT c.now_us, coalesce(CAST(round((julianday(NEW.due_at) - 2440587.5) * 86400000) AS INTEGER) * 1000,
            c.now_us + (CAST(NEW.delay_ms AS INTEGER) + (NEW.delay_ms > 0)) * 1000) AS due_us
        FROM (SELECT CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 AS now_us) c) t;
    DELETE FROM {{p}}outbox_delayed WHERE tenant_id = NEW.tenant_id AND delay_key = NEW.delay_key AND id < (SELECT max(d.id) FROM {{p}}outbox_delayed d);
END;

-- Inserting a row's id promotes that message: it is appended to its aggregate as outbox_enqueue would.
CREATE VIEW {{p}}outbox_delayed_promote (id, message_id, tenant_id, aggregate_type, aggregate_key, message_type) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;
CREATE TRIGGER {{p}}outbox_delayed_promote_insert INSTEAD OF INSERT ON {{p}}outbox_delayed_promote BEGIN
    INSERT INTO {{p}}outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_us)
    VALUES (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key, 0, 0) ON CONFLICT DO NOTHING;
    UPDATE {{p}}outbox_aggregate SET last_sequence = max(last_sequence + 1, (SELECT s.minimum_sequence FROM {{p}}outbox_state s WHERE s.id = 1)),
        last_created_us = max(last_created_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000)
    WHERE tenant_id = NEW.tenant_id AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_us, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload, written_us)
    SELECT a.aggregate_id, a.last_sequence, coalesce(CASE WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.type_pattern = NEW.message_type
            OR (substr(h.type_pattern, -1) = '*' AND substr(NEW.message_type, 1, length(h.type_pattern) - 1) = substr(h.type_pattern, 1, length(h.type_pattern) - 1)))
        THEN (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM {{p}}outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x) END, d.destinations),
        a.last_created_us, d.message_id, d.tenant_id, d.company_id, d.aggregate_type, d.aggregate_key, d.message_type, d.version, d.origin, d.correlation_id,
        d.causation_id, d.traceparent, d.occurred_us, iif(d.revision = 1, d.payload, '{"trilha_apagado":{}}'), d.written_us
    FROM {{p}}outbox_delayed d CROSS JOIN {{p}}outbox_aggregate a
    WHERE d.id = NEW.id AND a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    -- An erased one is left as outbox_subject_erase leaves a message.
    INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, at_us, user_name, reason, diff, payload)
    SELECT m.message_id, m.aggregate_id, m.aggregate_sequence, 2, m.created_us, 'trilha', 'erased while it was delayed', '[{"op":"replace","path":""}]', d.payload
    FROM {{p}}outbox_delayed d CROSS JOIN {{p}}outbox_message m WHERE d.id = NEW.id AND d.revision > 1 AND m.message_id = NEW.message_id;
    INSERT INTO {{p}}outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
    SELECT d.destination, m.aggregate_id, m.tenant_id, m.created_us, m.aggregate_sequence
    FROM {{p}}outbox_message m CROSS JOIN {{p}}outbox_destination d WHERE m.message_id = NEW.message_id AND (m.destinations >> d.destination) & 1 = 1
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = m.aggregate_id);
    DELETE FROM {{p}}outbox_delayed WHERE id = NEW.id;
END;

-- outbox_upkeep records an operator's cancellations. SQLite cannot change a CHECK, and a RENAME would parse the application's views too, so the rows are copied twice.
CREATE TABLE {{p}}outbox_upkeep_copy AS SELECT * FROM {{p}}outbox_upkeep;
DROP TABLE {{p}}outbox_upkeep;
CREATE TABLE {{p}}outbox_upkeep (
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
        'trilha.outbox-destination.paused', 'trilha.outbox-destination.resumed', 'trilha.outbox-destination.probed', 'trilha.outbox-delayed.cancelled')),
    CONSTRAINT outbox_upkeep_purge_counted CHECK (action NOT LIKE '%.purged' OR (older_than_us IS NOT NULL AND row_count IS NOT NULL)),
    CONSTRAINT outbox_upkeep_reason_given CHECK (reason <> '' AND user_name <> '')
) STRICT;
CREATE TRIGGER {{p}}outbox_upkeep_no_update BEFORE UPDATE ON {{p}}outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: UPDATE refused');
END;
CREATE TRIGGER {{p}}outbox_upkeep_no_delete BEFORE DELETE ON {{p}}outbox_upkeep BEGIN
    SELECT RAISE(ABORT, 'outbox_upkeep is insert-only: DELETE refused');
END;
INSERT INTO {{p}}outbox_upkeep SELECT * FROM {{p}}outbox_upkeep_copy;
DROP TABLE {{p}}outbox_upkeep_copy;
CREATE TRIGGER {{p}}outbox_upkeep_restore_holds_purge BEFORE INSERT ON {{p}}outbox_upkeep
WHEN NEW.action LIKE '%.purged' AND EXISTS (SELECT 1 FROM {{p}}outbox_restore_open) BEGIN
    SELECT RAISE(ABORT, 'RESTORE_IN_PROGRESS: nothing is purged during a restore: run `trilha restore finish` first');
END;
