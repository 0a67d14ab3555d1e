-- Settings of the outbox as a whole, in one row.
CREATE TABLE {{p}}outbox_state (
    id               INTEGER NOT NULL PRIMARY KEY CHECK (id = 1),
    dispatch_held    INTEGER NOT NULL DEFAULT 0, -- while 1, claims return nothing
    minimum_sequence INTEGER NOT NULL DEFAULT 1  -- no message gets a lower aggregate_sequence
) STRICT;
INSERT INTO {{p}}outbox_state (id) VALUES (1);

CREATE TRIGGER {{p}}outbox_state_minimum_rises BEFORE UPDATE ON {{p}}outbox_state WHEN NEW.minimum_sequence < OLD.minimum_sequence BEGIN
    SELECT RAISE(ABORT, 'outbox_state.minimum_sequence can only be raised');
END;

-- Stops workers of version 0.1.0, which do not read dispatch_held. Only a claim sets lease_token.
CREATE TRIGGER {{p}}outbox_lane_dispatch_held BEFORE UPDATE OF lease_token ON {{p}}outbox_lane
WHEN NEW.state = 'L' AND (SELECT s.dispatch_held FROM {{p}}outbox_state s WHERE s.id = 1) BEGIN
    SELECT RAISE(ABORT, 'DISPATCH_HELD: dispatch is held for a restore; start this worker again after `trilha restore finish`');
END;

-- The enqueue trigger, honouring minimum_sequence.
DROP TRIGGER {{p}}outbox_enqueue_insert;
CREATE TRIGGER {{p}}outbox_enqueue_insert INSTEAD OF INSERT ON {{p}}outbox_enqueue BEGIN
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
    SELECT RAISE(ABORT, 'MESSAGE_ID_TAKEN: a message with this message_id is in the outbox already')
    WHERE EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.message_id = lower(NEW.message_id));

    INSERT INTO {{p}}outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_us)
    SELECT NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key, 0, 0 WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_aggregate a WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key);
    UPDATE {{p}}outbox_aggregate SET last_sequence = max(last_sequence + 1, (SELECT s.minimum_sequence FROM {{p}}outbox_state s WHERE s.id = 1)),
        last_created_us = max(last_created_us, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000)
    WHERE tenant_id = NEW.tenant_id AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_us, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_us, payload)
    SELECT a.aggregate_id, a.last_sequence, (SELECT sum(1 << x.destination) FROM (SELECT DISTINCT r.destination FROM {{p}}outbox_route r
            WHERE r.type_pattern = NEW.message_type OR (substr(r.type_pattern, -1) = '*'
            AND substr(NEW.message_type, 1, length(r.type_pattern) - 1) = substr(r.type_pattern, 1, length(r.type_pattern) - 1))) x),
        a.last_created_us,
        coalesce(lower(NEW.message_id), (SELECT substr(v.t, 1, 8) || '-' || substr(v.t, 9, 4) || '-7' || substr(v.r, 1, 3) || '-'
            || substr('89ab', 1 + (random() & 3), 1) || substr(v.r, 4, 3) || '-' || substr(v.r, 7, 12)
            FROM (SELECT printf('%012x', CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000 / 1000) AS t, lower(hex(randomblob(9))) AS r) v)),
        NEW.tenant_id, NEW.company_id, NEW.aggregate_type, NEW.aggregate_key, NEW.message_type, NEW.version, NEW.origin,
        lower(NEW.correlation_id), lower(NEW.causation_id), NEW.traceparent,
        coalesce(CAST(round((julianday(NEW.occurred_at) - 2440587.5) * 86400000) AS INTEGER) * 1000, a.last_created_us), NEW.payload
    FROM {{p}}outbox_aggregate a WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    INSERT INTO {{p}}outbox_lane (destination, aggregate_id, tenant_id, due_us, head_sequence)
    SELECT d.destination, a.aggregate_id, a.tenant_id, a.last_created_us, a.last_sequence
    FROM {{p}}outbox_aggregate a JOIN {{p}}outbox_message m ON m.aggregate_id = a.aggregate_id AND m.aggregate_sequence = a.last_sequence
    JOIN {{p}}outbox_destination d ON (m.destinations >> d.destination) & 1 = 1
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_lane l WHERE l.destination = d.destination AND l.aggregate_id = a.aggregate_id);
END;
