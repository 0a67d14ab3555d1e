-- One page of a destination's unsettled messages. No locks. Reads the lanes, and outbox_message_pkey from each head on.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_unsettled(p_destination text, p_aggregate bigint, p_sequence bigint, p_limit bigint)
    RETURNS TABLE (aggregate_id bigint, aggregate_sequence bigint, message_id uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
BEGIN
    RETURN QUERY SELECT m.aggregate_id, m.aggregate_sequence, m.message_id FROM {{p}}outbox_lane l
    JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> d) & 1 = 1
    WHERE l.destination = d AND l.aggregate_id >= p_aggregate AND (m.aggregate_id, m.aggregate_sequence) > (p_aggregate, p_sequence)
    ORDER BY 1, 2 LIMIT p_limit;
END
$$;
