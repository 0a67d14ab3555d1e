-- Whether this outbox gave the event's aggregate sequence to another event, which is in the log. Otherwise records how far the outbox has got.
-- Locks the aggregate's row of core.outbox_progress.
CREATE OR REPLACE FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint)
    RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.outbox_progress AS p
    VALUES (hashtextextended(p_key, hashtextextended(p_type, hashtextextended(p_tenant, p_outbox))), p_sequence, p_event)
    ON CONFLICT (aggregate_hash) DO UPDATE SET aggregate_sequence = p_sequence, event_id = p_event, relayed_on = greatest(p.relayed_on, excluded.relayed_on)
    WHERE p.aggregate_sequence < p_sequence OR p.event_id = p_event;
    IF FOUND THEN RETURN false; END IF;
    RETURN (core.archive_horizon() > 0 AND NOT EXISTS (SELECT FROM core.event_position_of(p_event))) OR core.aggregate_sequence_taken(p_event, p_origin, p_tenant, p_type, p_key, p_sequence);
END
$$;
