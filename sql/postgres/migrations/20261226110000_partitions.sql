-- Monthly partitions: their catalogue, reads and maintenance. Nothing changes for a log until `trilha log partition` has converted it.

-- Every id of a partitioned log, archived ones included. A unique index of the log itself would have to contain sequence_number.
CREATE TABLE core.event_key (
    event_id        UUID   NOT NULL,
    sequence_number BIGINT NOT NULL,
    CONSTRAINT event_key_pkey PRIMARY KEY (event_id)
);
CREATE TRIGGER event_key_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON core.event_key FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.event_key ENABLE ALWAYS TRIGGER event_key_append_only;

-- Table core.event_log_<id> holds the numbers from first_sequence to below end_sequence. The ranges have no gaps. A row outlives its table.
CREATE TABLE core.event_log_partition (
    id             INTEGER NOT NULL,
    first_sequence BIGINT  NOT NULL,
    end_sequence   BIGINT  NOT NULL,
    month          DATE,   -- for which it was opened; NULL: not opened
    CONSTRAINT event_log_partition_pkey PRIMARY KEY (first_sequence)
);

-- An AFTER trigger, so that a row which ON CONFLICT skips leaves no key. An event that returns from the archive has its key already.
-- It runs for every event, so it has no SET search_path and qualifies every name.
CREATE FUNCTION core.keep_event_key() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
BEGIN
    INSERT INTO core.event_key VALUES (NEW.event_id, NEW.sequence_number) ON CONFLICT DO NOTHING;
    IF FOUND THEN RETURN NULL; END IF;
    PERFORM FROM core.event_key k WHERE k.event_id OPERATOR(pg_catalog.=) NEW.event_id AND k.sequence_number OPERATOR(pg_catalog.=) NEW.sequence_number;
    IF FOUND THEN RETURN NULL; END IF;
    RAISE EXCEPTION 'duplicate key value violates unique constraint "event_log_event_id_key"' USING ERRCODE = 'unique_violation',
        DETAIL = pg_catalog.format('Key (event_id)=(%s) already exists.', NEW.event_id), SCHEMA = 'core', TABLE = 'event_log', CONSTRAINT = 'event_log_event_id_key';
END
$$;

-- --- reads ---------------------------------------------------------------------------------------------------------------
-- The planner inlines the SQL functions, so they cost a plain log nothing. On a partitioned log each calls its partition_ twin, which plans with
-- its values: a generic plan locks every partition. A migration that adds a column to events must add it to the type and to each function that returns it.

CREATE TYPE core.event_row AS (sequence_number bigint, event_id uuid, tipo varchar(255), versao_schema varchar(20), "timestamp" timestamptz(2),
    origem varchar(100), correlacao_id uuid, payload jsonb, criado_em timestamptz(2), tenant_id text, company_id text, aggregate_type text,
    aggregate_key text, aggregate_sequence bigint, causation_id uuid, traceparent text, tracestate text, digest text, sealed text);

CREATE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.event_id = ANY (p_ids)
$$;

-- In the order of the log.
CREATE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.sequence_number > p_after ORDER BY e.sequence_number LIMIT p_limit
$$;

-- The events of some types, in the order of the log. Index: event_log_tipo_sequence_idx, one descent per type, then event_log_pkey.
-- Each type gives at most a page of numbers; the page is the smallest of them. A rare type costs its descent, not the log.
-- ANY keeps the type in the ORDER BY, which then only that index gives. With "=" event_log_pkey gives the order too, and a planner whose
-- statistics know of few types walks it: to the log's end, for a type that is rare.
CREATE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT DISTINCT pg_catalog.unnest(p_types) AS tipo) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > p_after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;

-- The same with a cursor for each type. No type may be repeated.
CREATE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number
            FROM (SELECT pg_catalog.unnest(p_types) AS tipo, pg_catalog.unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number ORDER BY page.sequence_number
$$;

-- The same for one type, which needs no second index.
CREATE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM core.event_log e WHERE e.tipo = ANY (ARRAY[p_type]) AND e.sequence_number > p_after ORDER BY e.tipo, e.sequence_number LIMIT p_limit
$$;

CREATE FUNCTION core.newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid) LANGUAGE sql STABLE AS $$
    SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1
$$;

CREATE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position LANGUAGE sql STABLE AS $$
    SELECT p.* FROM core.event_position p WHERE p.event_id = p_id
$$;

CREATE FUNCTION core.partition_events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    numbers CONSTANT bigint[] := ARRAY(SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = ANY (p_ids));
BEGIN
    RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
        'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
        'FROM core.event_log WHERE sequence_number = ANY ($1)' USING numbers;
END
$$;

-- Reads two partitions at a time, which at the end of the log are the open one and the spare.
CREATE FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    highest CONSTANT bigint := 9223372036854775807;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND p_after < highest LOOP
        upto := coalesce((SELECT p.first_sequence - 1 FROM core.event_log_partition p WHERE p.first_sequence > p_after + 1
            ORDER BY p.first_sequence OFFSET 1 LIMIT 1), highest);
        RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, payload, criado_em, tenant_id, '
            'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, digest, sealed '
            'FROM core.event_log WHERE sequence_number > $1 AND sequence_number <= $2 ORDER BY sequence_number LIMIT $3' USING p_after, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        p_after := upto;
    END LOOP;
END
$$;

-- Where the open partition begins. Maintenance replaces the constant, by which a kept plan leaves out the closed partitions. Any value is correct.
CREATE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$SELECT 0::bigint$$;

CREATE FUNCTION core.partition_newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid)
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e WHERE e.sequence_number >= core.partition_open_from()
        ORDER BY e.sequence_number DESC LIMIT 1;
    IF NOT FOUND THEN RETURN QUERY SELECT e.sequence_number, e.event_id FROM core.event_log e ORDER BY e.sequence_number DESC LIMIT 1; END IF;
END
$$;

-- Reads the closed partitions in ranges that double until the page is full, and the others with a kept plan.
CREATE FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan SET enable_sort = on AS $$
DECLARE
    read_to bigint := (SELECT min(c) FROM unnest(p_cursors) c);
    partitions integer := 1;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND read_to < core.partition_open_from() - 1 LOOP
        upto := least(core.partition_open_from(), (SELECT p.first_sequence FROM core.event_log_partition p WHERE p.first_sequence > read_to + 1
            ORDER BY p.first_sequence OFFSET partitions - 1 LIMIT 1)) - 1;
        RETURN QUERY EXECUTE $query$
            SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
                e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
            FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest($1) AS tipo, unnest($2) AS after) t
                    CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                        WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number BETWEEN $3 AND $4
                        ORDER BY l.tipo, l.sequence_number LIMIT $5) s
                    ORDER BY s.sequence_number LIMIT $5) page
            JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number BETWEEN $3 AND $4 ORDER BY page.sequence_number
        $query$ USING p_types, p_cursors, read_to + 1, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        read_to := upto;
        partitions := partitions * 2;
    END LOOP;
    IF p_limit <= 0 THEN RETURN; END IF;
    RETURN QUERY SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id, e.payload, e.criado_em, e.tenant_id,
        e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
    FROM (SELECT s.sequence_number FROM (SELECT DISTINCT unnest(p_types) AS tipo, unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (SELECT l.sequence_number FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo]) AND l.sequence_number > t.after AND l.sequence_number >= core.partition_open_from()
                ORDER BY l.tipo, l.sequence_number LIMIT p_limit) s
            ORDER BY s.sequence_number LIMIT p_limit) page
    JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number >= core.partition_open_from() ORDER BY page.sequence_number;
END
$$;

CREATE FUNCTION core.partition_event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    number CONSTANT bigint := (SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = p_id);
BEGIN
    IF number IS NOT NULL THEN RETURN QUERY EXECUTE 'SELECT * FROM core.event_position WHERE sequence_number = $1' USING number; END IF;
END
$$;

-- --- state ---------------------------------------------------------------------------------------------------------------

CREATE FUNCTION core.partition_layout() RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE WHEN c.relkind = 'p' THEN 'partitioned'
        WHEN EXISTS (SELECT FROM pg_trigger t WHERE t.tgrelid = c.oid AND t.tgname = 'event_log_key') THEN 'converting' ELSE 'plain' END
    FROM pg_class c WHERE c.oid = 'core.event_log'::regclass
$$;

-- Sequence numbers of one partition.
CREATE FUNCTION core.partition_span() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$ SELECT 1000000000::bigint $$;

CREATE FUNCTION core.partition_last_number() RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT s.last_value FROM core.event_log_sequence_number_seq s
$$;

-- A month's partition opens an hour early. The previous one then has no event of this month, and archiving its month empties it.
CREATE FUNCTION core.partition_month() RETURNS date LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT date_trunc('month', (clock_timestamp() + interval '1 hour') AT TIME ZONE 'UTC')::date
$$;

-- NULL: the table was dropped.
CREATE FUNCTION core.partition_table(p_id integer) RETURNS regclass LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT to_regclass('core.event_log_' || p_id)
$$;

-- No locks that block. `room` is how many more events fit without maintenance.
CREATE FUNCTION core.partition_state() RETURNS TABLE (layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    number CONSTANT bigint := core.partition_last_number();
BEGIN
    layout := core.partition_layout();
    IF layout = 'partitioned' THEN
        SELECT count(core.partition_table(p.id)), greatest(max(p.end_sequence) - 1 - number, 0), to_char(max(p.month), 'YYYY-MM'),
            max(p.month) < date_trunc('month', (now() - interval '1 day') AT TIME ZONE 'UTC') OR max(p.first_sequence) <= number
        INTO partitions, room, month, overdue FROM core.event_log_partition p;
    END IF;
    RETURN NEXT;
END
$$;

-- --- the parts of maintenance; their callers have locked core.event_log_partition -----------------------------------------------

-- Rewrites the routines that search core.event_log by id, or returns false when none is left. A later migration may replace such a routine
-- with the text for a plain log: that text is correct here too, and the next maintenance adapts it.
CREATE FUNCTION core.partition_adapt_routines() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    routine record;
    adapted boolean := false;
BEGIN
    FOR routine IN SELECT p.oid, p.prosrc, CASE
            WHEN p.proname IN ('events_with_ids', 'event_position_of') THEN format('SELECT * FROM core.partition_%s($1)', p.proname)
            WHEN p.proname = 'events_after' THEN 'SELECT * FROM core.partition_events_after($1, $2)'
            WHEN p.proname = 'events_after_cursors' THEN 'SELECT * FROM core.partition_events_after_cursors($1, $2, $3)'
            WHEN p.proname = 'events_of_types'
                THEN 'SELECT * FROM core.partition_events_after_cursors($1, pg_catalog.array_fill($2, ARRAY[pg_catalog.cardinality($1)]), $3)'
            WHEN p.proname = 'events_of_type' THEN 'SELECT * FROM core.partition_events_after_cursors(ARRAY[$1], ARRAY[$2], $3)'
            WHEN p.proname = 'newest_event' THEN 'SELECT * FROM core.partition_newest_event()'
            WHEN p.proname = 'partition_open_from'
                THEN format('SELECT %s::bigint', (SELECT coalesce(max(o.first_sequence), 0) FROM core.event_log_partition o WHERE o.month IS NOT NULL))
            WHEN p.prokind = 'p' THEN replace(replace(p.prosrc, 'PERFORM FROM ONLY core.event_log WHERE false; ', ''),
                'FROM core.event_log e WHERE e.event_id =', 'FROM core.event_key e WHERE e.event_id =')
            ELSE regexp_replace(p.prosrc, 'core\.event_position e WHERE e\.event_id = ([\w.]+)', 'core.event_position_of(\1) e WHERE true', 'g') END AS source
        FROM pg_proc p WHERE p.pronamespace = 'core'::regnamespace AND p.proname IN ('events_with_ids', 'events_after', 'event_position_of', 'event_append',
            'event_append_one', 'event_append_sealed', 'event_append_one_sealed', 'aggregate_sequence_taken', 'lease_begin', 'lease_is_continuous',
            'cursors_advance', 'consumer_fail', 'dead_letters_take', 'events_after_cursors', 'events_of_types', 'events_of_type', 'newest_event',
            'partition_open_from')
    LOOP
        CONTINUE WHEN routine.source = routine.prosrc;
        EXECUTE replace(pg_get_functiondef(routine.oid), routine.prosrc, routine.source);
        adapted := true;
    END LOOP;
    RETURN adapted;
END
$$;

-- Leaves a table with the given owner and without any other role's privileges, which ALTER DEFAULT PRIVILEGES may have granted.
CREATE FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    grantee oid;
BEGIN
    EXECUTE format('ALTER TABLE %s OWNER TO %s', p_table, p_owner);
    FOR grantee IN SELECT a.grantee FROM pg_class c, aclexplode(c.relacl) a WHERE c.oid = p_table
        UNION SELECT a.grantee FROM pg_attribute t, aclexplode(t.attacl) a WHERE t.attrelid = p_table AND NOT t.attisdropped EXCEPT SELECT p_owner::oid
    LOOP
        EXECUTE format('REVOKE ALL ON %s FROM %s CASCADE', p_table, CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END);
    END LOOP;
END
$$;

-- Creates the table of a catalogue row. ATTACH blocks no reader or writer, and gives it the parent's indexes and row triggers.
CREATE FUNCTION core.partition_create(p_id integer) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name CONSTANT text := 'core.event_log_' || p_id;
    part core.event_log_partition;
BEGIN
    SELECT p.* INTO STRICT part FROM core.event_log_partition p WHERE p.id = p_id;
    EXECUTE format('CREATE TABLE %s (LIKE core.event_log INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS EXCLUDING STATISTICS)', name);
    PERFORM core.partition_reset_rights(name::regclass, (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    -- For id prefixes and plain SQL. The parent cannot have it, because it would not match the first partition's unique index.
    EXECUTE format('CREATE INDEX ON %s (event_id)', name);
    EXECUTE format('CREATE TRIGGER event_log_turn BEFORE INSERT ON %s EXECUTE FUNCTION core.take_event_log_turn()', name);
    EXECUTE format('CREATE TRIGGER event_log_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION core.refuse_change()', name);
    EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER event_log_turn, ENABLE ALWAYS TRIGGER event_log_append_only', name);
    EXECUTE format('ALTER TABLE core.event_log ATTACH PARTITION %s FOR VALUES FROM (%s) TO (%s)', name,
        CASE p_id WHEN 0 THEN 'MINVALUE' ELSE part.first_sequence::text END, part.end_sequence);
END
$$;

-- The end of a partition that has between one and two spans of room after p_number.
CREATE FUNCTION core.partition_end_after(p_number bigint) RETURNS bigint LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (p_number / core.partition_span() + 2) * core.partition_span()
$$;

-- Adds a partition after the last one: a span, or more where that is needed to reach p_number. Returns its id.
CREATE FUNCTION core.partition_extend(p_number bigint) RETURNS integer LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    added integer;
BEGIN
    INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
    SELECT max(p.id) + 1, max(p.end_sequence), core.partition_end_after(greatest(p_number, max(p.end_sequence) - 1)) FROM core.event_log_partition p
    RETURNING id INTO added;
    PERFORM core.partition_create(added);
    RETURN added;
END
$$;

-- Makes room before the sequence is moved to p_number. An unfinished conversion adds its bound again.
CREATE FUNCTION core.partition_cover(p_number bigint) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF p_number IS NULL OR core.partition_layout() = 'plain' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    IF core.partition_layout() = 'converting' THEN
        ALTER TABLE core.event_log DROP CONSTRAINT IF EXISTS event_log_bound;
        RETURN;
    END IF;
    WHILE (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= p_number LOOP
        PERFORM core.partition_extend(p_number);
    END LOOP;
END
$$;

DO $$
DECLARE
    definition CONSTANT text := pg_catalog.pg_get_functiondef('core.restore_apply(text, text, text, bigint)'::pg_catalog.regprocedure);
    jump CONSTANT text := 'IF minimum > 1 THEN PERFORM setval';
BEGIN
    IF pg_catalog.strpos(definition, jump) = 0 THEN RAISE EXCEPTION 'core.restore_apply was altered'; END IF;
    EXECUTE pg_catalog.replace(definition, jump, 'PERFORM core.partition_cover(minimum); ' || jump);
END
$$;

-- Opens this month's partition by moving the sequence into it, and returns its id; NULL: it is open already. Takes the append lock.
CREATE FUNCTION core.partition_open() RETURNS integer LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    this_month CONSTANT date := core.partition_month();
    clock_us CONSTANT bigint := extract(epoch FROM clock_timestamp()) * 1000000;
    number bigint := core.partition_last_number();
    here core.event_log_partition;
BEGIN
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    number := core.partition_last_number();
    SELECT p.* INTO here FROM core.event_log_partition p WHERE p.end_sequence > number ORDER BY p.first_sequence LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    -- Without a month it was reached by overflow, by a restore, or by a call that failed after its setval.
    IF here.month IS NOT NULL THEN
        -- A restore continues at the clock in microseconds, and relies on no earlier number being above the clock.
        IF clock_us BETWEEN number AND here.end_sequence THEN RETURN NULL; END IF;
        SELECT p.* INTO STRICT here FROM core.event_log_partition p WHERE p.first_sequence = here.end_sequence;
        PERFORM setval('core.event_log_sequence_number_seq', here.first_sequence);
    END IF;
    UPDATE core.event_log_partition p SET month = this_month WHERE p.id = here.id;
    PERFORM core.partition_adapt_routines();
    RETURN here.id;
END
$$;

-- Takes an exclusive lock, for which other sessions queue while it waits, and so waits only briefly. The weaker lock before it delays nobody,
-- and waits long enough for PostgreSQL to cancel an autovacuum. The short timeout stays for the caller, which must have a SET lock_timeout.
CREATE FUNCTION core.partition_lock(VARIADIC p_tables text[]) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name text;
BEGIN
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN SHARE UPDATE EXCLUSIVE MODE', name); END LOOP;
    PERFORM set_config('lock_timeout', '100ms', true);
    FOREACH name IN ARRAY p_tables LOOP EXECUTE format('LOCK TABLE ONLY %s IN ACCESS EXCLUSIVE MODE', name); END LOOP;
END
$$;

-- Takes one step towards a CHECK on the timestamps of each closed partition, by which the planner skips it. No row: all have one.
CREATE FUNCTION core.partition_close() RETURNS TABLE (step text, id integer) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    number CONSTANT bigint := core.partition_last_number();
    part record;
    earliest timestamptz;
    latest timestamptz;
BEGIN
    IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN; END IF;
    FOR part IN SELECT p.id, t.name, c.convalidated FROM core.event_log_partition p CROSS JOIN core.partition_table(p.id) t (name)
        LEFT JOIN pg_constraint c ON c.conrelid = t.name AND c.conname = 'event_log_closed'
        WHERE p.end_sequence <= number AND t.name IS NOT NULL AND c.convalidated IS NOT TRUE ORDER BY p.id
    LOOP
        IF NOT part.convalidated THEN
            EXECUTE format('ALTER TABLE %s VALIDATE CONSTRAINT event_log_closed', part.name);
            RETURN QUERY VALUES ('closed', part.id);
            RETURN;
        END IF;
        PERFORM core.partition_lock(part.name::text);
        EXECUTE format('SELECT min(e.timestamp), max(e.timestamp) FROM %s e', part.name) INTO earliest, latest;
        EXECUTE format('ALTER TABLE %s ADD CONSTRAINT event_log_closed CHECK ("timestamp" BETWEEN %L AND %L) NOT VALID', part.name,
            coalesce(earliest, 'infinity'), coalesce(latest, 'infinity'));
        RETURN QUERY VALUES ('closing', part.id);
        RETURN;
    END LOOP;
END
$$;

-- A snapshot that is older than a part of the archive looks for its events in the database, and would not notice a dropped partition.
-- Waits up to a second for the transactions that have a snapshot now; returns whether they have ended.
CREATE FUNCTION core.partition_outwait_readers() RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    readers text[];
BEGIN
    PERFORM pg_stat_clear_snapshot();
    readers := ARRAY(SELECT l.virtualxid FROM pg_locks l JOIN pg_stat_activity a ON a.pid = l.pid
        WHERE l.virtualxid = l.virtualtransaction AND a.datname = current_database() AND a.backend_xmin IS NOT NULL AND a.usesysid IS NOT NULL
            AND a.pid <> pg_backend_pid());
    FOR attempt IN 1..50 LOOP
        IF NOT EXISTS (SELECT FROM pg_locks l WHERE l.virtualxid = ANY (readers)) THEN RETURN true; END IF;
        PERFORM pg_sleep(0.02);
    END LOOP;
    RETURN false;
END
$$;

-- Drops the oldest partition if archiving has emptied it, and returns its id, or NULL. p_archived: no event up to this number is in the database.
CREATE FUNCTION core.partition_drop(p_archived bigint) RETURNS integer LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
DECLARE
    part core.event_log_partition;
    oldest bigint;
BEGIN
    SELECT p.* INTO part FROM core.event_log_partition p WHERE core.partition_table(p.id) IS NOT NULL ORDER BY p.first_sequence LIMIT 1;
    SELECT min(e.sequence_number) INTO oldest FROM core.event_log e WHERE e.sequence_number > p_archived;
    IF (oldest >= part.end_sequence) IS NOT TRUE THEN RETURN NULL; END IF;
    LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
    IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN NULL; END IF;
    EXECUTE format('SELECT min(e.sequence_number) FROM %s e', core.partition_table(part.id)) INTO oldest;
    IF oldest IS NOT NULL THEN RETURN NULL; END IF;
    IF NOT core.partition_outwait_readers() THEN RAISE lock_not_available; END IF;
    PERFORM core.partition_lock('core.event_log', core.partition_table(part.id)::text);
    EXECUTE format('DROP TABLE %s', core.partition_table(part.id));
    RETURN part.id;
END
$$;

-- --- entry points -----------------------------------------------------------------------------------------------------------

-- Does the next due step of maintenance and names it: created, opened, adapted, dropped, closing, closed; waiting (for a lock: call again), or done.
-- Each call needs a transaction of its own: a partition must be visible to all before the sequence moves into it.
CREATE FUNCTION core.partition_maintain(OUT step text, OUT id integer)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET lock_timeout = '3s' SET DateStyle = 'ISO' AS $$
DECLARE
    number bigint;
    archived bigint;
BEGIN
    step := 'done';
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    number := core.partition_last_number();
    IF (SELECT max(p.first_sequence) FROM core.event_log_partition p) <= number THEN
        SELECT 'created', core.partition_extend(number) INTO step, id;
        RETURN;
    END IF;
    id := core.partition_open();
    IF id IS NOT NULL THEN step := 'opened'; RETURN; END IF;
    IF core.partition_adapt_routines() THEN step := 'adapted'; RETURN; END IF;
    SELECT c.step, c.id INTO step, id FROM core.partition_close() c;
    IF FOUND THEN RETURN; END IF;
    SELECT max(a.last_sequence) INTO archived FROM core.archive_part a WHERE a.state = 'archived';
    IF archived IS NOT NULL THEN id := core.partition_drop(archived); END IF;
    step := CASE WHEN id IS NULL THEN 'done' ELSE 'dropped' END;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, id;
END
$$;

-- A partition that cannot be locked now is left to the next batch or to maintenance.
CREATE OR REPLACE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE NOWAIT;
    PERFORM core.partition_drop(p_last);
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RETURN;
END
$$;

-- The returning events may be outside a closed partition's range of timestamps; maintenance records it again.
CREATE OR REPLACE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = '3s' AS $$
DECLARE
    part record;
BEGIN
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    FOR part IN SELECT p.id, core.partition_table(p.id) AS name FROM core.event_log_partition p WHERE p.end_sequence > p_first AND p.first_sequence <= p_last LOOP
        IF part.name IS NULL THEN
            PERFORM core.partition_create(part.id);
        ELSIF EXISTS (SELECT FROM pg_constraint c WHERE c.conrelid = part.name AND c.conname = 'event_log_closed') THEN
            EXECUTE format('ALTER TABLE %s DROP CONSTRAINT event_log_closed', part.name);
        END IF;
    END LOOP;
END
$$;
