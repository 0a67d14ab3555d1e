-- How far each outbox has got with each of its aggregates. Several outboxes may share an origin and an aggregate, and each counts from 1.
CREATE TABLE core_outbox_progress (
    outbox_id          INTEGER NOT NULL,
    aggregate_key      TEXT    NOT NULL,
    aggregate_type     TEXT    NOT NULL,
    tenant_id          TEXT    NOT NULL,
    aggregate_sequence INTEGER NOT NULL, -- the highest that the log has stored
    CONSTRAINT core_outbox_progress_pkey PRIMARY KEY (outbox_id, aggregate_key, aggregate_type, tenant_id)
) STRICT, WITHOUT ROWID;
