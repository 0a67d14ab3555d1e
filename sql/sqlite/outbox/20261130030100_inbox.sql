-- A consumer's inbox, in the consumer's own database (specification 001, rule 5; rulings R21, R31, R34). SQLite has no functions of its own to call: the rules
-- are in the library (trilha_inbox_accept_sqlite) and, for plain SQL, in the views below. Change both: tests/outbox/test_inbox_doors.c compares them.
CREATE TABLE {{p}}inbox_message (
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    message_id     TEXT    NOT NULL,
    payload_sha256 TEXT    NOT NULL,
    accepted_us    INTEGER NOT NULL,
    result         TEXT,
    CONSTRAINT inbox_message_pkey PRIMARY KEY (tenant_id, consumer, message_id),
    CONSTRAINT inbox_message_sha256_form CHECK (length(payload_sha256) = 64 AND payload_sha256 NOT GLOB '*[^0-9a-f]*'),
    CONSTRAINT inbox_message_names CHECK (length(tenant_id) BETWEEN 1 AND 255 AND length(consumer) BETWEEN 1 AND 255)
) STRICT, WITHOUT ROWID;
CREATE INDEX {{p}}inbox_message_accepted_idx ON {{p}}inbox_message (accepted_us);

-- Messages that came again after they were accepted, insert-only. It commits or not with the transaction that asked: whoever meets a conflict commits, so
-- that operators see it.
CREATE TABLE {{p}}inbox_repeat (
    id             INTEGER NOT NULL PRIMARY KEY,
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    message_id     TEXT    NOT NULL,
    outcome        TEXT    NOT NULL,
    payload_sha256 TEXT    NOT NULL, -- as it came; what was accepted is in inbox_message
    at_us          INTEGER NOT NULL,
    CONSTRAINT inbox_repeat_outcome_known CHECK (outcome IN ('duplicate', 'conflict'))
) STRICT;
CREATE INDEX {{p}}inbox_repeat_message_idx ON {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome);
CREATE INDEX {{p}}inbox_repeat_conflict_idx ON {{p}}inbox_repeat (id) WHERE outcome = 'conflict';
CREATE INDEX {{p}}inbox_repeat_at_idx ON {{p}}inbox_repeat (at_us);

-- For consumers that need order: the last sequence of each aggregate that was accepted. It never goes back.
CREATE TABLE {{p}}inbox_order (
    tenant_id      TEXT    NOT NULL,
    consumer       TEXT    NOT NULL,
    aggregate_type TEXT    NOT NULL,
    aggregate_key  TEXT    NOT NULL,
    last_sequence  INTEGER NOT NULL,
    CONSTRAINT inbox_order_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key)
) STRICT, WITHOUT ROWID;

-- --- the door for any language ---------------------------------------------------------------------------------------------
-- In the transaction of the effect, one message at a time: INSERT INTO inbox_accept or inbox_accept_ordered, then DELETE FROM inbox_answer RETURNING outcome,
-- result. Every refusal is RAISE(ABORT): the statement has no effect, the transaction goes on. Nothing here depends on a constraint or a conflict clause, since
-- INSERT OR REPLACE or OR IGNORE on a view would take its place. NUL is looked for because length() and GLOB end at it.

-- A trigger returns nothing, so the last answer waits here, in one row at most; who asked is the only writer until its transaction ends. It is taken rather than
-- read, so that a later INSERT that fails finds no 'new' of another message, and no result outlives a purge.
CREATE TABLE {{p}}inbox_answer (
    outcome TEXT NOT NULL,
    result  TEXT
) STRICT;

-- What both doors do; no door itself. Without aggregate_type order does not matter.
CREATE VIEW {{p}}inbox_judge (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence, previous_sequence) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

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
            WHEN NEW.aggregate_sequence <= o.last_sequence THEN 'duplicate' -- its row was purged; the last sequence never goes back
            WHEN NEW.previous_sequence > coalesce(o.last_sequence, 0) THEN 'held'
            ELSE 'new' END,
        CASE WHEN m.payload_sha256 = NEW.payload_sha256 THEN m.result END
    FROM (SELECT 1)
    LEFT JOIN {{p}}inbox_message m ON m.tenant_id = NEW.tenant_id AND m.consumer = NEW.consumer AND m.message_id = lower(NEW.message_id)
    LEFT JOIN {{p}}inbox_order o ON o.tenant_id = NEW.tenant_id AND o.consumer = NEW.consumer AND o.aggregate_type = NEW.aggregate_type
        AND o.aggregate_key = NEW.aggregate_key;

    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_us)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), NEW.payload_sha256, CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    FROM {{p}}inbox_answer a WHERE a.outcome = 'new';
    INSERT INTO {{p}}inbox_repeat (tenant_id, consumer, message_id, outcome, payload_sha256, at_us)
    SELECT NEW.tenant_id, NEW.consumer, lower(NEW.message_id), a.outcome, NEW.payload_sha256,
        CAST(round((julianday('now') - 2440587.5) * 86400000) AS INTEGER) * 1000
    FROM {{p}}inbox_answer a WHERE a.outcome IN ('duplicate', 'conflict');
END;

-- 'new': do the effect, give its result to inbox_finish, commit. 'duplicate': it was done, here is what it gave. 'conflict': this key came before with other
-- content; nothing may be done.
CREATE VIEW {{p}}inbox_accept (tenant_id, consumer, message_id, payload_sha256) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}inbox_accept_insert INSTEAD OF INSERT ON {{p}}inbox_accept BEGIN
    INSERT INTO {{p}}inbox_judge (tenant_id, consumer, message_id, payload_sha256) VALUES (NEW.tenant_id, NEW.consumer, NEW.message_id, NEW.payload_sha256);
END;

-- 'held' besides: the message previous_sequence has not been accepted yet; nothing was kept, and the message has to come again.
CREATE VIEW {{p}}inbox_accept_ordered (tenant_id, consumer, message_id, payload_sha256, aggregate_type, aggregate_key, aggregate_sequence, previous_sequence) AS
SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}inbox_accept_ordered_insert INSTEAD OF INSERT ON {{p}}inbox_accept_ordered BEGIN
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

    INSERT INTO {{p}}inbox_judge VALUES (NEW.tenant_id, NEW.consumer, NEW.message_id, NEW.payload_sha256, NEW.aggregate_type, NEW.aggregate_key,
        NEW.aggregate_sequence, NEW.previous_sequence);
    DELETE FROM {{p}}inbox_order WHERE tenant_id = NEW.tenant_id AND consumer = NEW.consumer AND aggregate_type = NEW.aggregate_type
        AND aggregate_key = NEW.aggregate_key AND (SELECT a.outcome FROM {{p}}inbox_answer a) = 'new';
    INSERT INTO {{p}}inbox_order (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    SELECT NEW.tenant_id, NEW.consumer, NEW.aggregate_type, NEW.aggregate_key, NEW.aggregate_sequence FROM {{p}}inbox_answer a WHERE a.outcome = 'new';
END;

-- Keeps what the effect gave, for those who come with the same message again. In the same transaction.
CREATE VIEW {{p}}inbox_finish (tenant_id, consumer, message_id, result) AS SELECT NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}inbox_finish_insert INSTEAD OF INSERT ON {{p}}inbox_finish BEGIN
    SELECT RAISE(ABORT, 'NOT_ACCEPTED: the inbox has not accepted this message, or keeps its result already: accept it first, and finish it once')
    WHERE NOT EXISTS (SELECT 1 FROM {{p}}inbox_message m WHERE m.tenant_id = NEW.tenant_id AND m.consumer = NEW.consumer
        AND m.message_id = lower(NEW.message_id) AND m.result IS NULL);
    UPDATE {{p}}inbox_message SET result = NEW.result WHERE tenant_id = NEW.tenant_id AND consumer = NEW.consumer AND message_id = lower(NEW.message_id);
END;
