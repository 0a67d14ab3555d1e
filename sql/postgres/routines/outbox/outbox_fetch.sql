-- The messages of leased lanes from their heads on, at most p_run of each, lane by lane in their order. Outside the claim's transaction and before any
-- sending. previous_sequence: the one before the lane's first that this destination was given, purged ones included (NULL: none); numbers that went elsewhere or
-- were discarded are no gap to a consumer that keeps order. The content is that of the last revision; revision NULL: there is one only. payload NULL: with it
-- the lane would have more than p_bytes, by the contents as they were enqueued, and the run ends before it. created_at NULL: it is occurred_at. held_by: another path has its type, and it may not
-- be sent (outbox_path, empty but while one moves over). guarded: dispatching it needs a grant; NULL: none does. Indexes: an entry of outbox_message_pkey for each lane, and one more when its head is not the
-- aggregate's first.
-- What is rare is looked for by subqueries and functions, which are only run where they are needed; a join would be begun for each message. The order is that of the one
-- join there can be, of each lane with what depends on it: whoever reads it makes sure of it, which costs less than to sort.
-- Each column that is not NULL costs a message a tenth of a microsecond or more, here and where it is read: what is mostly so is NULL.
-- Returns nothing for a lane whose aggregate id now belongs to another aggregate, or whose lease is gone. For a message that was delayed,
-- created_at is when its producer wrote it.
CREATE OR REPLACE FUNCTION {{p}}outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint,
    p_tenants text[], p_types text[], p_keys text[], p_dues timestamptz[], p_server timestamptz)
    RETURNS TABLE (lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, payload text, revision bigint,
        guarded boolean, held_by text, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan SET jit = off AS $$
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
