-- The archive: a prefix of the log whose events are in Parquet files. Nothing changes for a log until core.archive_prepare() has run.

-- One row for each file. planned: the range is reserved. verified: the file was read back, and readers use it. archived: the rows have left
-- core.event_log. restoring: they are being put back.
CREATE TABLE core.archive_part (
    first_sequence   BIGINT NOT NULL,
    last_sequence    BIGINT NOT NULL,
    month            TEXT   NOT NULL, -- of criado_em, in UTC: 2026-06
    state            TEXT   NOT NULL DEFAULT 'planned',
    events           BIGINT,
    min_timestamp_us BIGINT,
    max_timestamp_us BIGINT,
    location         TEXT,            -- a folder, or s3://BUCKET/PREFIX
    file             TEXT,
    bytes            BIGINT,
    sha256           TEXT,
    footer_bytes     BIGINT,
    footer_sha256    TEXT,            -- the footer has a SHA-256 of each row group, so a partial read can be verified
    verified_at_us   BIGINT,
    removing_xid     XID8,            -- set only inside core.archive_remove()
    CONSTRAINT archive_part_pkey PRIMARY KEY (last_sequence),
    CONSTRAINT archive_part_state_known CHECK (state IN ('planned', 'verified', 'archived', 'restoring'))
);

-- What stays of an event that has left core.event_log: enough to keep its id unique, to check cursors, and to find it.
CREATE TABLE core.archived_event (
    sequence_number BIGINT         NOT NULL,
    criado_em       TIMESTAMPTZ(2) NOT NULL,
    aggregate_hash  BIGINT,
    event_id        UUID           NOT NULL,
    correlacao_id   UUID,
    tipo            VARCHAR(255)   NOT NULL,
    CONSTRAINT archived_event_pkey PRIMARY KEY (sequence_number)
);
CREATE UNIQUE INDEX archived_event_event_id_key ON core.archived_event (event_id);
CREATE INDEX archived_event_tipo_sequence_idx ON core.archived_event (tipo, sequence_number);
CREATE INDEX archived_event_correlacao_id_idx ON core.archived_event (correlacao_id) WHERE correlacao_id IS NOT NULL;
CREATE INDEX archived_event_aggregate_hash_idx ON core.archived_event (aggregate_hash) WHERE aggregate_hash IS NOT NULL;

-- Every event once, wherever it is. Its branches have no WHERE, so that the planner can merge their indexes in order.
CREATE VIEW core.event_position AS
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core.event_log
UNION ALL
SELECT sequence_number, event_id, tipo, criado_em, correlacao_id FROM core.archived_event;

-- The functions of delivery need only these columns of an event, and must find archived events too. Their text is otherwise unchanged.
DO $$
DECLARE
    definition text;
BEGIN
    FOR definition IN SELECT pg_catalog.pg_get_functiondef(p.oid) FROM pg_catalog.pg_proc p
        WHERE p.pronamespace = 'core'::pg_catalog.regnamespace AND p.proname IN ('lease_begin', 'lease_is_continuous', 'cursors_advance', 'consumer_fail',
            'cursors_check', 'cursor_set', 'consumers_list', 'consumers_status', 'dead_letters_take')
    LOOP
        EXECUTE pg_catalog.replace(definition, 'core.event_log e', 'core.event_position e');
    END LOOP;
END
$$;

CREATE FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE AS $$
    SELECT pg_catalog.hashtextextended(pg_catalog.json_build_array(p_origin, p_tenant, p_type, p_key)::pg_catalog.text, p_sequence)
$$;

-- Whether the log lacks this event and has given its aggregate sequence to another event of the same origin. No locks.
CREATE OR REPLACE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    -- OFFSET 0 keeps the planner from choosing the index on origem.
    RETURN (EXISTS (SELECT FROM (SELECT e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence FROM core.event_log e
                WHERE hashtextextended(e.tenant_id || e.aggregate_key, e.aggregate_sequence) = hashtextextended(p_tenant || p_key, p_sequence)
                    AND e.aggregate_sequence IS NOT NULL OFFSET 0) c
            WHERE (c.origem, c.tenant_id, c.aggregate_type, c.aggregate_key, c.aggregate_sequence) = (p_origin, p_tenant, p_type, p_key, p_sequence))
        OR EXISTS (SELECT FROM core.archived_event a WHERE a.aggregate_hash = core.archive_aggregate_hash(p_origin, p_tenant, p_type, p_key, p_sequence)))
        AND NOT EXISTS (SELECT FROM core.event_position e WHERE e.event_id = p_event);
END
$$;

-- --- triggers -------------------------------------------------------------------------------------------------------

-- The only DELETE that passes is that of core.archive_remove().
CREATE OR REPLACE FUNCTION core.refuse_change() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF TG_OP = 'DELETE' AND TG_TABLE_NAME = 'event_log' AND has_table_privilege('core.archive_part', 'UPDATE') THEN
        IF EXISTS (SELECT FROM core.archive_part p WHERE p.removing_xid = pg_current_xact_id()) THEN RETURN NULL; END IF;
    END IF;
    RAISE EXCEPTION '%.% is append-only: % is refused', TG_TABLE_SCHEMA, TG_TABLE_NAME, TG_OP
        USING ERRCODE = 'insufficient_privilege';
END
$$;

-- An AFTER trigger: the unique index has waited for a removal of this id, whose result a new snapshot then has. An older snapshot still has the
-- removed row, and the view covers both. It runs for every insert, so it has no SET search_path and qualifies every name.
CREATE FUNCTION core.refuse_archived_id() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET enable_seqscan = off AS $$
BEGIN
    IF pg_catalog.current_setting('transaction_isolation') OPERATOR(pg_catalog.=) 'read committed' THEN
        PERFORM FROM inserted n WHERE (SELECT a.sequence_number FROM core.archived_event a WHERE a.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    ELSE
        PERFORM FROM inserted n WHERE (SELECT pg_catalog.min(e.sequence_number) FROM core.event_position e WHERE e.event_id OPERATOR(pg_catalog.=) n.event_id)
            OPERATOR(pg_catalog.<>) n.sequence_number;
    END IF;
    IF NOT FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = 'An archived event has this event_id.', SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;

-- Replaces the foreign key of core.dead_letter_queue, which cannot refer to two tables.
CREATE FUNCTION core.require_dead_letter_event() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
BEGIN
    IF EXISTS (SELECT FROM core.event_position e WHERE e.event_id = NEW.event_id) THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'insert or update on table "dead_letter_queue" violates foreign key constraint "dead_letter_queue_event_id_fkey"'
        USING ERRCODE = 'foreign_key_violation', SCHEMA = 'core', TABLE = 'dead_letter_queue', CONSTRAINT = 'dead_letter_queue_event_id_fkey';
END
$$;

-- --- archiving: only for the log's owner ---------------------------------------------------------------------------------

-- Installs the two triggers. The first call locks the log for a moment; after a lock timeout, call it again.
CREATE FUNCTION core.archive_prepare() RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '500ms' AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = 'core.dead_letter_queue'::regclass AND c.confrelid = 'core.event_log'::regclass
            AND c.conname = 'dead_letter_queue_event_id_fkey') THEN
        ALTER TABLE core.dead_letter_queue DROP CONSTRAINT dead_letter_queue_event_id_fkey;
        CREATE TRIGGER dead_letter_queue_event AFTER INSERT OR UPDATE OF event_id ON core.dead_letter_queue
            FOR EACH ROW EXECUTE FUNCTION core.require_dead_letter_event();
    END IF;
    IF NOT EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = 'core.event_log'::regclass AND t.tgname = 'event_log_archived_id') THEN
        CREATE TRIGGER event_log_archived_id AFTER INSERT ON core.event_log REFERENCING NEW TABLE AS inserted
            FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_archived_id();
        ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_archived_id;
    END IF;
END
$$;

-- Reserves the range that follows p_after, unless another archiver was faster or a part is unfinished.
CREATE FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    INSERT INTO core.archive_part (first_sequence, last_sequence, month) SELECT p_first, p_last, p_month
    WHERE (SELECT coalesce(max(p.last_sequence), 0) = p_after AND coalesce(bool_and(p.state = 'archived'), true) FROM core.archive_part p)
        AND EXISTS (SELECT FROM core.event_log e WHERE e.sequence_number > p_last);
END
$$;

-- Called after rows up to p_last were removed, and before rows of a range are put back. A partitioned log drops and creates partitions here.
CREATE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
END
$$;
CREATE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
END
$$;

-- Moves the oldest p_limit events of a verified part from core.event_log to core.archived_event. Returns the part's state. It blocks no publisher.
CREATE FUNCTION core.archive_remove(p_first bigint, p_limit bigint) RETURNS text
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET plan_cache_mode = force_custom_plan AS $$
DECLARE
    part core.archive_part;
    start bigint;
    upto bigint;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first;
    IF part.state IS DISTINCT FROM 'verified' THEN RETURN part.state; END IF;
    -- Begins behind the rows that were removed before, whose index entries stay until the next vacuum.
    SELECT greatest(p_first, max(a.sequence_number) + 1) INTO start FROM core.archived_event a;
    upto := coalesce((SELECT e.sequence_number FROM core.event_log e WHERE e.sequence_number BETWEEN start AND part.last_sequence
        ORDER BY e.sequence_number OFFSET p_limit - 1 LIMIT 1), part.last_sequence);
    UPDATE core.archive_part p SET removing_xid = pg_current_xact_id() WHERE p.last_sequence = part.last_sequence;
    WITH removed AS (DELETE FROM core.event_log e WHERE e.sequence_number BETWEEN start AND upto
        RETURNING e.sequence_number, e.criado_em, core.archive_aggregate_hash(e.origem, e.tenant_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence),
            e.event_id, e.correlacao_id, e.tipo)
    INSERT INTO core.archived_event SELECT * FROM removed;
    UPDATE core.archive_part p SET removing_xid = NULL, state = CASE WHEN upto = p.last_sequence THEN 'archived' ELSE p.state END
    WHERE p.last_sequence = part.last_sequence RETURNING p.state INTO part.state;
    PERFORM core.archive_after_remove(upto);
    RETURN part.state;
END
$$;

-- Marks the newest part for restoring. Returns its state, or NULL when a newer part exists.
CREATE FUNCTION core.archive_restore_begin(p_first bigint) RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    DELETE FROM core.archive_part p WHERE p.state = 'planned';
    UPDATE core.archive_part p SET state = 'restoring'
    WHERE p.first_sequence = p_first AND p.last_sequence = (SELECT max(n.last_sequence) FROM core.archive_part n);
    RETURN CASE WHEN FOUND THEN 'restoring' END;
END
$$;

-- Puts events of a part that is being restored back into core.event_log. p_rows is an array of objects whose members are named like the columns.
CREATE FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    part core.archive_part;
BEGIN
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    SELECT p.* INTO part FROM core.archive_part p WHERE p.first_sequence = p_first AND p.state = 'restoring';
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM core.archive_before_restore(part.first_sequence, part.last_sequence);
    WITH back AS (INSERT INTO core.event_log
        SELECT e.* FROM json_array_elements(p_rows) r
        CROSS JOIN LATERAL jsonb_populate_record(NULL::core.event_log, r::jsonb || jsonb_build_object('payload', (r ->> 'payload')::jsonb)) e
        WHERE (SELECT a.event_id FROM core.archived_event a WHERE a.sequence_number = e.sequence_number) = e.event_id
        RETURNING sequence_number)
    DELETE FROM core.archived_event a WHERE a.sequence_number = ANY (ARRAY(SELECT b.sequence_number FROM back b));
END
$$;
