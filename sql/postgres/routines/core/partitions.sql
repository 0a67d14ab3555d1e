-- Maintaining and reading a partitioned log.

-- Takes one step towards a CHECK on the timestamps of each closed partition, by which the planner skips it. No row: all
-- have one.
CREATE OR REPLACE FUNCTION core.partition_close() RETURNS TABLE (step text, id integer)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    number CONSTANT bigint := core.partition_last_number();
    part record;
    earliest timestamptz;
    latest timestamptz;
BEGIN
    IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN; END IF;
    FOR part IN
        SELECT p.id, t.name, c.convalidated
        FROM core.event_log_partition p
        CROSS JOIN core.partition_table(p.id) t (name)
        LEFT JOIN pg_constraint c ON c.conrelid = t.name AND c.conname = 'event_log_closed'
        WHERE p.end_sequence <= number AND t.name IS NOT NULL AND c.convalidated IS NOT TRUE
        ORDER BY p.id
    LOOP
        IF NOT part.convalidated THEN
            EXECUTE format('ALTER TABLE %s VALIDATE CONSTRAINT event_log_closed', part.name);
            RETURN QUERY VALUES ('closed', part.id);
            RETURN;
        END IF;
        PERFORM core.partition_lock(part.name::text);
        EXECUTE format('SELECT min(e.timestamp), max(e.timestamp) FROM %s e', part.name) INTO earliest, latest;
        EXECUTE format('ALTER TABLE %s ADD CONSTRAINT event_log_closed CHECK ("timestamp" BETWEEN %L AND %L) NOT VALID',
            part.name, coalesce(earliest, 'infinity'), coalesce(latest, 'infinity'));
        RETURN QUERY VALUES ('closing', part.id);
        RETURN;
    END LOOP;
END
$$;

-- Makes room before the sequence is moved to p_number. An unfinished conversion adds its bound again.
CREATE OR REPLACE FUNCTION core.partition_cover(p_number bigint) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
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

-- Creates the table of a catalogue row, unless it is there. ATTACH blocks no reader or writer, and gives it the
-- parent's indexes and row triggers.
CREATE OR REPLACE FUNCTION core.partition_create(p_id integer) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    name CONSTANT text := 'core.event_log_' || p_id;
    part core.event_log_partition;
    attach text;
BEGIN
    SELECT p.* INTO STRICT part FROM core.event_log_partition p WHERE p.id = p_id;
    attach := format('ALTER TABLE core.event_log ATTACH PARTITION %s FOR VALUES FROM (%s) TO (%s)', name,
        CASE p_id WHEN 0 THEN 'MINVALUE' ELSE part.first_sequence::text END, part.end_sequence);
    IF core.partition_table(p_id) IS NOT NULL THEN RETURN; END IF;
    IF to_regclass(name) IS NOT NULL THEN
        RAISE EXCEPTION '% is not a partition of the log, which needs that name: rename it, or run %', name, attach
            USING ERRCODE = 'TL040';
    END IF;
    EXECUTE format(
        'CREATE TABLE %s (LIKE core.event_log INCLUDING ALL EXCLUDING INDEXES EXCLUDING COMMENTS EXCLUDING STATISTICS)',
        name);
    PERFORM core.partition_reset_rights(name::regclass,
        (SELECT c.relowner FROM pg_class c WHERE c.oid = 'core.event_log_partition'::regclass));
    -- For id prefixes and plain SQL. The parent cannot have it, because it would not match the first partition's unique
    -- index.
    EXECUTE format('CREATE INDEX ON %s (event_id)', name);
    EXECUTE format('CREATE TRIGGER event_log_turn BEFORE INSERT ON %s EXECUTE FUNCTION core.take_event_log_turn()',
        name);
    EXECUTE format('CREATE TRIGGER event_log_append_only BEFORE UPDATE OR DELETE OR TRUNCATE ON %s EXECUTE FUNCTION '
        'core.refuse_change()',
        name);
    EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER event_log_turn, ENABLE ALWAYS TRIGGER event_log_append_only',
        name);
    -- A partition does not inherit its replica identity, and must have the parent's when changes are published under
    -- the parent's name.
    IF (SELECT c.relreplident FROM pg_class c WHERE c.oid = 'core.event_log'::regclass) = 'f' THEN
        EXECUTE format('ALTER TABLE %s REPLICA IDENTITY FULL', name);
    END IF;
    EXECUTE attach;
END
$$;

-- Drops the oldest partition that archiving has emptied and that nothing is attached to, and returns its id, or NULL.
CREATE OR REPLACE FUNCTION core.partition_drop(p_archived bigint) RETURNS integer
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    oldest CONSTANT bigint := (
        SELECT min(e.sequence_number)
        FROM core.event_log e
        WHERE e.sequence_number > p_archived);
    part record;
    held bigint;
    dropping boolean := false;
BEGIN
    FOR part IN
        SELECT p.id, t.name
        FROM core.event_log_partition p
        CROSS JOIN core.partition_table(p.id) t (name)
        WHERE p.end_sequence <= oldest
            AND t.name IS NOT NULL
            AND t.name NOT IN (SELECT a.relation FROM core.log_attachments('drop') a)
        ORDER BY p.first_sequence
    LOOP
        LOCK TABLE core.archive_part IN SHARE ROW EXCLUSIVE MODE;
        IF EXISTS (SELECT FROM core.archive_part a WHERE a.state = 'restoring') THEN RETURN NULL; END IF;
        EXECUTE format('SELECT min(e.sequence_number) FROM %s e', part.name) INTO held;
        IF held IS NOT NULL THEN RETURN NULL; END IF;
        IF NOT core.partition_outwait_readers() THEN RAISE lock_not_available; END IF;
        PERFORM core.partition_lock('core.event_log', part.name::text);
        IF EXISTS (SELECT FROM core.log_attachments('drop') a WHERE a.relation = part.name) THEN
            RAISE lock_not_available;
        END IF;
        dropping := true;
        EXECUTE format('DROP TABLE %s', part.name);
        RETURN part.id;
    END LOOP;
    RETURN NULL;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    RAISE;
WHEN OTHERS THEN
    -- A dependent object or an event trigger has refused the drop, with any SQLSTATE. That must not undo the removal of
    -- the rows.
    IF dropping THEN RETURN NULL; END IF;
    RAISE;
END
$$;

-- The end of a partition that has between one and two spans of room after p_number.
CREATE OR REPLACE FUNCTION core.partition_end_after(p_number bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT (p_number / core.partition_span() + 2) * core.partition_span()
$$;

-- core.event_position_of for a partitioned log. Reads only the partition that core.event_key points to.
CREATE OR REPLACE FUNCTION core.partition_event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    number CONSTANT bigint := (SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = p_id);
BEGIN
    IF number IS NOT NULL THEN
        RETURN QUERY EXECUTE 'SELECT * FROM core.event_position WHERE sequence_number = $1' USING number;
    END IF;
END
$$;

-- core.events_after for a partitioned log.
-- Reads two partitions at a time, which at the end of the log are the open one and the spare.
CREATE OR REPLACE FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    highest CONSTANT bigint := 9223372036854775807;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND p_after < highest LOOP
        upto := coalesce((
            SELECT p.first_sequence - 1
            FROM core.event_log_partition p
            WHERE p.first_sequence > p_after + 1
            ORDER BY p.first_sequence OFFSET 1
            LIMIT 1),
            highest);
        RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, '
            'correlacao_id, payload, criado_em, tenant_id, '
            'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, '
            'digest, sealed '
            'FROM core.event_log WHERE sequence_number > $1 AND sequence_number <= $2 ORDER BY sequence_number LIMIT '
            '$3' USING p_after,
            upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        p_after := upto;
    END LOOP;
END
$$;

-- core.events_after_cursors for a partitioned log.
-- Reads the closed partitions in ranges that double until the page is full, and the others with a kept plan.
CREATE OR REPLACE FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint)
    RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100 SET plan_cache_mode = force_generic_plan SET enable_sort = on AS $$
DECLARE
    read_to bigint := (SELECT min(c) FROM unnest(p_cursors) c);
    partitions integer := 1;
    upto bigint;
    got bigint;
BEGIN
    WHILE p_limit > 0 AND read_to < core.partition_open_from() - 1 LOOP
        upto := least(core.partition_open_from(), (
            SELECT p.first_sequence
            FROM core.event_log_partition p
            WHERE p.first_sequence > read_to + 1
            ORDER BY p.first_sequence OFFSET partitions - 1
            LIMIT 1))
            - 1;
        RETURN QUERY EXECUTE $query$
            SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id,
                e.payload, e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key,
                e.aggregate_sequence, e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
            FROM (
                SELECT s.sequence_number
                FROM (SELECT DISTINCT unnest($1) AS tipo, unnest($2) AS after) t
                CROSS JOIN LATERAL (
                    SELECT l.sequence_number
                    FROM core.event_log l
                    WHERE l.tipo = ANY (ARRAY[t.tipo])
                        AND l.sequence_number > t.after
                        AND l.sequence_number BETWEEN $3 AND $4
                    ORDER BY l.tipo, l.sequence_number
                    LIMIT $5) s
                ORDER BY s.sequence_number
                LIMIT $5) page
            JOIN core.event_log e ON e.sequence_number = page.sequence_number AND e.sequence_number BETWEEN $3 AND $4
            ORDER BY page.sequence_number
        $query$ USING p_types, p_cursors, read_to + 1, upto, p_limit;
        GET DIAGNOSTICS got = ROW_COUNT;
        p_limit := p_limit - got;
        read_to := upto;
        partitions := partitions * 2;
    END LOOP;
    IF p_limit <= 0 THEN RETURN; END IF;
    RETURN QUERY
        SELECT e.sequence_number, e.event_id, e.tipo, e.versao_schema, e.timestamp, e.origem, e.correlacao_id,
            e.payload, e.criado_em, e.tenant_id, e.company_id, e.aggregate_type, e.aggregate_key, e.aggregate_sequence,
            e.causation_id, e.traceparent, e.tracestate, e.digest, e.sealed
        FROM (
            SELECT s.sequence_number
            FROM (SELECT DISTINCT unnest(p_types) AS tipo, unnest(p_cursors) AS after) t
            CROSS JOIN LATERAL (
                SELECT l.sequence_number
                FROM core.event_log l
                WHERE l.tipo = ANY (ARRAY[t.tipo])
                    AND l.sequence_number > t.after
                    AND l.sequence_number >= core.partition_open_from()
                ORDER BY l.tipo, l.sequence_number
                LIMIT p_limit) s
            ORDER BY s.sequence_number
            LIMIT p_limit) page
        JOIN core.event_log e
            ON e.sequence_number = page.sequence_number AND e.sequence_number >= core.partition_open_from()
        ORDER BY page.sequence_number;
END
$$;

-- core.events_with_ids for a partitioned log. Reads only the partitions that core.event_key points to.
CREATE OR REPLACE FUNCTION core.partition_events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    numbers CONSTANT bigint[] := ARRAY(SELECT k.sequence_number FROM core.event_key k WHERE k.event_id = ANY (p_ids));
BEGIN
    RETURN QUERY EXECUTE 'SELECT sequence_number, event_id, tipo, versao_schema, "timestamp", origem, correlacao_id, '
        'payload, criado_em, tenant_id, '
        'company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate, '
        'digest, sealed '
        'FROM core.event_log WHERE sequence_number = ANY ($1)' USING numbers;
END
$$;

-- Adds a partition after the last one: a span, or more where that is needed to reach p_number. Returns its id.
CREATE OR REPLACE FUNCTION core.partition_extend(p_number bigint) RETURNS integer
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    added integer;
BEGIN
    INSERT INTO core.event_log_partition (id, first_sequence, end_sequence)
    SELECT max(p.id) + 1, max(p.end_sequence), core.partition_end_after(greatest(p_number, max(p.end_sequence) - 1))
    FROM core.event_log_partition p
    RETURNING id
    INTO added;
    PERFORM core.partition_create(added);
    RETURN added;
END
$$;

-- Whether the partitions are the publisher's to maintain. A subscription that is disabled counts until a step of
-- `trilha restore` is taken here.
CREATE OR REPLACE FUNCTION core.partition_follows() RETURNS boolean
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (
        SELECT FROM pg_subscription_rel r
        JOIN pg_subscription s ON s.oid = r.srsubid
        WHERE r.srrelid = 'core.event_log_partition'::regclass
            AND (s.subenabled
                OR NOT EXISTS (SELECT FROM core.restore_step t WHERE t.identity = core.restore_identity())))
$$;

-- The last value of the log's sequence.
CREATE OR REPLACE FUNCTION core.partition_last_number() RETURNS bigint
    LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT s.last_value FROM core.event_log_sequence_number_seq s
$$;

-- Does the next due step of maintenance and names it: created, opened, adapted, dropped, closing, closed; waiting (for
-- a lock: call again), or done. Each call needs a transaction of its own: a partition must be visible to all before the
-- sequence moves into it. Missing tables come first, so that no range is opened without one. On a subscriber nothing
-- else is done: its rows would conflict with the publisher's.
CREATE OR REPLACE FUNCTION core.partition_maintain(OUT step text, OUT id integer)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on
    SET lock_timeout = '3s' SET DateStyle = 'ISO' AS $$
DECLARE
    number bigint;
    archived bigint;
BEGIN
    step := 'done';
    IF core.partition_layout() <> 'partitioned' THEN RETURN; END IF;
    LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE;
    id := core.partition_missing();
    IF id IS NOT NULL THEN
        PERFORM core.partition_create(id);
        step := 'created';
        RETURN;
    END IF;
    IF core.partition_follows() THEN RETURN; END IF;
    IF core.sequence_advance('core.event_log', 'sequence_number', false) THEN
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    END IF;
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
    SELECT max(a.last_sequence)
    INTO archived
    FROM core.archive_part a
    WHERE a.state = 'archived';
    IF archived IS NOT NULL THEN id := core.partition_drop(archived); END IF;
    step := CASE WHEN id IS NULL THEN 'done' ELSE 'dropped' END;
EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
    SELECT 'waiting', NULL INTO step, id;
END
$$;

-- The first range that lacks its table although archiving has not emptied it; NULL: none.
CREATE OR REPLACE FUNCTION core.partition_missing() RETURNS integer
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT min(p.id)
    FROM core.event_log_partition p
    WHERE core.partition_table(p.id) IS NULL
        AND p.end_sequence > least(
            (SELECT max(o.first_sequence) FROM core.event_log_partition o WHERE o.month IS NOT NULL),
            (SELECT min(e.sequence_number) FROM core.event_log e))
$$;

-- The month whose partition should be open.
-- A month's partition opens an hour early. The previous one then has no event of this month, and archiving its month
-- empties it.
CREATE OR REPLACE FUNCTION core.partition_month() RETURNS date LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT date_trunc('month', (clock_timestamp() + interval '1 hour') AT TIME ZONE 'UTC')::date
$$;

-- core.newest_event for a partitioned log. Reads the closed partitions only if the open one is empty.
CREATE OR REPLACE FUNCTION core.partition_newest_event() RETURNS TABLE (sequence_number bigint, event_id uuid)
    LANGUAGE plpgsql STABLE ROWS 1 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN QUERY
        SELECT e.sequence_number, e.event_id
        FROM core.event_log e
        WHERE e.sequence_number >= core.partition_open_from()
        ORDER BY e.sequence_number DESC
        LIMIT 1;
    IF NOT FOUND THEN
        RETURN QUERY
            SELECT e.sequence_number, e.event_id
            FROM core.event_log e
            ORDER BY e.sequence_number DESC
            LIMIT 1;
    END IF;
END
$$;

-- Opens this month's partition by moving the sequence into it, and returns its id; NULL: it is open already. Takes the
-- append lock.
CREATE OR REPLACE FUNCTION core.partition_open() RETURNS integer
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    this_month CONSTANT date := core.partition_month();
    clock_us CONSTANT bigint := extract(epoch FROM clock_timestamp()) * 1000000;
    number bigint := core.partition_last_number();
    here core.event_log_partition;
BEGIN
    SELECT p.*
    INTO here
    FROM core.event_log_partition p
    WHERE p.end_sequence > number
    ORDER BY p.first_sequence
    LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
    number := core.partition_last_number();
    SELECT p.*
    INTO here
    FROM core.event_log_partition p
    WHERE p.end_sequence > number
    ORDER BY p.first_sequence
    LIMIT 1;
    IF here.month >= this_month THEN RETURN NULL; END IF;
    -- Without a month it was reached by overflow, by a restore, or by a call that failed after its setval.
    IF here.month IS NOT NULL THEN
        -- A restore continues at the clock in microseconds, and relies on no earlier number being above the clock.
        IF clock_us BETWEEN number AND here.end_sequence THEN RETURN NULL; END IF;
        SELECT p.*
        INTO STRICT here
        FROM core.event_log_partition p
        WHERE p.first_sequence = here.end_sequence;
        PERFORM setval('core.event_log_sequence_number_seq', here.first_sequence);
    END IF;
    UPDATE core.event_log_partition p SET month = this_month WHERE p.id = here.id;
    PERFORM core.partition_adapt_routines();
    RETURN here.id;
END
$$;

-- Where the open partition begins. Maintenance replaces the constant, by which a kept plan leaves out the closed
-- partitions. Any value is correct.
CREATE OR REPLACE FUNCTION core.partition_open_from() RETURNS bigint LANGUAGE sql IMMUTABLE AS $$SELECT 0::bigint$$;

-- Sequence numbers of one partition.
CREATE OR REPLACE FUNCTION core.partition_span() RETURNS bigint
    LANGUAGE sql IMMUTABLE AS $$
    SELECT 1000000000::bigint
$$;

-- The table of a partition.
-- NULL: the table was dropped, detached or never created.
CREATE OR REPLACE FUNCTION core.partition_table(p_id integer) RETURNS regclass
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT i.inhrelid::regclass
    FROM pg_inherits i
    WHERE i.inhrelid = to_regclass('core.event_log_' || p_id) AND i.inhparent = 'core.event_log'::regclass
$$;
