-- Recurring messages: schedules and their occurrences. src/outbox/outbox/recurring.h has the rules.

-- Whether an occurrence runs or retries. One that a copy has inherited does neither.
-- A route outlives a rollback, so only the served destinations count: a build has a handler of the message there, or a
-- live worker delivers there without declaring handlers, as for a webhook. If none is served, and no build has a
-- handler for the next occurrence either, all count, so that a worker that was down gets no burst.
-- No locks. Reads the declarations and workers. Index: outbox_lane_due, for the lanes of the message's tenant.
CREATE OR REPLACE FUNCTION {{p}}outbox_occurrence_runs(p_message uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    m record;
    awaited smallint[];
BEGIN
    SELECT o.tenant_id, o.aggregate_id, o.aggregate_sequence, o.message_type, o.destinations INTO m
    FROM {{p}}outbox_message o
    WHERE o.message_id = p_message;
    IF NOT FOUND THEN RETURN false; END IF;
    SELECT coalesce(
        array_agg(t.destination) FILTER (WHERE EXISTS (
                SELECT
                FROM {{p}}outbox_runs_at r
                WHERE r.destination_name = t.name AND {{p}}outbox_pattern_takes(r.type_pattern, m.message_type))
            OR EXISTS (
                SELECT
                FROM {{p}}outbox_worker w
                WHERE w.holds ? t.name AND w.expected_by > statement_timestamp() AND NOT EXISTS (
                    SELECT FROM {{p}}outbox_runs_at r WHERE r.build = w.build AND r.destination_name = t.name))),
        array_agg(t.destination) FILTER (WHERE NOT EXISTS (
            SELECT
            FROM {{p}}outbox_schedule s
            JOIN {{p}}outbox_declared_schedule d ON d.name = s.name
            JOIN {{p}}outbox_runs_at r ON {{p}}outbox_pattern_takes(r.type_pattern, d.message_type)
            WHERE s.awaited_message_id = p_message AND r.role <> 'retired')))
    INTO awaited
    FROM {{p}}outbox_destination t
    WHERE (m.destinations >> t.destination) & 1 = 1;
    RETURN EXISTS (
        SELECT
        FROM {{p}}outbox_lane l
        WHERE l.destination = ANY (awaited)
            AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id AND l.state <> 'X'
            AND l.head_sequence <= m.aggregate_sequence AND l.error_code IS DISTINCT FROM 'COPY_HELD');
END
$$;

-- Whether the schedule's waiting occurrence must not be promoted: an earlier one runs, or a later one is due and about
-- to replace it. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_schedule_holds(p_name text) RETURNS boolean
    LANGUAGE plpgsql STABLE STRICT SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
    RETURN EXISTS (
        SELECT
        FROM {{p}}outbox_schedule s
        WHERE s.name = p_name AND ({{p}}outbox_occurrence_runs(s.awaited_message_id)
            OR ((s.next_at > statement_timestamp()) IS NOT TRUE
                AND EXISTS (SELECT FROM {{p}}outbox_declared_schedule d WHERE d.name = p_name))));
END
$$;

-- The two latest occurrences of a schedule that have entered their lanes. succeeded_at: when the last destination took
-- one; NULL while one has not, and after a discard. No locks. Index: those of the message ids, and the deliveries' key.
CREATE OR REPLACE FUNCTION {{p}}outbox_occurrences(p_name text)
    RETURNS TABLE (message_id uuid, tenant_id text, aggregate_id bigint, destinations bigint, succeeded_at timestamptz)
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT m.message_id, m.tenant_id, m.aggregate_id, m.destinations, (
        SELECT CASE WHEN count(*) = count(y.delivered_at) THEN max(y.delivered_at) END
        FROM {{p}}outbox_destination t
        LEFT JOIN {{p}}outbox_delivery y ON y.aggregate_id = m.aggregate_id AND y.destination = t.destination
            AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
        WHERE (m.destinations >> t.destination) & 1 = 1 AND NOT EXISTS (
            SELECT
            FROM {{p}}outbox_operation o
            WHERE o.message_id = m.message_id AND o.action || '' = 'trilha.outbox-message.discarded'))
    FROM {{p}}outbox_message m
    WHERE m.message_id = ANY ((
        SELECT ARRAY[s.last_message_id, s.awaited_message_id]
        FROM {{p}}outbox_schedule s
        WHERE s.name = p_name)::uuid[])
$$;

-- A schedule's last success, and its latest occurrence that has failed since then.
-- No locks. Index: outbox_lane_due and outbox_lane_dead, for the lanes of an undelivered occurrence's tenant.
CREATE OR REPLACE FUNCTION {{p}}outbox_schedule_outcome(p_name text, OUT succeeded_at timestamptz,
    OUT failed_message_id uuid, OUT awaited_message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off
    SET jit = off AS $$
    WITH occurrence AS MATERIALIZED (SELECT * FROM {{p}}outbox_occurrences(p_name))
    SELECT n.at,
        (
            SELECT o.message_id
            FROM occurrence o
            JOIN {{p}}outbox_destination t ON (o.destinations >> t.destination) & 1 = 1
            WHERE o.succeeded_at IS NULL
                AND EXISTS (
                    SELECT
                    FROM {{p}}outbox_lane l
                    WHERE (l.destination, l.tenant_id, l.aggregate_id) = (t.destination, o.tenant_id, o.aggregate_id)
                        AND (l.state = 'X' OR l.state <> 'X') -- lets the planner use both indexes
                        AND l.failed_at > coalesce(n.at, '-infinity')
                    OFFSET 0)
            ORDER BY o.message_id DESC
            LIMIT 1),
        s.awaited_message_id
    FROM {{p}}outbox_schedule s,
        LATERAL (SELECT greatest(s.succeeded_at, (SELECT max(o.succeeded_at) FROM occurrence o))) n (at)
    WHERE s.name = p_name
$$;

-- Creates the schedule, or puts the caller's definition in force once no live build has the stored one. The new one
-- counts from its first declaration, or from an occurrence that the old one has missed. It also stores a new
-- success. Only for these it locks the row.
CREATE OR REPLACE FUNCTION {{p}}outbox_schedule_read(p_name text, p_cron text, p_time_zone text, p_id_seed uuid,
    OUT is_in_force boolean, OUT now_us bigint, OUT done_us bigint, OUT next_us bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
BEGIN
    INSERT INTO {{p}}outbox_schedule (name, cron, time_zone, id_seed, done_until)
    VALUES (p_name, p_cron, p_time_zone, p_id_seed, clock_timestamp())
    ON CONFLICT DO NOTHING;
    UPDATE {{p}}outbox_schedule s
    SET succeeded_at = n.at
    FROM (SELECT max(o.succeeded_at) FROM {{p}}outbox_occurrences(p_name) o) n (at)
    WHERE s.name = p_name AND n.at > coalesce(s.succeeded_at, '-infinity');
    WITH live AS (
        SELECT d.cron, d.time_zone, min(d.since) AS since
        FROM {{p}}outbox_declared_schedule d
        WHERE d.name = p_name AND d.build NOT IN (SELECT {{p}}outbox_builds_gone(false))
        GROUP BY d.cron, d.time_zone)
    UPDATE {{p}}outbox_schedule s
    SET cron = p_cron, time_zone = p_time_zone, next_at = NULL,
        done_until = greatest(s.done_until, least(l.since, s.next_at - interval '1 us'))
    FROM live l
    WHERE s.name = p_name AND (l.cron, l.time_zone) = (p_cron, p_time_zone)
        AND (s.cron, s.time_zone) NOT IN (SELECT o.cron, o.time_zone FROM live o);
    SELECT (s.cron, s.time_zone) = (p_cron, p_time_zone) AND (p_name, p_cron, p_time_zone) IN (
            SELECT d.name, d.cron, d.time_zone FROM {{p}}outbox_declared_schedule d),
        {{p}}outbox_to_us(clock_timestamp()), {{p}}outbox_to_us(s.done_until), {{p}}outbox_to_us(s.next_at)
    INTO STRICT is_in_force, now_us, done_us, next_us
    FROM {{p}}outbox_schedule s
    WHERE s.name = p_name;
END
$$;

-- Stores the schedule's next time, and enqueues the occurrence at p_at, if there is one. It does nothing for a
-- definition that is not in force, or for an occurrence that is done or not due.
-- Locks the schedule's row, and then the occurrence that waited. A promotion locks only the latter.
CREATE OR REPLACE FUNCTION {{p}}outbox_schedule_advance(p_name text, p_cron text, p_time_zone text, p_next timestamptz,
    p_at timestamptz, p_tenant text, p_company text, p_aggregate_type text, p_aggregate_key text, p_type text,
    p_version text, p_origin text, p_payload text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    s {{p}}outbox_schedule%ROWTYPE;
    id uuid;
BEGIN
    UPDATE {{p}}outbox_schedule o
    SET next_at = p_next
    WHERE (o.name, o.cron, o.time_zone) = (p_name, p_cron, p_time_zone) AND coalesce(p_at, p_next) > o.done_until
        AND (p_at IS NULL OR p_at <= clock_timestamp())
    RETURNING * INTO s;
    IF NOT FOUND OR p_at IS NULL THEN RETURN; END IF;
    id := lpad(to_hex({{p}}outbox_to_us(p_at) / 1000), 12, '0') || substr(s.id_seed::text, 14);
    DELETE FROM {{p}}outbox_delayed d WHERE d.message_id = s.last_message_id;
    -- After the delete, which has waited for a promotion of that message.
    IF EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.message_id = s.last_message_id) THEN
        s.awaited_message_id := s.last_message_id;
    END IF;
    UPDATE {{p}}outbox_schedule o
    SET done_until = p_at, last_at = p_at, last_message_id = id, awaited_message_id = s.awaited_message_id
    WHERE o.name = p_name;
    IF {{p}}outbox_occurrence_runs(s.awaited_message_id) THEN
        PERFORM {{p}}outbox_enqueue_delayed(p_tenant, p_aggregate_type, p_aggregate_key, p_type, p_version, p_payload,
            p_origin, id, p_at, message_id => id, company_id => p_company, occurred_at => p_at);
        UPDATE {{p}}outbox_delayed d SET schedule = p_name WHERE d.message_id = id;
    ELSE
        PERFORM {{p}}outbox_enqueue(p_tenant, p_aggregate_type, p_aggregate_key, p_type, p_version, p_payload,
            p_origin, id, message_id => id, company_id => p_company, occurred_at => p_at);
        PERFORM {{p}}outbox_hint();
    END IF;
END
$$;

-- The schedules that a build declares. is_overdue: the next time has passed by more than p_late_ms. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_schedules(p_late_ms bigint)
    RETURNS TABLE (name text, cron text, time_zone text, last_at timestamptz, last_message_id uuid, next_at timestamptz,
        is_waiting boolean, is_overdue boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT s.name, s.cron, s.time_zone, s.last_at, s.last_message_id, s.next_at,
        (SELECT true FROM {{p}}outbox_delayed o WHERE o.message_id = s.last_message_id) IS TRUE,
        coalesce(s.next_at, s.done_until) < statement_timestamp() - p_late_ms * interval '1 ms'
    FROM {{p}}outbox_schedule s
    WHERE s.name IN (SELECT d.name FROM {{p}}outbox_declared_schedule d)
$$;
