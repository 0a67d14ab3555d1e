-- An erasure that also emptied the outbox messages which mention the subject. A restored outbox is searched by these rows.
CREATE TABLE core_erased_mention (
    subject_id TEXT    NOT NULL,
    digest     TEXT    NOT NULL, -- keyed hash of the tenant and the subject's value in lower case
    value_size INTEGER NOT NULL, -- in bytes; only texts of this size are hashed
    key_id     TEXT    NOT NULL, -- the key that the erasure's ledger line names
    erased_ms  INTEGER NOT NULL,
    CONSTRAINT core_erased_mention_pkey PRIMARY KEY (digest, subject_id)
) STRICT, WITHOUT ROWID;
