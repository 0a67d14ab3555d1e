-- One key for each data subject, wrapped by a root key of the keyring. Erasure clears `wrapped` and keeps the row, so that
-- an erased key can be told from a lost one. The subject whose id is all zeros holds the key that computes subject ids.
CREATE TABLE core.subject_key (
    subject_id TEXT COLLATE "C" NOT NULL, -- keyed hash of tenant and subject
    key_id     TEXT COLLATE "C" NOT NULL, -- random: a subject who returns after an erasure gets another key
    kid        TEXT,                      -- the root key that wraps it
    wrapped    TEXT,
    created_at TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    erased_at  TIMESTAMPTZ,
    CONSTRAINT subject_key_pkey PRIMARY KEY (subject_id, key_id),
    CONSTRAINT subject_key_live_or_erased CHECK ((wrapped IS NULL) = (erased_at IS NOT NULL) AND (wrapped IS NULL) = (kid IS NULL))
);
CREATE UNIQUE INDEX subject_key_live_idx ON core.subject_key (subject_id) WHERE erased_at IS NULL;

-- 'epoch' changes with every erasure, which makes running processes drop their cached keys.
-- 'key_store' names the key store of this log, so that a process that is configured with another one is refused.
CREATE TABLE core.subject_key_state (
    name  TEXT NOT NULL,
    value TEXT NOT NULL,
    CONSTRAINT subject_key_state_pkey PRIMARY KEY (name)
);

-- The colonies that may open the sealed fields of a type.
CREATE TABLE core.sealed_grant (
    colonia    TEXT        NOT NULL,
    tipo       TEXT        NOT NULL,
    granted_by TEXT        NOT NULL,
    reason     TEXT        NOT NULL,
    granted_at TIMESTAMPTZ NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT sealed_grant_pkey PRIMARY KEY (colonia, tipo)
);
