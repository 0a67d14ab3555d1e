-- What the migrations make, for review; a test compares it with a freshly migrated database.

CREATE VIEW core_archive_awaited AS
SELECT (SELECT min(a.sequence_number) FROM core_archived_event a WHERE a.tipo = c.tipo AND a.sequence_number > c.last_sequence) AS sequence_number, c.colonia
FROM core_cursor_anchor c WHERE NOT EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (c.colonia, '', c.tipo));

CREATE TABLE core_archive_claim (
    token         TEXT PRIMARY KEY,
    confirmed     INTEGER,          -- the largest plus one; NULL: the marker may not have been written
    location      TEXT    NOT NULL,
    last_sequence INTEGER NOT NULL, -- the end of the newest part, or of the part that was about to be written
    file          TEXT    NOT NULL, -- the database's path and inode number
    inode         INTEGER NOT NULL,
    restore_step  INTEGER NOT NULL  -- the last row of core_restore_step at that moment
) STRICT;

CREATE INDEX core_archive_claim_confirmed_idx ON core_archive_claim (confirmed);

CREATE TABLE core_archive_fingerprint (
    last_sequence INTEGER NOT NULL REFERENCES core_archive_part ON DELETE CASCADE,
    first_bucket  INTEGER NOT NULL,
    fingerprints  TEXT    NOT NULL,
    PRIMARY KEY (last_sequence, first_bucket)
) STRICT;

CREATE VIEW core_archive_horizon AS
SELECT coalesce((SELECT max(last_sequence) FROM core_archive_part INDEXED BY core_archive_part_expired_idx WHERE keys_swept_to IS NOT NULL), 0) AS last_sequence;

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
, summary TEXT, keys_swept_to INTEGER CONSTRAINT core_archive_part_restore_needs_keys CHECK (keys_swept_to IS NULL OR state = 'archived'), total_parts INTEGER, total_events INTEGER, total_bytes INTEGER, types TEXT) STRICT;

CREATE INDEX core_archive_part_expired_idx ON core_archive_part (last_sequence) WHERE keys_swept_to IS NOT NULL;

CREATE INDEX core_archive_part_unfinished_idx ON core_archive_part (last_sequence) WHERE state <> 'archived';

CREATE INDEX core_archive_part_unswept_idx ON core_archive_part (last_sequence) WHERE keys_swept_to < last_sequence;

CREATE TRIGGER core_archive_part_guard_boundary BEFORE UPDATE OF sha256 ON core_archive_part WHEN OLD.state = 'planned'
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;

CREATE TRIGGER core_archive_part_guard_plan BEFORE INSERT ON core_archive_part WHEN NEW.state = 'planned'
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;

CREATE TRIGGER core_archive_part_totals AFTER UPDATE OF events, bytes ON core_archive_part
BEGIN
    UPDATE core_archive_part SET (total_parts, total_events, total_bytes) = (
        SELECT coalesce(p.total_parts, 0) + 1, coalesce(p.total_events, 0) + NEW.events, coalesce(p.total_bytes, 0) + NEW.bytes
        FROM (SELECT max(last_sequence) AS number FROM core_archive_part WHERE last_sequence < NEW.last_sequence) previous
        LEFT JOIN core_archive_part p ON p.last_sequence = previous.number)
    WHERE last_sequence = NEW.last_sequence;
END;

CREATE TABLE core_archived_event (
    sequence_number INTEGER PRIMARY KEY,
    criado_em       TEXT NOT NULL,
    aggregate       TEXT, -- [origem, tenant_id, aggregate_type, aggregate_key, aggregate_sequence] of an event that has an aggregate sequence
    event_id        TEXT NOT NULL,
    correlacao_id   TEXT,
    tipo            TEXT NOT NULL
) STRICT;

CREATE INDEX core_archived_event_aggregate_idx ON core_archived_event (aggregate) WHERE aggregate IS NOT NULL;

CREATE INDEX core_archived_event_correlacao_id_idx ON core_archived_event (correlacao_id) WHERE correlacao_id IS NOT NULL;

CREATE UNIQUE INDEX core_archived_event_event_id_key ON core_archived_event (event_id);

CREATE INDEX core_archived_event_tipo_idx ON core_archived_event (tipo);

CREATE TRIGGER core_archived_event_guard_remove BEFORE INSERT ON core_archived_event
WHEN NEW.sequence_number = (SELECT min(sequence_number) FROM core_event_log
    WHERE sequence_number >= (SELECT first_sequence FROM core_archive_part WHERE last_sequence >= NEW.sequence_number ORDER BY last_sequence LIMIT 1))
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents archiving; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'remove';
END;

CREATE TRIGGER core_archived_event_guard_restore BEFORE DELETE ON core_archived_event
WHEN OLD.sequence_number = (SELECT max(sequence_number) FROM core_archived_event)
BEGIN
    SELECT RAISE(ABORT, 'an object that is attached to the log prevents restoring; see the view core_log_attachment')
    FROM core_log_attachment WHERE operation = 'restore';
END;

CREATE TABLE core_audit_log (
    id          INTEGER PRIMARY KEY AUTOINCREMENT,
    entity      TEXT NOT NULL,
    entity_id   TEXT NOT NULL,
    change_type TEXT NOT NULL
        CONSTRAINT core_audit_log_change_type_known CHECK (change_type IN ('Created', 'Updated', 'Deleted', 'Accessed')),
    action      TEXT
        CONSTRAINT core_audit_log_action_length CHECK (length(action) <= 80),
    user_name   TEXT NOT NULL,
    metadata    TEXT NOT NULL DEFAULT '{}'
        CONSTRAINT core_audit_log_metadata_object CHECK (trim(metadata, char(9, 10, 13, 32)) GLOB '{*}'),
    created_at  TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_audit_log_created_at_form
        CHECK (created_at GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z')
) STRICT;

CREATE INDEX core_audit_log_action_idx     ON core_audit_log (action);

CREATE INDEX core_audit_log_created_at_idx ON core_audit_log (created_at);

CREATE INDEX core_audit_log_entity_idx     ON core_audit_log (entity, entity_id);

CREATE TRIGGER core_audit_log_refuse_delete BEFORE DELETE ON core_audit_log
BEGIN
    SELECT RAISE(ABORT, 'core_audit_log is append-only: DELETE is refused');
END;

CREATE TRIGGER core_audit_log_refuse_replace BEFORE INSERT ON core_audit_log
WHEN EXISTS (SELECT 1 FROM core_audit_log WHERE id = NEW.id)
BEGIN
    SELECT RAISE(ABORT, 'core_audit_log is append-only: a row with this id is already there');
END;

CREATE TRIGGER core_audit_log_refuse_update BEFORE UPDATE ON core_audit_log
BEGIN
    SELECT RAISE(ABORT, 'core_audit_log is append-only: UPDATE is refused');
END;

CREATE TABLE core_audit_tenant (
    tenant_id TEXT    NOT NULL,
    audit_id  INTEGER NOT NULL,
    PRIMARY KEY (tenant_id, audit_id)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER core_audit_tenant_refuse_delete BEFORE DELETE ON core_audit_tenant BEGIN
    SELECT RAISE(ABORT, 'core_audit_tenant is append-only: DELETE is refused');
END;

CREATE TRIGGER core_audit_tenant_refuse_update BEFORE UPDATE ON core_audit_tenant BEGIN
    SELECT RAISE(ABORT, 'core_audit_tenant is append-only: UPDATE is refused');
END;

CREATE VIEW core_audit_write (entity, entity_id, change_type, action, user_name, metadata) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER core_audit_write_insert INSTEAD OF INSERT ON core_audit_write BEGIN
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: an action must have the form {module}.{aggregate}.{past-verb}: at most 80 characters of a-z, 0-9 and hyphens, each segment starting with a letter')
    WHERE typeof(NEW.action) <> 'text' OR length(NEW.action) > 80 OR instr(NEW.action, char(0)) OR NEW.action NOT GLOB '[a-z]*.[a-z]*.[a-z]*'
        OR NEW.action GLOB '*.*.*.*' OR NEW.action GLOB '*[^a-z0-9.-]*';
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: the module trilha is reserved: begin the action with the name of your own module') WHERE NEW.action GLOB 'trilha.*';
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: the verb of an action must be in the past tense, as in shop.order.approved')
    WHERE NOT EXISTS (SELECT 1 FROM json_each('[["' || replace(replace(NEW.action, '-', '","'), '.', '"],["') || '"]]', '$[2]') w
        WHERE (w.value LIKE '%__ed' AND w.value NOT IN (
            'bed', 'bleed', 'breed', 'embed', 'exceed', 'feed', 'heed', 'need', 'proceed', 'reed', 'red', 'seed', 'shred', 'speed', 'succeed', 'weed'))
        OR w.value IN (
            'arisen', 'awoken', 'beaten', 'became', 'become', 'befallen', 'begun', 'bent', 'beset', 'bet', 'bid', 'bitten', 'bled', 'blown', 'born',
            'borne', 'bought', 'bound', 'bred', 'broadcast', 'broken', 'brought', 'built', 'burnt', 'burst', 'cast', 'caught', 'chosen', 'clung', 'come',
            'cost', 'crept', 'cut', 'dealt', 'done', 'drawn', 'driven', 'drunk', 'dug', 'dwelt', 'eaten', 'fallen', 'fed', 'felt', 'fled', 'flown', 'flung',
            'forbidden', 'foregone', 'foreseen', 'forgiven', 'forgotten', 'forsaken', 'fought', 'found', 'frozen', 'given', 'gone', 'got', 'gotten',
            'ground', 'grown', 'heard', 'held', 'hidden', 'hit', 'hung', 'hurt', 'inset', 'kept', 'kneelt', 'known', 'laid', 'lain', 'leant', 'learnt',
            'led', 'left', 'lent', 'let', 'lit', 'lost', 'made', 'meant', 'met', 'misled', 'misread', 'mistaken', 'mown', 'offset', 'outdone', 'output',
            'outrun', 'overcome', 'overdone', 'overdrawn', 'overheard', 'overlaid', 'overridden', 'overrun', 'overseen', 'overtaken', 'overthrown',
            'overwritten', 'paid', 'proven', 'put', 'quit', 'read', 'rebound', 'rebuilt', 'recast', 'redone', 'redrawn', 'regrown', 'remade', 'repaid',
            'reran', 'rerun', 'resent', 'reset', 'resold', 'retaken', 'rethought', 'retold', 'rewound', 'rewritten', 'ridden', 'risen', 'run', 'rung',
            'said', 'sawn', 'seen', 'sent', 'set', 'sewn', 'shaken', 'shed', 'shone', 'shot', 'shown', 'shrunk', 'shut', 'slain', 'slept', 'slid', 'slit',
            'slung', 'smelt', 'sold', 'sought', 'sown', 'sped', 'spelt', 'spent', 'spilt', 'split', 'spoilt', 'spoken', 'spread', 'sprung', 'spun',
            'stolen', 'stood', 'strewn', 'struck', 'strung', 'stuck', 'stung', 'sublet', 'sung', 'sunk', 'swept', 'swollen', 'sworn', 'swum', 'swung',
            'taken', 'taught', 'thought', 'thrown', 'thrust', 'told', 'torn', 'trodden', 'unbound', 'undergone', 'underpaid', 'understood', 'undertaken',
            'underwritten', 'undone', 'undrawn', 'unsent', 'unset', 'unwound', 'upheld', 'upset', 'wed', 'wept', 'withdrawn', 'withheld', 'withstood',
            'woken', 'won', 'worn', 'wound', 'woven', 'written', 'wrung'));
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: an audit entry requires an entity, an id and a change type (Created, Updated, Deleted, Accessed)')
    WHERE NOT coalesce(NEW.entity <> '' AND NEW.entity_id <> '' AND NEW.change_type IN ('Created', 'Updated', 'Deleted', 'Accessed'), 0);
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the texts of an audit entry must not contain U+0000')
    WHERE instr(NEW.entity, char(0)) OR instr(NEW.entity_id, char(0)) OR instr(NEW.user_name, char(0)) OR instr(NEW.metadata, char(0));
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the metadata of an audit entry must be a JSON object')
    WHERE NEW.metadata IS NOT NULL AND CASE WHEN json_valid(NEW.metadata) THEN json_type(NEW.metadata) <> 'object' ELSE 1 END;
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (NEW.entity, NEW.entity_id, NEW.change_type, NEW.action, coalesce(NEW.user_name, 'unknown'), coalesce(NEW.metadata, '{}'));
END;

CREATE TABLE core_colony_schema (
    colonia     TEXT PRIMARY KEY CONSTRAINT core_colony_schema_colonia_length CHECK (length(colonia) <= 100),
    schema_name TEXT NOT NULL UNIQUE CONSTRAINT core_colony_schema_name_form CHECK (schema_name NOT GLOB '*[^a-z0-9_]*')
) STRICT;

CREATE TABLE core_console_login (
    id      TEXT    NOT NULL PRIMARY KEY, -- derived from the browser's cookie, which is not stored
    value   TEXT    NOT NULL,             -- encrypted under a key derived from that cookie
    ends_us INTEGER NOT NULL
) STRICT;

CREATE TABLE core_consumer_lease (
    colonia TEXT NOT NULL,
    grupo   TEXT NOT NULL,
    holder  TEXT NOT NULL,
    token   INTEGER NOT NULL,
    boot_id TEXT NOT NULL,
    boot_us INTEGER NOT NULL, -- ends then; 0: given back
    types   TEXT NOT NULL CONSTRAINT core_consumer_lease_types_form CHECK (types GLOB '[[]*]'), working_token INTEGER, suspect_sequence INTEGER, suspect_attempt INTEGER, running_sequence INTEGER, running_since_us INTEGER, retry_token INTEGER, retry_tipo TEXT, retry_sequence INTEGER, retry_failures INTEGER, retry_since_us INTEGER, window_token INTEGER, window_events INTEGER, window_used INTEGER, concurrency INTEGER, in_flight INTEGER, oldest_sequence INTEGER, oldest_since_us INTEGER, limit_token INTEGER, limit_ms INTEGER, once_token INTEGER, retry_error TEXT, retry_cause TEXT, retry_error_class TEXT, retry_error_location TEXT, -- JSON array
    PRIMARY KEY (colonia, grupo)
) STRICT;

CREATE TRIGGER core_consumer_lease_insert_ends_retirement AFTER INSERT ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND NEW.holder <> 'trilha restore'
    AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND instr(NEW.types, '"' || r.tipo || '"'))
BEGIN
    DELETE FROM core_consumer_retirement WHERE colonia = NEW.colonia AND grupo = '' AND instr(NEW.types, '"' || tipo || '"');
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', NEW.holder, '{}');
END;

CREATE TRIGGER core_consumer_lease_not_acquired_while_paused BEFORE INSERT ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND EXISTS (SELECT 1 FROM core_consumer_pause WHERE colonia = NEW.colonia)
BEGIN
    SELECT RAISE(IGNORE);
END;

CREATE TRIGGER core_consumer_lease_not_renewed_while_paused BEFORE UPDATE OF boot_us ON core_consumer_lease
WHEN NEW.token = OLD.token AND NEW.boot_us > OLD.boot_us AND substr(NEW.grupo, 1, 5) <> 'live '
    AND EXISTS (SELECT 1 FROM core_consumer_pause WHERE colonia = NEW.colonia)
BEGIN
    SELECT RAISE(IGNORE);
END;

CREATE TRIGGER core_consumer_lease_update_ends_retirement AFTER UPDATE OF holder ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND NEW.holder <> 'trilha restore'
    AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND instr(NEW.types, '"' || r.tipo || '"'))
BEGIN
    DELETE FROM core_consumer_retirement WHERE colonia = NEW.colonia AND grupo = '' AND instr(NEW.types, '"' || tipo || '"');
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', NEW.holder, '{}');
END;

CREATE TABLE core_consumer_pause (
    colonia   TEXT NOT NULL PRIMARY KEY,
    paused_at TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'),
    user_name TEXT NOT NULL,
    reason    TEXT NOT NULL
) STRICT, WITHOUT ROWID;

CREATE TABLE core_consumer_progress (
    colonia         TEXT NOT NULL,
    tipo            TEXT NOT NULL,
    sequence_number INTEGER NOT NULL,
    event_id        TEXT NOT NULL,
    finished        INTEGER NOT NULL DEFAULT 0,
    fences          INTEGER NOT NULL DEFAULT 0, -- a call that began before the holder's last fence may not confirm
    crashes         INTEGER NOT NULL DEFAULT 0, -- processes that may have died while it was running
    PRIMARY KEY (colonia, tipo, sequence_number)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_consumer_retirement (
    colonia TEXT NOT NULL,
    grupo   TEXT NOT NULL, -- of a Kafka consumer; '' for a cursor, which all groups of a colony share
    tipo    TEXT NOT NULL, -- a cursor's type, or kafka:TOPIC
    PRIMARY KEY (colonia, grupo, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_copy_detached (
    at_us         INTEGER NOT NULL,
    last_sequence INTEGER NOT NULL, -- the events up to here are inherited, and no new cursor starts before them
    archive_claim INTEGER NOT NULL  -- the archive's claims up to this one are the original's
) STRICT;

CREATE TABLE core_cursor_anchor (
    colonia       TEXT NOT NULL,
    tipo          TEXT NOT NULL,
    last_sequence INTEGER NOT NULL DEFAULT 0,
    event_id      TEXT,                       -- of the newest event at or below last_sequence
    recorded_at   TEXT,
    token         INTEGER NOT NULL DEFAULT 0, -- of the lease that last confirmed an event of this type
    writes        INTEGER NOT NULL DEFAULT 0, progress_after INTEGER, -- how many writes that lease had made by then
    PRIMARY KEY (colonia, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_dead_letter_cause (
    dead_letter_id INTEGER PRIMARY KEY,
    cause          TEXT NOT NULL,
    error_class    TEXT NOT NULL,
    error_location TEXT
) STRICT;

CREATE TABLE core_dead_letter_dismissal (
    dead_letter_id INTEGER PRIMARY KEY,
    dismissed_at   TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'),
    user_name      TEXT NOT NULL,
    reason         TEXT NOT NULL
) STRICT;

CREATE TABLE core_dead_letter_lease (
    dead_letter_id INTEGER PRIMARY KEY CONSTRAINT core_dead_letter_lease_fkey REFERENCES core_dead_letter_queue (id),
    holder         TEXT NOT NULL,
    token          INTEGER NOT NULL,
    boot_id        TEXT NOT NULL,
    boot_us        INTEGER NOT NULL
, last_attempt INTEGER NOT NULL DEFAULT 0) STRICT;

CREATE VIEW core_dead_letter_purgeable AS
SELECT d.id, d.colonia, d.event_id, d.sequence_number, coalesce(d.resolvido_em, d.ultima_tentativa) AS resolved_at
FROM core_dead_letter_queue d INDEXED BY core_dead_letter_queue_resolved_idx WHERE d.status = 'resolved'
    AND NOT EXISTS (SELECT 1 FROM core_cursor_anchor c WHERE c.colonia = d.colonia AND c.last_sequence < d.sequence_number
        AND c.tipo = (SELECT tipo FROM core_event_position WHERE sequence_number = d.sequence_number))
    AND NOT EXISTS (SELECT 1 FROM core_kafka_failure f WHERE f.colonia = d.colonia AND f.event_id = d.event_id AND f.running);

CREATE TABLE core_dead_letter_queue (
    id               INTEGER PRIMARY KEY AUTOINCREMENT,
    event_id         TEXT NOT NULL
        CONSTRAINT core_dead_letter_queue_event_id_fkey REFERENCES core_event_log (event_id),
    sequence_number  INTEGER NOT NULL,
    colonia          TEXT NOT NULL
        CONSTRAINT core_dead_letter_queue_colonia_length CHECK (length(colonia) <= 100),
    handler_nome     TEXT
        CONSTRAINT core_dead_letter_queue_handler_nome_length CHECK (length(handler_nome) <= 255),
    mensagem_erro    TEXT NOT NULL,
    pilha_erro       TEXT,
    tentativas       INTEGER NOT NULL DEFAULT 1,
    ultima_tentativa TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_dead_letter_queue_ultima_tentativa_form
        CHECK (ultima_tentativa GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z'),
    status           TEXT NOT NULL DEFAULT 'pendente'
        CONSTRAINT core_dead_letter_queue_status_length CHECK (length(status) <= 20),
    criado_em        TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_dead_letter_queue_criado_em_form
        CHECK (criado_em GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z'),
    resolvido_em     TEXT
        CONSTRAINT core_dead_letter_queue_resolvido_em_form
        CHECK (resolvido_em GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z')
) STRICT;

CREATE INDEX core_dead_letter_queue_colonia_idx        ON core_dead_letter_queue (colonia);

CREATE INDEX core_dead_letter_queue_colonia_sequence_idx ON core_dead_letter_queue (colonia, sequence_number, status);

CREATE UNIQUE INDEX core_dead_letter_queue_event_id_colonia_key ON core_dead_letter_queue (event_id, colonia);

CREATE INDEX core_dead_letter_queue_resolved_idx ON core_dead_letter_queue (coalesce(resolvido_em, ultima_tentativa)) WHERE status = 'resolved';

CREATE INDEX core_dead_letter_queue_status_colonia_idx ON core_dead_letter_queue (status, colonia);

CREATE INDEX core_dead_letter_queue_status_idx         ON core_dead_letter_queue (status);

CREATE TRIGGER core_dead_letter_queue_failed_again AFTER UPDATE OF handler_nome ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_cause WHERE dead_letter_id = NEW.id;
END;

CREATE TRIGGER core_dead_letter_queue_insert_erased AFTER INSERT ON core_dead_letter_queue WHEN NEW.mensagem_erro GLOB '*SUBJECT_ERASED]'
BEGIN
    UPDATE core_dead_letter_queue SET status = status WHERE id = NEW.id;
END;

CREATE TRIGGER core_dead_letter_queue_reopened AFTER UPDATE OF status ON core_dead_letter_queue WHEN OLD.status = 'resolved' AND NEW.status <> 'resolved'
BEGIN
    DELETE FROM core_dead_letter_dismissal WHERE dead_letter_id = NEW.id;
END;

CREATE TRIGGER core_dead_letter_queue_resolve_erased AFTER UPDATE ON core_dead_letter_queue
WHEN NEW.status IN ('pendente', 'failed_permanent') AND NEW.mensagem_erro = 'the handler requires the full payload, and a data subject of this event was erased [SUBJECT_ERASED]'
BEGIN
    UPDATE core_dead_letter_queue SET status = 'resolved', resolvido_em = substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z' WHERE id = NEW.id;
END;

CREATE TRIGGER core_dead_letter_queue_takes_cause AFTER DELETE ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_cause WHERE dead_letter_id = OLD.id;
END;

CREATE TRIGGER core_dead_letter_queue_takes_rewind AFTER DELETE ON core_dead_letter_queue
BEGIN
    DELETE FROM core_dead_letter_rewind WHERE dead_letter_id = OLD.id;
END;

CREATE TABLE core_dead_letter_rewind (
    dead_letter_id INTEGER PRIMARY KEY,
    status         TEXT    NOT NULL,
    tentativas     INTEGER NOT NULL
) STRICT;

CREATE TABLE core_erased_mention (
    subject_id TEXT    NOT NULL,
    digest     TEXT    NOT NULL, -- keyed hash of the tenant and the subject's value in lower case
    value_size INTEGER NOT NULL, -- in bytes; only texts of this size are hashed
    key_id     TEXT    NOT NULL, -- the key that the erasure's ledger line names
    erased_ms  INTEGER NOT NULL,
    CONSTRAINT core_erased_mention_pkey PRIMARY KEY (digest, subject_id)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_erasure_ledger (
    line_number INTEGER PRIMARY KEY,
    line        TEXT NOT NULL -- as in a ledger file
) STRICT;

CREATE TABLE core_event_log (
    sequence_number INTEGER PRIMARY KEY AUTOINCREMENT
        CONSTRAINT core_event_log_sequence_number_positive CHECK (sequence_number > 0),
    event_id        TEXT NOT NULL
        CONSTRAINT core_event_log_event_id_form
        CHECK (event_id GLOB '[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-'
               || '[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]'),
    tipo            TEXT NOT NULL
        CONSTRAINT core_event_log_tipo_length CHECK (length(tipo) <= 255),
    versao_schema   TEXT NOT NULL DEFAULT '1.0.0'
        CONSTRAINT core_event_log_versao_schema_length CHECK (length(versao_schema) <= 20),
    timestamp       TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_event_log_timestamp_form
        CHECK (timestamp GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z'
               AND strftime('%Y-%m-%dT%H:%M:%S', timestamp, '+0 days') IS substr(timestamp, 1, 19) AND timestamp >= '0001'),
    origem          TEXT NOT NULL
        CONSTRAINT core_event_log_origem_length CHECK (length(origem) <= 100),
    correlacao_id   TEXT
        CONSTRAINT core_event_log_correlacao_id_form
        CHECK (correlacao_id GLOB '[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-'
               || '[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]'),
    payload         TEXT NOT NULL
        CONSTRAINT core_event_log_payload_object CHECK (trim(payload, char(9, 10, 13, 32)) GLOB '{*}'),
    criado_em       TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_event_log_criado_em_form
        CHECK (criado_em GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z')
, tenant_id TEXT
    CONSTRAINT core_event_log_tenant_id_length CHECK (length(tenant_id) <= 255), company_id TEXT
    CONSTRAINT core_event_log_company_id_length CHECK (length(company_id) <= 255), aggregate_type TEXT
    CONSTRAINT core_event_log_aggregate_type_length CHECK (length(aggregate_type) <= 255), aggregate_key TEXT
    CONSTRAINT core_event_log_aggregate_key_length CHECK (length(aggregate_key) <= 255), aggregate_sequence INTEGER, causation_id TEXT
    CONSTRAINT core_event_log_causation_id_form
    CHECK (causation_id GLOB '[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-'
               || '[0-9a-f][0-9a-f][0-9a-f][0-9a-f]-[0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f][0-9a-f]'), traceparent TEXT, tracestate TEXT, digest TEXT, sealed TEXT) STRICT;

CREATE INDEX core_event_log_aggregate_sequence_idx ON core_event_log (aggregate_key, aggregate_sequence, tenant_id) WHERE aggregate_sequence IS NOT NULL;

CREATE INDEX core_event_log_correlacao_id_idx  ON core_event_log (correlacao_id);

CREATE UNIQUE INDEX core_event_log_event_id_key ON core_event_log (event_id);

CREATE INDEX core_event_log_origem_idx         ON core_event_log (origem);

CREATE INDEX core_event_log_timestamp_idx      ON core_event_log (timestamp);

CREATE INDEX core_event_log_tipo_idx           ON core_event_log (tipo);

CREATE INDEX core_event_log_tipo_timestamp_idx ON core_event_log (tipo, timestamp);

CREATE TRIGGER core_event_log_refuse_delete BEFORE DELETE ON core_event_log
BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: DELETE is refused');
END;

CREATE TRIGGER core_event_log_refuse_disorder AFTER INSERT ON core_event_log
WHEN EXISTS (SELECT 1 FROM core_event_log WHERE sequence_number > NEW.sequence_number)
BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: sequence numbers only rise; leave sequence_number to the database');
END;

CREATE TRIGGER core_event_log_refuse_replace BEFORE INSERT ON core_event_log
WHEN EXISTS (SELECT 1 FROM core_event_log WHERE event_id = NEW.event_id)
  OR EXISTS (SELECT 1 FROM core_event_log WHERE sequence_number = NEW.sequence_number)
BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: a row with this event_id or sequence_number is already there');
END;

CREATE TRIGGER core_event_log_refuse_update BEFORE UPDATE ON core_event_log
BEGIN
    SELECT RAISE(ABORT, 'core_event_log is append-only: UPDATE is refused');
END;

CREATE VIEW core_event_position AS
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core_event_log
UNION ALL
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core_archived_event;

CREATE TABLE core_event_type_version (
    id        INTEGER PRIMARY KEY AUTOINCREMENT,
    tipo      TEXT NOT NULL
        CONSTRAINT core_event_type_version_tipo_length CHECK (length(tipo) BETWEEN 1 AND 255),
    versao    TEXT NOT NULL
        CONSTRAINT core_event_type_version_versao_length CHECK (length(versao) BETWEEN 1 AND 20),
    descricao TEXT,
    status    TEXT NOT NULL DEFAULT 'ativo'
        CONSTRAINT core_event_type_version_status_known CHECK (status IN ('ativo', 'deprecated')),
    schema    TEXT,
    criado_em TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
        CONSTRAINT core_event_type_version_criado_em_form
        CHECK (criado_em GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z')
, deprecated_at TEXT
    CONSTRAINT core_event_type_version_deprecated_at_form
    CHECK (deprecated_at GLOB '[0-9][0-9][0-9][0-9]-[0-9][0-9]-[0-9][0-9]T[0-9][0-9]:[0-9][0-9]:[0-9][0-9].[0-9][0-9]Z')) STRICT;

CREATE UNIQUE INDEX core_event_type_version_tipo_versao_key ON core_event_type_version (tipo, versao);

CREATE TRIGGER core_event_type_version_date_deprecation AFTER UPDATE OF status ON core_event_type_version WHEN OLD.status <> NEW.status
BEGIN
    UPDATE core_event_type_version
    SET deprecated_at = CASE WHEN NEW.status = 'deprecated' THEN substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z' END
    WHERE id = NEW.id;
END;

CREATE TRIGGER core_event_type_version_deleted AFTER DELETE ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;

CREATE TRIGGER core_event_type_version_inserted AFTER INSERT ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;

CREATE TRIGGER core_event_type_version_refuse_change BEFORE UPDATE OF id, tipo, versao, schema, criado_em ON core_event_type_version
BEGIN
    SELECT RAISE(ABORT, 'core_event_type_version: a published version is immutable; register a new one');
END;

CREATE TRIGGER core_event_type_version_updated AFTER UPDATE ON core_event_type_version
BEGIN
    UPDATE core_registry_revision SET applied = '' WHERE applied <> '';
END;

CREATE TABLE core_fencing (
    id    INTEGER PRIMARY KEY CONSTRAINT core_fencing_one_row CHECK (id = 1),
    token INTEGER NOT NULL
) STRICT;

CREATE TABLE core_handler_guarantee (
    colonia     TEXT NOT NULL,
    grupo       TEXT NOT NULL,
    guarantee   TEXT NOT NULL -- atomic: once; durable: at least once, and a repeat has the event's id; best effort: neither
        CONSTRAINT core_handler_guarantee_known CHECK (guarantee IN ('atomic', 'durable', 'best effort')),
    because     TEXT, -- why no more than best effort
    declared_at TEXT NOT NULL,
    PRIMARY KEY (colonia, grupo),
    CONSTRAINT core_handler_guarantee_reason_given CHECK (guarantee <> 'best effort' OR because <> '')
) STRICT;

CREATE TABLE core_kafka_colony (
    colonia     TEXT PRIMARY KEY,
    inbox_grupo TEXT
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_earlier_type (
    colonia    TEXT NOT NULL,
    group_mark TEXT NOT NULL,
    tipo       TEXT NOT NULL,
    PRIMARY KEY (colonia, group_mark, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_failure (
    colonia  TEXT NOT NULL,
    event_id TEXT NOT NULL,
    grupo    TEXT NOT NULL,
    running  INTEGER NOT NULL DEFAULT 0,
    PRIMARY KEY (colonia, event_id, grupo)
) STRICT, WITHOUT ROWID;

CREATE INDEX core_kafka_failure_running_idx ON core_kafka_failure (colonia) WHERE running;

CREATE TABLE core_kafka_feed (
    colonia      TEXT NOT NULL,
    tipo         TEXT NOT NULL,
    log_sequence INTEGER NOT NULL, -- where a new cursor would have started at since_us
    ids_kept_s   INTEGER NOT NULL, -- for so long after since_us, the handled ids are complete
    since_us     INTEGER NOT NULL,
    PRIMARY KEY (colonia, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_first_start (
    colonia       TEXT NOT NULL,
    subscriptions INTEGER NOT NULL, -- of the npm package, which share no progress with the colony's consumers
    tipo          TEXT NOT NULL,
    since_ms      INTEGER NOT NULL, -- records with this timestamp or a later one are due; 0: all
    PRIMARY KEY (colonia, subscriptions, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_forward_hold (
    topic           TEXT NOT NULL PRIMARY KEY, -- '': the whole cluster
    sequence_number INTEGER NOT NULL,          -- of the event that waits; 0: not known
    code            TEXT NOT NULL,
    reason          TEXT NOT NULL,             -- holds nothing of an event
    since           TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z')
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_handover (
    colonia    TEXT NOT NULL,
    grupo      TEXT NOT NULL,
    tipo       TEXT NOT NULL,
    from_grupo TEXT NOT NULL,
    at_us      INTEGER NOT NULL,
    PRIMARY KEY (colonia, grupo, tipo, from_grupo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_inbox (
    event_id   BLOB NOT NULL,
    colonia    TEXT NOT NULL,
    handled_us INTEGER NOT NULL,
    PRIMARY KEY (event_id, colonia)
) STRICT, WITHOUT ROWID;

CREATE INDEX core_kafka_inbox_handled_idx ON core_kafka_inbox (handled_us);

CREATE TABLE core_kafka_partition (
    topic           TEXT NOT NULL,
    part            INTEGER NOT NULL, -- -1: the last request for this topic failed with code and reason
    first_offset    INTEGER NOT NULL,
    end_offset      INTEGER NOT NULL,
    expiring_offset INTEGER NOT NULL, -- retention will soon delete the records below it
    code            TEXT,
    reason          TEXT,
    asked_us        INTEGER NOT NULL,
    PRIMARY KEY (topic, part)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_pending (
    colonia       TEXT NOT NULL,
    grupo         TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    record_us     INTEGER NOT NULL, -- its timestamp, since a recreated topic has another record there; negated: only a time at which it existed
    key_hash      INTEGER,          -- 32 bits; NULL, as is tipo: a set-aside record that an operator asked for
    tipo          TEXT,
    versao        TEXT,             -- the version that was not registered; NULL: it waits only for an earlier record of its key
    at_us         INTEGER NOT NULL,
    attempt       INTEGER NOT NULL DEFAULT 0, -- stored before a call that may end the process
    PRIMARY KEY (colonia, grupo, topic, part, record_offset, record_us)
) STRICT, WITHOUT ROWID;

CREATE INDEX core_kafka_pending_key_idx ON core_kafka_pending (key_hash);

CREATE TABLE core_kafka_position (
    colonia         TEXT NOT NULL,
    grupo           TEXT NOT NULL,
    topic           TEXT NOT NULL,
    part            INTEGER NOT NULL,
    next_offset     INTEGER NOT NULL DEFAULT -1, -- -1: not chosen yet
    end_offset      INTEGER NOT NULL DEFAULT 0,
    behind_since_us INTEGER,                     -- about when the next record was written; NULL: there is none
    token           INTEGER NOT NULL DEFAULT 0,  -- fencing token, raised by each claim; 0: never claimed
    member          TEXT,                        -- the grupo of its holder's lease; NULL: released
    attempt         INTEGER NOT NULL DEFAULT 0,  -- recorded for the record at next_offset, after a crash
    in_kafka        INTEGER NOT NULL DEFAULT 0,  -- Kafka has had a committed offset too
    updated_us      INTEGER NOT NULL, cluster_id TEXT, anchor_offset INTEGER NOT NULL DEFAULT -1, anchor_hash INTEGER NOT NULL DEFAULT 0, anchor_end INTEGER NOT NULL DEFAULT 0, last_offset INTEGER NOT NULL DEFAULT -1, last_hash INTEGER NOT NULL DEFAULT 0, problem TEXT, lost_records INTEGER NOT NULL DEFAULT 0, moved_from INTEGER, replay_until INTEGER NOT NULL DEFAULT 0, types_mark TEXT, moved_us INTEGER, anchor_seen_offset INTEGER, anchor_seen_us INTEGER, last_seen_offset INTEGER, last_seen_us INTEGER, standby TEXT, standby_until_us INTEGER,
    PRIMARY KEY (colonia, grupo, topic, part)
) STRICT, WITHOUT ROWID;

CREATE TRIGGER core_kafka_position_claimed AFTER UPDATE OF token ON core_kafka_position
WHEN NEW.member IS NOT NULL AND substr(NEW.member, 21, 8) IS NOT OLD.types_mark
BEGIN
    UPDATE core_kafka_type SET next_offset = max(next_offset, OLD.next_offset), active = 0
    WHERE colonia = NEW.colonia AND grupo = NEW.grupo AND topic = NEW.topic AND part = NEW.part AND active AND OLD.types_mark IS NOT NULL;
    UPDATE core_kafka_position SET types_mark = substr(NEW.member, 21, 8) WHERE colonia = NEW.colonia AND grupo = NEW.grupo AND topic = NEW.topic AND part = NEW.part;
END;

CREATE TRIGGER core_kafka_position_ends_retirement AFTER UPDATE OF token ON core_kafka_position
WHEN NEW.member IS NOT NULL AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic))
BEGIN
    DELETE FROM core_consumer_retirement WHERE (colonia, grupo, tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic);
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated',
        coalesce((SELECT l.holder FROM core_consumer_lease l WHERE (l.colonia, l.grupo) = (NEW.colonia, NEW.member)), NEW.member), '{}');
END;

CREATE TABLE core_kafka_set_aside (
    colonia       TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    code          TEXT NOT NULL,
    reason        TEXT NOT NULL,
    at_us         INTEGER NOT NULL,
    UNIQUE (colonia, topic, part, record_offset)
) STRICT;

CREATE INDEX core_kafka_set_aside_at_idx ON core_kafka_set_aside (at_us);

CREATE TABLE core_kafka_source (
    colonia TEXT NOT NULL,
    tipo    TEXT NOT NULL,
    topic   TEXT NOT NULL,
    PRIMARY KEY (colonia, tipo, topic)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_topic (
    topic     TEXT NOT NULL,
    compacted INTEGER NOT NULL,
    asked_us  INTEGER NOT NULL,
    PRIMARY KEY (topic)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_type (
    colonia     TEXT NOT NULL,
    grupo       TEXT NOT NULL,
    topic       TEXT NOT NULL,
    part        INTEGER NOT NULL,
    tipo        TEXT NOT NULL,
    next_offset INTEGER NOT NULL,
    active      INTEGER NOT NULL,
    PRIMARY KEY (colonia, grupo, topic, part, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_kafka_unread (
    topic TEXT NOT NULL,
    part INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    since_us INTEGER NOT NULL,
    PRIMARY KEY (topic, part, record_offset)
) WITHOUT ROWID;

CREATE TABLE core_kafka_window (
    colonia       TEXT NOT NULL,
    grupo         TEXT NOT NULL,
    topic         TEXT NOT NULL,
    part          INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    event_id      TEXT NOT NULL, -- a recreated topic has another event at the offset
    tipo          TEXT NOT NULL,
    finished      INTEGER NOT NULL,
    failed_calls  INTEGER NOT NULL DEFAULT 0, -- calls up to this number can no longer confirm the delivery
    attempt       INTEGER NOT NULL DEFAULT 0, -- stored before a call that may end the process
    PRIMARY KEY (colonia, grupo, topic, part, record_offset, event_id),
    FOREIGN KEY (colonia, grupo, topic, part) REFERENCES core_kafka_position ON DELETE CASCADE
) STRICT, WITHOUT ROWID;

CREATE VIEW core_log_attachment AS
WITH RECURSIVE token (type, name, tbl_name, depth, previous, word, condition, rest, size) AS (
    SELECT type, name, lower(tbl_name), 0, '', '', NULL, lower(sql) || char(10), NULL FROM sqlite_master
    WHERE CASE type
        WHEN 'table' THEN sql LIKE '%references%core_event_log%' OR sql LIKE '%references%core_archived_event%'
        ELSE lower(tbl_name) IN ('core_event_log', 'core_archived_event') AND (type = 'trigger' OR sql LIKE 'create unique%')
            AND name NOT IN ('core_event_log_event_id_key', 'core_archived_event_event_id_key', 'core_event_log_refuse_delete', 'core_event_log_refuse_disorder',
                'core_event_log_refuse_replace', 'core_event_log_refuse_update', 'core_event_log_refuse_archived_id', 'core_archived_event_guard_remove',
                'core_archived_event_guard_restore', 'core_event_log_copy_jumps') END
    -- Measures the next token: a comment, a quoted name or string, a word, or one character. `condition` collects the words after a trigger's WHEN.
    UNION ALL SELECT type, name, tbl_name, depth, iif(word = '', previous, word), '',
        coalesce(condition || iif(word = '', '', ' ' || trim(word, '"`[]')), iif((type, word) = ('trigger', 'when'), '', NULL)), rest, CASE
        WHEN rest GLOB '--*' THEN instr(rest, char(10))
        WHEN rest GLOB '/[*]*' THEN instr(substr(rest, 3) || '*/', '*/') + 3
        WHEN rest GLOB '[[]*' THEN max(1, instr(rest, ']'))
        WHEN rest GLOB '["''`]*' THEN instr(substr(rest, 2), substr(rest, 1, 1)) + 1
        ELSE max(1, length(rest) - length(ltrim(rest, 'abcdefghijklmnopqrstuvwxyz0123456789_$'))) END
    FROM token WHERE size IS NULL AND rest <> '' AND (type, word) <> ('trigger', 'begin') AND (type, word) <> ('index', 'where')
    -- Takes it. A comment is no word.
    UNION ALL SELECT type, name, tbl_name, depth + (rest GLOB '(*') - (rest GLOB ')*'), previous,
        iif(rest GLOB '--*' OR rest GLOB '/[*]*', '', substr(rest, 1, size)), condition, ltrim(substr(rest, size + 1), char(32, 9, 10, 12, 13)), NULL
    FROM token WHERE size IS NOT NULL),
word AS (SELECT type, name, tbl_name, depth, previous, word, condition, trim(word, '"''`[]') AS bare FROM token WHERE word <> '')
SELECT DISTINCT iif(bare = 'core_event_log', 'remove', 'restore') AS operation,
    printf('a foreign key of the table %s refers to %s, whose rows move: create the table again without that foreign key', name, bare) AS finding
FROM word w WHERE type = 'table' AND previous = 'references' AND bare IN ('core_event_log', 'core_archived_event')
    -- The first archiving replaces the foreign key of the dead letters.
    AND NOT EXISTS (SELECT 1 FROM sqlite_master m WHERE m.name = w.name AND m.name = 'core_dead_letter_queue'
        AND instr(m.sql, 'CONSTRAINT core_dead_letter_queue_event_id_fkey REFERENCES core_event_log (event_id)'))
UNION ALL
SELECT iif(max(word = 'delete') = (tbl_name = 'core_event_log'), 'remove', 'restore'),
    printf('trigger %s on %s would fire for events that are only moved: drop it%s', name, tbl_name, iif(tbl_name = 'core_archived_event', '',
        printf(', or create it with WHEN NOT EXISTS (SELECT 1 FROM core_archived_event WHERE sequence_number = %s.sequence_number)',
            iif(max(word = 'delete'), 'OLD', 'NEW'))))
FROM word WHERE type = 'trigger' GROUP BY name
-- The opt-out counts as the whole condition, or as an operand of its outermost AND.
HAVING max(word IN ('delete', 'insert')) AND NOT (tbl_name = 'core_event_log' AND NOT max(depth = 0 AND word IN ('or', 'case', 'between'))
    AND max(depth = 0 AND word IN ('and', 'begin') AND ' and' || replace(coalesce(condition, ''), ' old . ', ' new . ')
        GLOB '* and not exists ( select ? from core_archived_event where sequence_number = new . sequence_number )'))
UNION ALL
-- Uniqueness that includes a key of the log holds by itself.
SELECT 'remove', printf('unique index %s would accept a repetition of an archived event: drop it, and keep that key in a table of your own', name)
FROM word WHERE type = 'index' AND tbl_name = 'core_event_log' GROUP BY name
HAVING NOT max(depth = 1 AND previous IN ('(', ',') AND bare IN ('event_id', 'sequence_number'));

CREATE TABLE core_outbox_progress (
    outbox_id          INTEGER NOT NULL,
    aggregate_key      TEXT    NOT NULL,
    aggregate_type     TEXT    NOT NULL,
    tenant_id          TEXT    NOT NULL,
    aggregate_sequence INTEGER NOT NULL, relayed_day INTEGER NOT NULL DEFAULT 0, -- the highest that the log has stored
    CONSTRAINT core_outbox_progress_pkey PRIMARY KEY (outbox_id, aggregate_key, aggregate_type, tenant_id)
) STRICT, WITHOUT ROWID;

CREATE INDEX core_outbox_progress_relayed_idx ON core_outbox_progress (relayed_day);

CREATE TABLE core_registry_revision (
    id       INTEGER PRIMARY KEY CONSTRAINT core_registry_revision_single CHECK (id = 1),
    revision INTEGER NOT NULL
, applied TEXT NOT NULL DEFAULT '') STRICT;

CREATE TABLE core_reprocess_request (
    id            INTEGER PRIMARY KEY AUTOINCREMENT,
    request       INTEGER NOT NULL, -- the same for all rows of one request: a fencing token
    colonia       TEXT NOT NULL,
    grupo         TEXT NOT NULL,
    user_name     TEXT NOT NULL,
    created_at    TEXT NOT NULL,
    status        TEXT NOT NULL DEFAULT 'open'
        CONSTRAINT core_reprocess_request_status_known CHECK (status IN ('open', 'taken', 'done', 'withdrawn')),
    token         INTEGER, -- of the lease that took it
    reprocessados INTEGER,
    failed        INTEGER,
    done_at       TEXT
, dead_letter_ids TEXT) STRICT;

CREATE INDEX core_reprocess_request_request_idx ON core_reprocess_request (request);

CREATE INDEX core_reprocess_request_unfinished_idx ON core_reprocess_request (colonia, grupo) WHERE status IN ('open', 'taken');

CREATE TABLE core_resealed_value (
    subject_id TEXT NOT NULL,
    key_id     TEXT NOT NULL, -- the erased key, which the event names
    event_id   TEXT NOT NULL,
    under_key  TEXT NOT NULL, -- the key id of the next key; for the old key itself, its root key
    ciphertext TEXT NOT NULL,
    CONSTRAINT core_resealed_value_pkey PRIMARY KEY (subject_id, key_id, event_id)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_restore_step (
    id            INTEGER PRIMARY KEY,
    at_us         INTEGER NOT NULL,
    action        TEXT NOT NULL,
    next_sequence INTEGER, -- started, finished: no later event gets a lower number
    newest_us     INTEGER, -- started: when the newest event was stored
    user_name     TEXT NOT NULL
) STRICT;

CREATE TABLE core_sealed_grant (
    colonia    TEXT NOT NULL,
    tipo       TEXT NOT NULL,
    granted_by TEXT NOT NULL,
    reason     TEXT NOT NULL,
    granted_at TEXT NOT NULL,
    CONSTRAINT core_sealed_grant_pkey PRIMARY KEY (colonia, tipo)
) STRICT, WITHOUT ROWID;

CREATE TABLE core_service_instance (
    instance TEXT    NOT NULL PRIMARY KEY,
    seen_us  INTEGER NOT NULL,
    report   TEXT    NOT NULL,             -- JSON: its parts and its last reload
    requests TEXT    NOT NULL DEFAULT '[]' -- JSON: texts from operators that it has not taken yet
) STRICT;

CREATE TABLE core_subject_key (
    subject_id TEXT NOT NULL, -- keyed hash of tenant and subject
    key_id     TEXT NOT NULL, -- random: a subject who returns after an erasure gets another key
    kid        TEXT,          -- the root key that wraps it
    wrapped    TEXT,
    created_at TEXT NOT NULL,
    erased_at  TEXT,
    CONSTRAINT core_subject_key_pkey PRIMARY KEY (subject_id, key_id),
    CONSTRAINT core_subject_key_live_or_erased CHECK ((wrapped IS NULL) = (erased_at IS NOT NULL) AND (wrapped IS NULL) = (kid IS NULL))
) STRICT, WITHOUT ROWID;

CREATE UNIQUE INDEX core_subject_key_live_idx ON core_subject_key (subject_id) WHERE erased_at IS NULL;

CREATE TABLE core_subject_key_state (
    name  TEXT NOT NULL PRIMARY KEY,
    value TEXT NOT NULL
) STRICT, WITHOUT ROWID;

CREATE VIEW core_tenant_audit_write (tenant_id, entity, entity_id, change_type, action, user_name, metadata) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER core_tenant_audit_write_insert INSTEAD OF INSERT ON core_tenant_audit_write BEGIN
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the tenant of an audit entry must have 1 to 255 characters')
    WHERE coalesce(length(NEW.tenant_id), 0) NOT BETWEEN 1 AND 255 OR instr(NEW.tenant_id, char(0));
    INSERT INTO core_audit_write (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (NEW.entity, NEW.entity_id, NEW.change_type, NEW.action, NEW.user_name, NEW.metadata);
    INSERT INTO core_audit_tenant (tenant_id, audit_id) SELECT NEW.tenant_id, max(id) FROM core_audit_log;
END;

CREATE TABLE core_trilha_migration (
    name       TEXT PRIMARY KEY,
    checksum   TEXT NOT NULL,
    applied_at TEXT NOT NULL
) STRICT, WITHOUT ROWID;

