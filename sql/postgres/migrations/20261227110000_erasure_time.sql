-- The erasure ledger of installations without a lasting disk. It has rows only in a database that serves as nothing else.
CREATE TABLE core.erasure_ledger (
    line_number BIGINT NOT NULL,
    line        TEXT   NOT NULL, -- as in a ledger file
    CONSTRAINT erasure_ledger_pkey PRIMARY KEY (line_number)
);

-- A restore can bring back an erased key, and a publisher may use it before the erasure is applied again. Such values are newer than the
-- erasure, so they are encrypted again under the subject's next key. Until that is done, a row with an empty event_id holds the old key.
-- A row whose event_id begins with 'log ' records that one of the logs which share the key store is done.
CREATE TABLE core.resealed_value (
    subject_id TEXT COLLATE "C" NOT NULL,
    key_id     TEXT COLLATE "C" NOT NULL, -- the erased key, which the event names
    event_id   TEXT COLLATE "C" NOT NULL,
    under_key  TEXT             NOT NULL, -- the key id of the next key; for the old key itself, its root key
    ciphertext TEXT             NOT NULL,
    CONSTRAINT resealed_value_pkey PRIMARY KEY (subject_id, key_id, event_id)
);
-- ANALYZE must not copy a key into pg_statistic.
ALTER TABLE core.resealed_value ALTER COLUMN ciphertext SET STATISTICS 0;
