-- The aggregates of a range that have purged messages which may have been delivered since a time. No locks. Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_purged_page(p_destination text, p_since timestamptz, p_low bigint, p_high bigint)
    RETURNS TABLE (aggregate_id bigint, last_sequence bigint, sent_sequence bigint, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT p.aggregate_id, p.last_sequence, coalesce({{p}}outbox_sent_sequence(p.destination, p.aggregate_id, p.last_sequence), p.last_sequence), a.tenant_id,
        a.aggregate_type, a.aggregate_key, p.lost::int::bigint
    FROM {{p}}outbox_purged_last p JOIN {{p}}outbox_aggregate a ON a.aggregate_id = p.aggregate_id
    WHERE p.destination = (SELECT {{p}}outbox_destination_number(p_destination)) AND p.aggregate_id > p_low AND p.aggregate_id <= p_high
        AND p.delivered_at >= p_since
    ORDER BY 1
$$;
