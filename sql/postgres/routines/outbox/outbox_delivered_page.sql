-- One page of what a destination acknowledged since a time, after (p_aggregate, p_from, p_sequence) and up to the aggregate p_high. No locks. Indexes: the
-- primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_delivered_page(p_destination text, p_since timestamptz, p_aggregate bigint, p_from bigint, p_sequence bigint, p_high bigint,
    p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, sequence_from bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, aggregate_type text,
        aggregate_key text, lost bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_hashjoin = off
    SET enable_mergejoin = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT v.aggregate_id, v.sequence_from, v.aggregate_sequence, v.message_id, v.tenant_id, v.aggregate_type, v.aggregate_key,
        (SELECT count(*) FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = v.aggregate_id AND x.aggregate_sequence = v.aggregate_sequence)
    FROM {{p}}outbox_delivered v
    WHERE (v.aggregate_id, v.destination, v.sequence_from) >= (p_aggregate, d, p_from) AND v.aggregate_id <= p_high AND v.destination = d
        AND v.delivered_at >= p_since AND (v.aggregate_id > p_aggregate OR v.aggregate_sequence > p_sequence)
    ORDER BY 1, 2, 3 LIMIT p_limit;
END
$$;
