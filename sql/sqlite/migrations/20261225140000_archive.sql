-- The archive: a prefix of the log whose events are in Parquet files. Nothing changes for a log until it is first archived (statement `prepare` of
-- queries/archive.sql).

-- One row for each file. planned: the range is reserved. verified: the file was read back, and readers use it. archived: the rows have left
-- core_event_log. restoring: they are being put back.
CREATE TABLE core_archive_part (
    first_sequence   INTEGER NOT NULL,
    last_sequence    INTEGER PRIMARY KEY,
    month            TEXT    NOT NULL, -- of criado_em, in UTC: 2026-06
    state            TEXT    NOT NULL DEFAULT 'planned'
        CONSTRAINT core_archive_part_state_known CHECK (state IN ('planned', 'verified', 'archived', 'restoring')),
    events           INTEGER,
    min_timestamp_us INTEGER,
    max_timestamp_us INTEGER,
    location         TEXT,             -- a folder, or s3://BUCKET/PREFIX
    file             TEXT,
    bytes            INTEGER,
    sha256           TEXT,
    footer_bytes     INTEGER,
    footer_sha256    TEXT,             -- the footer has a SHA-256 of each row group, so a partial read can be verified
    verified_at_us   INTEGER
) STRICT;

-- What stays of an event that has left core_event_log: enough to keep its id unique, to check cursors, and to find it. Events leave from the oldest on
-- and return from the newest on, so every number here is below every number of core_event_log.
CREATE TABLE core_archived_event (
    sequence_number INTEGER PRIMARY KEY,
    criado_em       TEXT NOT NULL,
    aggregate       TEXT, -- [origem, tenant_id, aggregate_type, aggregate_key, aggregate_sequence] of an event that has an aggregate sequence
    event_id        TEXT NOT NULL,
    correlacao_id   TEXT,
    tipo            TEXT NOT NULL
) STRICT;
CREATE UNIQUE INDEX core_archived_event_event_id_key ON core_archived_event (event_id);
CREATE INDEX core_archived_event_tipo_idx ON core_archived_event (tipo);
CREATE INDEX core_archived_event_correlacao_id_idx ON core_archived_event (correlacao_id) WHERE correlacao_id IS NOT NULL;
CREATE INDEX core_archived_event_aggregate_idx ON core_archived_event (aggregate) WHERE aggregate IS NOT NULL;

-- Every event once, wherever it is. SQLite uses the indexes for an ORDER BY over this view only when it orders by a selected column.
CREATE VIEW core_event_position AS
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core_event_log
UNION ALL
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core_archived_event;
