-- The functions that must know of delayed messages.

-- As in 20261227020000_outbox_identity, and refuses the id of a delayed message.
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
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys INTO aggregate, sequence, at, woken, has_keys;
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

-- As in 20261225020300_outbox_leases. For a message that was delayed, created_at is when its producer wrote it.
CREATE OR REPLACE FUNCTION {{p}}outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint,
    p_tenants text[], p_types text[], p_keys text[], p_dues timestamptz[], p_server timestamptz)
    RETURNS TABLE (lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, payload text, revision bigint,
        guarded boolean, held_by text, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN
        p_aggregates := ARRAY(SELECT (SELECT l.aggregate_id FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = u.tenant_id COLLATE "C"
                AND l.due_at = u.due_at AND l.aggregate_id = u.aggregate_id AND l.state <> 'X')
            FROM unnest(p_aggregates, p_tenants, p_dues) WITH ORDINALITY u (aggregate_id, tenant_id, due_at, lane) ORDER BY u.lane);
    END IF;
    SELECT EXISTS (SELECT FROM {{p}}outbox_revision), EXISTS (SELECT FROM {{p}}outbox_path), nullif(EXISTS (SELECT FROM {{p}}outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
        m.causation_id, m.traceparent, m.occurred_at,
        CASE WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
            ELSE {{p}}outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision, m.payload, small, p_bytes) END,
        m.revision, any_grant, CASE WHEN any_path THEN {{p}}outbox_path_holder(m.message_type) END,
        nullif(m.created_at, m.occurred_at)
    FROM (SELECT u.aggregate_id, u.head, p_tenants[u.lane] AS tenant_id, p_types[u.lane] AS aggregate_type, p_keys[u.lane] AS aggregate_key,
            u.lane - 1 AS lane, CASE WHEN u.head > 1 THEN coalesce(
            (SELECT i.aggregate_sequence FROM {{p}}outbox_message i
                WHERE i.aggregate_id = u.aggregate_id AND i.aggregate_sequence < u.head AND (i.destinations >> p_destination) & 1 = 1
                    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation d WHERE d.aggregate_id = i.aggregate_id
                        AND d.aggregate_sequence = i.aggregate_sequence AND d.destination = p_destination AND d.action = 'trilha.outbox-message.discarded')
                ORDER BY i.aggregate_sequence DESC LIMIT 1),
            {{p}}outbox_last_purged(p_destination, u.aggregate_id)) END AS previous
        FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x -- OFFSET: once a lane, not once a message
    CROSS JOIN LATERAL (SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin, j.correlation_id, j.causation_id,
            j.traceparent, j.occurred_at, coalesce(j.written_at, j.created_at) AS created_at, j.payload,
            CASE WHEN any_revision THEN (SELECT r.revision FROM {{p}}outbox_revision r
                WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence ORDER BY r.revision DESC LIMIT 1) END AS revision
        FROM {{p}}outbox_message j WHERE j.aggregate_id = x.aggregate_id AND j.aggregate_sequence >= x.head
            AND j.tenant_id = x.tenant_id AND j.aggregate_type = x.aggregate_type AND j.aggregate_key = x.aggregate_key
            AND (j.destinations >> p_destination) & 1 = 1 ORDER BY j.aggregate_sequence LIMIT p_run) m;
END
$$;

-- As in 20261227120000_outbox_subjects, and counts delayed messages and their writers.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text) RETURNS integer
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH added AS (INSERT INTO {{p}}outbox_subject_search (id, subject_id, user_name, reason) VALUES (p_search, p_subject, p_user, p_reason)
        ON CONFLICT (id) DO NOTHING RETURNING id)
    SELECT CASE WHEN EXISTS (SELECT FROM added) THEN (EXISTS (SELECT FROM {{p}}outbox_message) OR EXISTS (SELECT FROM {{p}}outbox_delayed))::integer
        WHEN EXISTS (WITH held AS MATERIALIZED (SELECT * FROM pg_locks l WHERE l.granted)
            SELECT FROM held w JOIN held x USING (virtualtransaction), {{p}}outbox_subject_search s
            WHERE w.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                AND w.relation IN ('{{p}}outbox_message'::regclass, '{{p}}outbox_delayed'::regclass)
                AND w.mode = 'RowExclusiveLock' AND x.mode = 'ExclusiveLock' AND s.id = p_search AND age(x.transactionid) > age(s.xmin)) THEN -2
        ELSE -1 END
$$;

-- As in 20261227120000_outbox_subjects, with the time at which the producer wrote each message.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text, version text, origin text,
        aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT {{p}}outbox_subject_check(p_search);
    SELECT m.aggregate_id, m.aggregate_sequence, m.message_id, m.tenant_id, m.message_type, m.version, m.origin, m.aggregate_key,
        (extract(epoch FROM coalesce(m.written_at, m.created_at)) * 1000000)::bigint,
        coalesce(r.revision, 1), CASE WHEN m.wanted THEN coalesce(r.payload, m.payload) END,
        CASE WHEN m.wanted AND r.revision IS NOT NULL THEN array_to_json(m.payload || ARRAY(SELECT e.payload FROM {{p}}outbox_revision e
            WHERE e.aggregate_id = m.aggregate_id AND e.aggregate_sequence = m.aggregate_sequence AND e.revision < r.revision ORDER BY e.revision))::text END
    FROM (SELECT w.* FROM (SELECT j.*, p_tenant IS NULL OR j.tenant_id = p_tenant COLLATE "C" AS wanted,
                row_number() OVER (ORDER BY j.aggregate_id, j.aggregate_sequence) AS n
            FROM {{p}}outbox_message j WHERE (j.aggregate_id, j.aggregate_sequence) > (p_aggregate, p_sequence)
            ORDER BY j.aggregate_id, j.aggregate_sequence LIMIT 5000) w WHERE w.wanted OR w.n = 5000 LIMIT p_limit) m
    LEFT JOIN LATERAL (SELECT v.revision, v.payload FROM {{p}}outbox_revision v WHERE v.aggregate_id = m.aggregate_id
        AND v.aggregate_sequence = m.aggregate_sequence ORDER BY v.revision DESC LIMIT 1) r ON true
    ORDER BY m.aggregate_id, m.aggregate_sequence
$$;

CREATE OR REPLACE FUNCTION {{p}}outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*) FROM jsonb_array_elements(p_erasures) e
    WHERE CASE WHEN NOT EXISTS (SELECT FROM {{p}}outbox_subject_erasure x WHERE x.subject_id = e ->> 0 AND x.erased_us >= (e ->> 1)::bigint)
        THEN (e ->> 1)::bigint >= (SELECT extract(epoch FROM least((SELECT min(coalesce(m.written_at, m.created_at)) FROM {{p}}outbox_message m),
            (SELECT min(d.written_at) FROM {{p}}outbox_delayed d),
            (SELECT min(i.accepted_at) FROM {{p}}inbox_message i WHERE i.result IS NOT NULL))) * 1000000) END
$$;

-- As in 20261227030100_outbox_copy, and removes the delayed messages, which it counts as unsettled, and the answers of 20261227200000_outbox_answers.
CREATE OR REPLACE FUNCTION {{p}}outbox_copy_detach(p_dry_run boolean, p_user text, p_reason text, OUT messages bigint, OUT unsettled bigint)
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    IF NOT p_dry_run THEN
        LOCK TABLE {{p}}outbox_restore_step IN SHARE ROW EXCLUSIVE MODE;
        LOCK TABLE {{p}}outbox_delayed, {{p}}outbox_aggregate, {{p}}outbox_lane, {{p}}outbox_message IN ACCESS EXCLUSIVE MODE;
    END IF;
    SELECT count(*) INTO messages FROM {{p}}outbox_message;
    SELECT coalesce(sum(d.unsettled), 0) INTO unsettled FROM {{p}}outbox_restore_destinations() d;
    SELECT messages + count(*), unsettled + count(*) INTO messages, unsettled FROM {{p}}outbox_delayed;
    IF p_dry_run THEN RETURN; END IF;
    TRUNCATE {{p}}outbox_message, {{p}}outbox_lane, {{p}}outbox_lane_key, {{p}}outbox_delivery, {{p}}outbox_purged, {{p}}outbox_attempt, {{p}}outbox_lost,
        {{p}}outbox_worker, {{p}}outbox_delayed, {{p}}outbox_answer;
    UPDATE {{p}}outbox_aggregate a SET awake = 0 WHERE a.awake <> 0 AND NOT a.lane_keys;
    UPDATE {{p}}outbox_revision r SET payload = NULL WHERE r.payload IS NOT NULL;
    UPDATE {{p}}outbox_breaker b SET probe_at = least(b.probe_at, clock_timestamp()), retry_at = NULL, version = b.version + 1 WHERE b.probe_at IS NOT NULL;
    INSERT INTO {{p}}outbox_restore_step (id, action, identity, unsettled, user_name, reason)
    VALUES ((SELECT max(s.id) + 1 FROM {{p}}outbox_restore_step s), 'detached', {{p}}outbox_restore_identity(), outbox_copy_detach.unsettled, p_user, p_reason);
END
$$;

-- As in 20261227020000_outbox_identity. A copy that has only delayed messages is not an empty template.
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
            CASE WHEN s.difference <> 'database' OR (s.difference IS NOT NULL AND (EXISTS (SELECT FROM {{p}}outbox_aggregate) OR EXISTS (SELECT FROM {{p}}outbox_delayed)))
                THEN {{p}}outbox_jump_target(s.minimum) END,
            CASE WHEN s.difference IS NOT NULL THEN coalesce({{p}}outbox_newest_write(), (SELECT max(r.at) FROM {{p}}outbox_restore_step r)) END
        FROM seen s WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence)
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1) INTO minimum;
    RETURN set_config('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, minimum::text, false);
END
$$;
