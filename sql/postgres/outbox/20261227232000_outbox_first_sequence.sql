-- A purge may delete idle aggregates. The outbox then cannot tell a new aggregate from one that returns, so both start above every sequence that was deleted.

-- outbox_routing gets no copy: altering it would deadlock with producers, who hold it while they wait for the tables that this upgrade has locked.
ALTER TABLE {{p}}outbox_state ADD COLUMN first_sequence bigint NOT NULL DEFAULT 1;

-- first_sequence - 1, outside any snapshot; unset until an aggregate is deleted. A purge sets it before it deletes, and a producer reads it after it has
-- inserted an aggregate, so it also covers a purge that commits during the enqueue or after the producer's snapshot.
CREATE SEQUENCE {{p}}outbox_highest_purged;

-- How many sequences are behind their tables, as after logical replication. With p_move it advances them.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_sequences(p_move boolean) RETURNS bigint LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT count(*) FILTER (WHERE {{p}}outbox_sequence_advance(t.name::regclass, t.id, p_move))
        + (SELECT count(CASE WHEN p_move THEN setval('{{p}}outbox_highest_purged', s.first_sequence - 1) ELSE 0 END) FROM {{p}}outbox_state s
            WHERE s.id = 1 AND s.first_sequence - 1 > coalesce(pg_sequence_last_value('{{p}}outbox_highest_purged'), 0))
    FROM (VALUES ('{{p}}outbox_aggregate', 'aggregate_id'), ('{{p}}outbox_operation', 'id'), ('{{p}}outbox_receipt', 'id'), ('{{p}}outbox_upkeep', 'id'),
        ('{{p}}outbox_service_change', 'id'), ('{{p}}inbox_repeat', 'id')) t (name, id)
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL, causation_id uuid DEFAULT NULL,
    traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    targets bigint; -- parameters are read as outbox_enqueue.NAME: bare names are columns
    aggregate bigint;
    sequence bigint;
    at timestamptz;
    woken bigint;
    range_start text;
    minimum bigint;
    highest_purged bigint;
    wants_keys boolean;
    has_keys boolean;
    enqueued {{p}}outbox_enqueued;
BEGIN
    BEGIN
        IF (pg_column_size(ARRAY[outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
                outbox_enqueue.origin, outbox_enqueue.origin]) <= 248 -- 48 bytes of headers and at most 200 of text, so origin has at most 100
            AND '' NOT IN (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type, outbox_enqueue.origin)
            AND outbox_enqueue.version COLLATE "C" ~ '^[1-9]?[0-9][.][1-9]?[0-9][.][1-9]?[0-9]$' AND outbox_enqueue.correlation_id IS NOT NULL
            AND octet_length(outbox_enqueue.payload) <= 1048576 AND json_typeof(outbox_enqueue.payload::json) = 'object') IS NOT TRUE THEN
            RAISE data_exception;
        ELSIF outbox_enqueue.company_id IS NOT NULL OR outbox_enqueue.traceparent IS NOT NULL OR outbox_enqueue.occurred_at IS NOT NULL
                OR outbox_enqueue.message_id IS NOT NULL THEN
            IF outbox_enqueue.message_id IS NOT NULL THEN PERFORM {{p}}outbox_delayed_check_id(outbox_enqueue.message_id); END IF;
            IF NOT (coalesce(octet_length(outbox_enqueue.company_id) BETWEEN 1 AND 255, true)
                AND coalesce(outbox_enqueue.traceparent COLLATE "C" LIKE '__-________________________________-________________-__'
                    AND outbox_enqueue.traceparent COLLATE "C" ~ '^[0-9a-f]+-[0-9a-f]+-[0-9a-f]+-[0-9a-f]+$', true) -- counted characters cost a state each
                AND coalesce(date_part('year', outbox_enqueue.occurred_at) BETWEEN 2 AND 9998, true)) THEN
                RAISE data_exception;
            END IF;
        END IF;
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
        PERFORM {{p}}outbox_message_check(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key,
            outbox_enqueue.message_type, outbox_enqueue.version, outbox_enqueue.payload, outbox_enqueue.origin, outbox_enqueue.correlation_id,
            outbox_enqueue.company_id, outbox_enqueue.traceparent, outbox_enqueue.occurred_at);
        PERFORM {{p}}outbox_delayed_check_id(outbox_enqueue.message_id);
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys INTO range_start, targets, minimum, wants_keys
    FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;
    minimum := greatest(minimum, coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint,
        {{p}}outbox_identity_notice()));

    INSERT INTO {{p}}outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, minimum, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys,
        CASE WHEN k.xmax = 0 THEN pg_sequence_last_value('{{p}}outbox_highest_purged') END -- only for a row that was inserted
    INTO aggregate, sequence, at, woken, has_keys, highest_purged;
    IF highest_purged >= sequence THEN -- a purge may have deleted an earlier row of this aggregate
        sequence := highest_purged + 1;
        UPDATE {{p}}outbox_aggregate k SET last_sequence = sequence WHERE k.aggregate_id = aggregate;
    END IF;
    IF (wants_keys OR has_keys OR sequence & 31 = 0 OR current_setting('transaction_isolation') <> 'read committed') IS NOT FALSE THEN -- NULL: deferred
        SELECT x.aggregate, x.sequence, x.at, x.woken INTO aggregate, sequence, at, woken
        FROM {{p}}outbox_enqueue_special(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, targets, wants_keys,
            aggregate, sequence, at, woken, has_keys) x;
    END IF;
    IF woken <> 0 THEN
        IF woken = 1 THEN -- only the first destination, as in every outbox that has one: no need to read outbox_destination
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            VALUES (0, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence);
        ELSE
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            SELECT d.destination, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence
            FROM {{p}}outbox_destination d WHERE (woken >> d.destination) & 1 = 1;
        END IF;
    END IF;
    INSERT INTO {{p}}outbox_message AS m (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (aggregate, sequence, targets, at, coalesce(outbox_enqueue.message_id, {{p}}outbox_message_id()), outbox_enqueue.tenant_id,
        outbox_enqueue.company_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
        outbox_enqueue.version, outbox_enqueue.origin, outbox_enqueue.correlation_id, outbox_enqueue.causation_id, outbox_enqueue.traceparent,
        coalesce(outbox_enqueue.occurred_at, at), outbox_enqueue.payload)
    RETURNING m.message_id, m.aggregate_sequence INTO enqueued;
    RETURN enqueued;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = 0 AS $$
BEGIN
    PERFORM set_config('lock_timeout', p_wait, true);
    INSERT INTO {{p}}outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, 0, clock_timestamp(), 0, 0) ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET woken = 0 WHERE false;
    IF FOUND THEN -- it was inserted
        UPDATE {{p}}outbox_aggregate k SET last_sequence = f.highest
        FROM (SELECT greatest(s.first_sequence - 1, pg_sequence_last_value('{{p}}outbox_highest_purged')) FROM {{p}}outbox_state s WHERE s.id = 1) f (highest)
        WHERE k.tenant_id = p_tenant COLLATE "C" AND k.aggregate_type = p_type COLLATE "C" AND k.aggregate_key = p_key COLLATE "C" AND f.highest > 0;
    END IF;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_import_follow_minimum() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM {{p}}outbox_state s),
        coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice()));
    IF TG_OP = 'INSERT' AND (SELECT s.first_sequence > 1 FROM {{p}}outbox_state s WHERE s.id = 1) THEN -- a new aggregate does not start at 1
        NEW.imported := greatest(NEW.imported, (SELECT a.last_sequence FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key)
                AND NOT EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence < a.last_sequence)
                AND NOT EXISTS (SELECT FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id)));
    END IF;
    RETURN NEW;
END
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_identity_notice() RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    minimum bigint;
BEGIN
    -- One statement, and so one snapshot: the messages of a session that has jumped are visible only together with its record.
    WITH seen AS MATERIALIZED (
        SELECT k.known, {{p}}outbox_identity_difference(k.known, present) AS difference, c.generation, greatest(c.minimum, t.minimum_sequence) AS minimum
        FROM {{p}}outbox_identity_known() k (known), {{p}}outbox_state t,
            (SELECT coalesce(max(i.generation), 0), max(i.next_sequence) FROM {{p}}outbox_identity_change i) c (generation, minimum)),
    recorded AS (
        INSERT INTO {{p}}outbox_identity_change (generation, after_step, previous, identity, next_sequence, newest_at)
        SELECT s.generation + 1, (SELECT max(r.id) FROM {{p}}outbox_restore_step r), s.known, present,
            -- A copy of an empty template is a new outbox, and starts at 1.
            CASE WHEN s.difference <> 'database' OR (s.difference IS NOT NULL AND (EXISTS (SELECT FROM {{p}}outbox_aggregate)
                    OR EXISTS (SELECT FROM {{p}}outbox_state o WHERE o.first_sequence > 1) OR EXISTS (SELECT FROM {{p}}outbox_delayed)))
                THEN {{p}}outbox_jump_target(s.minimum) END,
            CASE WHEN s.difference IS NOT NULL THEN coalesce({{p}}outbox_newest_write(), (SELECT max(r.at) FROM {{p}}outbox_restore_step r)) END
        FROM seen s WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence)
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1) INTO minimum;
    RETURN set_config('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, minimum::text, false);
END
$$;
