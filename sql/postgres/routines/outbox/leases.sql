-- A lease's state, its messages and its renewal.

-- What outbox_fetch seldom needs, under its settings and in its snapshot. A subquery would open its table and index in
-- every fetch, whether it is run or not. The content of a message that was corrected or is large; NULL: it is not its
-- run's first, and with it the run would have more than p_bytes.
CREATE OR REPLACE FUNCTION {{p}}outbox_content(p_destination smallint, p_aggregate bigint, p_head bigint,
    p_sequence bigint, p_revision bigint, p_payload text, p_small bigint, p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    content text := p_payload;
BEGIN
    IF p_revision IS NOT NULL THEN
        SELECT coalesce(r.payload, content)
        INTO STRICT content
        FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND r.revision = p_revision;
    END IF;
    IF octet_length(content) > p_small
        AND octet_length(content)
            + (
                SELECT sum(octet_length(e.payload))
                FROM {{p}}outbox_message e
                WHERE e.aggregate_id = p_aggregate
                    AND e.aggregate_sequence >= p_head
                    AND e.aggregate_sequence < p_sequence
                    AND (e.destinations >> p_destination) & 1 = 1) > p_bytes THEN
        RETURN NULL;
    END IF;
    RETURN content;
END
$$;

-- The messages of leased lanes from their heads on, at most p_run of each, lane by lane in their order. Outside the
-- claim's transaction and before any sending. previous_sequence: the one before the lane's first that this destination
-- was given, purged ones included (NULL: none); numbers that went elsewhere or were discarded are no gap to a consumer
-- that keeps order. The content is that of the last revision; revision NULL: there is one only. payload NULL: with it
-- the lane would have more than p_bytes, by the contents as they were enqueued, and the run ends before it. created_at
-- NULL: it is occurred_at. held_by: another path has its type, and it may not be sent (outbox_path, empty but while one
-- moves over). guarded: dispatching it needs a grant; NULL: none does.
-- Indexes: an entry of outbox_message_pkey for each lane, and one more when its head is not the aggregate's first. What
-- is rare is looked for by subqueries and functions, which are only run where they are needed; a join would be begun
-- for each message. The order is that of the one join there can be, of each lane with what depends on it: whoever reads
-- it makes sure of it, which costs less than to sort. Each column that is not NULL costs a message a tenth of a
-- microsecond or more, here and where it is read: what is mostly so is NULL. Returns nothing for a lane whose aggregate
-- id now belongs to another aggregate, or whose lease is gone. For a message that was delayed, created_at is when its
-- producer wrote it.
CREATE OR REPLACE FUNCTION {{p}}outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[],
    p_run bigint, p_bytes bigint, p_tenants text[], p_types text[], p_keys text[], p_dues timestamptz[],
    p_server timestamptz)
    RETURNS TABLE (lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text,
        message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text,
        occurred_at timestamptz, payload text, revision bigint, guarded boolean, held_by text, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    IF p_server IS DISTINCT FROM pg_postmaster_start_time() THEN
        p_aggregates := ARRAY(
            SELECT (
                SELECT l.aggregate_id
                FROM {{p}}outbox_lane l
                WHERE l.destination = p_destination
                    AND l.tenant_id = u.tenant_id COLLATE "C"
                    AND l.due_at = u.due_at
                    AND l.aggregate_id = u.aggregate_id
                    AND l.state <> 'X')
            FROM unnest(p_aggregates, p_tenants, p_dues) WITH ORDINALITY u (aggregate_id, tenant_id, due_at, lane)
            ORDER BY u.lane);
    END IF;
    SELECT EXISTS (SELECT FROM {{p}}outbox_revision), EXISTS (SELECT FROM {{p}}outbox_path),
        nullif(EXISTS (SELECT FROM {{p}}outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY
        SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version,
            m.origin, m.correlation_id, m.causation_id, m.traceparent, m.occurred_at,
            CASE
                WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
                ELSE {{p}}outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision,
                    m.payload, small, p_bytes)
            END,
            m.revision, any_grant, CASE WHEN any_path THEN {{p}}outbox_path_holder(m.message_type) END,
            nullif(m.created_at, m.occurred_at)
        FROM (
            SELECT u.aggregate_id, u.head, p_tenants[u.lane] AS tenant_id, p_types[u.lane] AS aggregate_type,
                p_keys[u.lane] AS aggregate_key, u.lane - 1 AS lane,
                CASE
                    WHEN u.head > 1
                        THEN coalesce((
                            SELECT i.aggregate_sequence
                            FROM {{p}}outbox_message i
                            WHERE i.aggregate_id = u.aggregate_id
                                AND i.aggregate_sequence < u.head
                                AND (i.destinations >> p_destination) & 1 = 1
                                AND NOT EXISTS (
                                    SELECT 1
                                    FROM {{p}}outbox_operation d
                                    WHERE d.aggregate_id = i.aggregate_id
                                        AND d.aggregate_sequence = i.aggregate_sequence
                                        AND d.destination = p_destination
                                        AND d.action = 'trilha.outbox-message.discarded')
                            ORDER BY i.aggregate_sequence DESC
                            LIMIT 1),
                            {{p}}outbox_last_purged(p_destination, u.aggregate_id))
                END AS previous
            -- OFFSET: once a lane, not once a message
            FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x
        CROSS JOIN LATERAL (
            SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin,
                j.correlation_id, j.causation_id, j.traceparent, j.occurred_at,
                coalesce(j.written_at, j.created_at) AS created_at, j.payload,
                CASE
                    WHEN any_revision
                        THEN (
                            SELECT r.revision
                            FROM {{p}}outbox_revision r
                            WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence
                            ORDER BY r.revision DESC
                            LIMIT 1)
                END AS revision
            FROM {{p}}outbox_message j
            WHERE j.aggregate_id = x.aggregate_id
                AND j.aggregate_sequence >= x.head
                AND j.tenant_id = x.tenant_id
                AND j.aggregate_type = x.aggregate_type
                AND j.aggregate_key = x.aggregate_key
                AND (j.destinations >> p_destination) & 1 = 1
            ORDER BY j.aggregate_sequence
            LIMIT p_run) m;
END
$$;

-- What a relay must know beside the messages of a fetch. It runs for every fetch, so one call answers both questions.
-- numbering is the outbox's id, negated if one of the aggregates has a renumbered message.
-- in_transition is true if the relay must ask outbox_transition_rows, and else NULL.
CREATE OR REPLACE FUNCTION {{p}}outbox_fetch_state(p_destination smallint, p_aggregates bigint[], OUT numbering bigint,
    OUT in_transition boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    SELECT s.outbox_id INTO numbering FROM {{p}}outbox_state s;
    -- Both tables are nearly always empty, and a size is known without reading a page.
    IF pg_relation_size('{{p}}outbox_renumbered', 'main') > 0 THEN
        PERFORM FROM {{p}}outbox_renumbered r WHERE r.aggregate_id = ANY (p_aggregates) LIMIT 1;
        IF FOUND THEN numbering := -numbering; END IF;
    END IF;
    IF pg_relation_size('{{p}}outbox_transition', 'main') > 0 THEN
        SELECT true
        INTO in_transition
        FROM {{p}}outbox_transition t
        WHERE t.destination_name = (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = p_destination);
    END IF;
END
$$;

-- A lease that a save took, with its lane's head, as a JSON object that only the relay reads
-- (src/store/postgres/outbox/saved_lane.c). Relays of the previous release read it too, so members may only be added.
-- Times are microseconds since 1970. A payload of more than p_bytes is null.
-- No locks. Indexes: those of outbox_fetch. The caller has set the search path and the planner's settings.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_report(p_destination smallint, p_tenant text, p_aggregate bigint,
    p_type text, p_key text, p_head bigint, p_token bigint, p_until timestamptz, p_place tid, p_is_free boolean,
    p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    state constant record := {{p}}outbox_fetch_state(p_destination, ARRAY[p_aggregate]);
    numbering constant bigint := state.numbering;
BEGIN
    RETURN (
        SELECT json_build_object('tenant_id', p_tenant, 'aggregate_id', p_aggregate, 'aggregate_type', p_type,
            'aggregate_key', p_key, 'token', p_token, 'place', p_place, 'is_free', p_is_free, 'until',
            extract(epoch FROM p_until) * 1000000, 'server', extract(epoch FROM pg_postmaster_start_time()) * 1000000,
            'outbox_id', abs(numbering), 'sequence', f.aggregate_sequence, 'previous', f.previous_sequence,
            'sent_sequence',
            CASE
                WHEN numbering < 0 THEN {{p}}outbox_sent_sequence(p_destination, p_aggregate, f.aggregate_sequence)
            END,
            'sent_previous',
            CASE WHEN numbering < 0 THEN {{p}}outbox_sent_sequence(p_destination, p_aggregate, f.previous_sequence) END,
            'message_id', f.message_id, 'company_id', f.company_id, 'message_type', f.message_type, 'version',
            f.version, 'origin', f.origin, 'correlation_id', f.correlation_id, 'causation_id', f.causation_id,
            'traceparent', f.traceparent, 'occurred_at', extract(epoch FROM f.occurred_at) * 1000000, 'created_at',
            extract(epoch FROM f.created_at) * 1000000, 'revision', f.revision, 'guarded', f.guarded, 'held_by',
            f.held_by, 'in_transition', state.in_transition, 'payload',
            CASE WHEN octet_length(f.payload) <= p_bytes THEN f.payload END)::text
        FROM {{p}}outbox_fetch(p_destination, ARRAY[p_aggregate], ARRAY[p_head], 1, p_bytes, ARRAY[p_tenant],
            ARRAY[p_type], ARRAY[p_key], ARRAY[p_until], pg_postmaster_start_time()) f);
END
$$;

-- Everything in the outbox that restricts the leases of a destination and of one of its tenants, as one row. Claims and
-- saves both decide by it. Without is_free, only a claim may lease a lane, because it alone probes and throttles.
-- The planner inlines it, and reads no table whose columns the caller leaves unused. No locks. The caller has set the
-- search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_state(p_destination smallint, p_tenant text, p_at timestamptz)
    RETURNS TABLE (paused boolean, probe_at timestamptz, failing boolean, outage_since timestamptz,
        tenant_paused boolean, has_breaker boolean, throttled boolean, attended boolean, is_free boolean)
    LANGUAGE sql STABLE AS $$
    SELECT s.*, NOT (s.paused OR s.probe_at IS NOT NULL OR s.failing OR s.tenant_paused OR s.has_breaker)
    FROM (
        SELECT (d.dispatch_held OR d.crash_pause_until > p_at) IS TRUE AS paused, d.probe_at,
            d.failing_since IS NOT NULL AS failing,
            CASE WHEN d.opened_at IS NOT NULL THEN d.failing_since END AS outage_since,
            p.tenant_id IS NOT NULL AS tenant_paused, b.tenant_id IS NOT NULL AS has_breaker,
            b.throttled_until > p_at AS throttled, b.retry_at > p_at OR b.served_at > p_at - interval '15 s' AS attended
        FROM (SELECT) one
        LEFT JOIN {{p}}outbox_breaker d ON d.destination = p_destination
        LEFT JOIN {{p}}outbox_tenant_breaker b ON b.destination = p_destination AND b.tenant_id = p_tenant COLLATE "C"
        LEFT JOIN {{p}}outbox_tenant_pause p ON p.destination = p_destination AND p.tenant_id = p_tenant COLLATE "C") s
$$;

-- Whether outbox_save may lease the lane of a message that it creates at p_at (docs/adr/0144). NULL: it may not, or a
-- table is locked. False: it may, but the relay must read the message as a claim would. True: the relay can send the
-- message as it was given.
-- The login needs the duty relay too. The owner's heartbeat proves that it reads this database, and has not stopped.
-- It locks no row. The caller has set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_may_lease(p_destination smallint, p_name text, p_tenant text, p_owner text,
    p_at timestamptz) RETURNS boolean
    LANGUAGE plpgsql SET lock_timeout = 1 SET plan_cache_mode = force_generic_plan AS $$
BEGIN
    RETURN (
        SELECT NOT EXISTS (SELECT FROM {{p}}outbox_service_change)
            AND NOT EXISTS (SELECT FROM {{p}}outbox_transition t WHERE t.destination_name = p_name)
        FROM {{p}}outbox_lease_state(p_destination, p_tenant, p_at) s
        WHERE s.is_free
            AND p_at <= clock_timestamp()
            -- A snapshot would miss a pause. Without the commit's flush, a crash could undo a message that was handled.
            AND current_setting('transaction_isolation') = 'read committed'
            AND current_setting('synchronous_commit') <> 'off'
            AND has_function_privilege(coalesce(nullif(current_setting('role'), 'none'), session_user),
                '{{p}}outbox_saved_lease(text, uuid, text, bigint)'::regprocedure, 'EXECUTE')
            AND EXISTS (
                SELECT FROM {{p}}outbox_worker w
                WHERE w.worker = p_owner AND w.drain_at IS NULL AND w.expected_by > p_at));
EXCEPTION WHEN OTHERS THEN
    RETURN NULL;
END
$$;

-- The id that comes p_offset entries below p_high in outbox_message_message_id_key. NULL: the range ends before.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_boundary(p_low uuid, p_high uuid, p_offset bigint) RETURNS uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_sort = off SET jit = off AS $$
    SELECT m.message_id
    FROM {{p}}outbox_message m
    WHERE m.message_id BETWEEN p_low AND p_high
    ORDER BY m.message_id DESC OFFSET p_offset
    LIMIT 1
$$;

-- An inbox answers a resent message with a conflict if the message was erased since it was delivered. The destination
-- has that message, so it counts as delivered again and the lane goes on, unless a reconciliation has found it missing
-- since. A breaker that such answers opened is probed at once. Returns whether it applied. The caller has locked the
-- lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_pass_erased(p_destination smallint, p_aggregate bigint, p_head bigint)
    RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m record;
    lane_at tid;
BEGIN
    SELECT o.tenant_id, o.aggregate_type, o.aggregate_key
    INTO m
    FROM {{p}}outbox_message o
    JOIN {{p}}outbox_revision r USING (aggregate_id, aggregate_sequence)
    JOIN {{p}}outbox_destination d ON d.destination = p_destination
    WHERE o.aggregate_id = p_aggregate
        AND o.aggregate_sequence = p_head
        AND o.payload = '{"trilha_apagado":{}}'
        AND d.name = ANY (string_to_array(r.accepted, ', '))
        AND NOT EXISTS (
            SELECT FROM {{p}}outbox_receipt f
            WHERE f.message_id = o.message_id
                AND f.destination = p_destination
                AND f.fact = 'Unknown'
                AND f.recorded_at > r.at);
    IF NOT FOUND THEN RETURN false; END IF;
    -- Dead lanes and the others are in different partial indexes.
    lane_at := coalesce((
        SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination
            AND l.tenant_id = m.tenant_id
            AND l.aggregate_id = p_aggregate
            AND l.state = 'X'),
        (
            SELECT l.ctid
            FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination
                AND l.tenant_id = m.tenant_id
                AND l.aggregate_id = p_aggregate
                AND l.state <> 'X'));
    UPDATE {{p}}outbox_lane l
    SET state = 'R', head_sequence = p_head + 1, attempts = 0, due_at = clock_timestamp(), error_code = NULL,
        error_text = NULL, failed_at = NULL
    WHERE l.ctid = lane_at AND l.head_sequence = p_head AND l.state <> 'L';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
    VALUES (p_aggregate, p_destination, p_head, p_head, clock_timestamp())
    ON CONFLICT DO NOTHING;
    PERFORM {{p}}outbox_lane_park(p_destination, m.tenant_id, m.aggregate_type, m.aggregate_key, p_head + 1);
    UPDATE {{p}}outbox_breaker b
    SET version = b.version + 1, probe_at = clock_timestamp()
    WHERE b.destination = p_destination AND b.probe_at > clock_timestamp();
    RETURN true;
END
$$;

-- Renews a lane's lease.
-- NULL: the lease is somebody else's by now. The new end of the lease is part of the lane's address.
CREATE OR REPLACE FUNCTION {{p}}outbox_renew(p_destination smallint, p_tenant text, p_due timestamptz,
    p_aggregate bigint, p_token bigint, p_lease_ms bigint) RETURNS timestamptz
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    UPDATE {{p}}outbox_lane
    SET due_at = clock_timestamp() + p_lease_ms * interval '1 ms'
    WHERE destination = p_destination
        AND tenant_id = p_tenant
        AND due_at = p_due
        AND aggregate_id = p_aggregate
        AND lease_token = p_token
        AND state <> 'X'
        AND state <> 'R'
    RETURNING due_at -- not = 'L': see outbox_settle_lanes
$$;

-- The report of the lease that outbox_save took with these arguments, or NULL unless that lease is committed and
-- unchanged. Its is_free is false if a pause or a breaker has begun since. No locks.
-- Indexes: one entry for the message, and one of outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_saved_lease(p_destination text, p_message uuid, p_owner text, p_lease_ms bigint)
    RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET enable_bitmapscan = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    head record;
BEGIN
    SELECT (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination) AS destination,
        m.tenant_id, m.aggregate_id, m.aggregate_sequence, m.created_at + p_lease_ms * interval '1 ms' AS lease_end
    INTO head
    FROM {{p}}outbox_message m
    WHERE m.message_id = p_message;
    RETURN (
        SELECT {{p}}outbox_lease_report(l.destination, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key,
            l.head_sequence, l.lease_token, l.due_at, l.ctid,
            (SELECT s.is_free FROM {{p}}outbox_lease_state(head.destination, head.tenant_id, statement_timestamp()) s),
            2147483647)
        FROM {{p}}outbox_lane l
        WHERE l.destination = head.destination
            AND l.tenant_id = head.tenant_id
            AND l.due_at = head.lease_end
            AND l.aggregate_id = head.aggregate_id
            AND l.state <> 'X'
            AND l.state <> 'R'
            AND l.lease_owner = p_owner
            AND l.head_sequence = head.aggregate_sequence);
END
$$;

-- Makes the lanes ready that outbox_save has leased for this message in the caller's transaction, and withdraws the
-- answer in trilha.lease. Only the caller sees these lanes, so it waits for nobody.
-- Indexes: one entry for the message, and one of outbox_lane_due for each destination.
CREATE OR REPLACE FUNCTION {{p}}outbox_saved_give_back(p_message uuid, p_lease_ms bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    m record;
BEGIN
    SELECT o.tenant_id, o.aggregate_id, o.created_at INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message;
    UPDATE {{p}}outbox_lane l
    SET state = 'R', due_at = m.created_at, lease_owner = NULL, lease_token = 0
    WHERE l.destination = ANY (ARRAY(SELECT d.destination FROM {{p}}outbox_destination d))
        AND l.tenant_id = m.tenant_id
        AND l.due_at = m.created_at + p_lease_ms * interval '1 ms'
        AND l.aggregate_id = m.aggregate_id
        AND l.state <> 'X'
        AND l.state <> 'R';
    PERFORM set_config('trilha.lease', '', true);
END
$$;

-- NULL: the message goes under its own number. Index: outbox_renumbered_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_sent_sequence(p_destination smallint, p_aggregate bigint, p_sequence bigint)
    RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.sent_sequence
    FROM {{p}}outbox_renumbered r
    WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, p_sequence)
$$;
