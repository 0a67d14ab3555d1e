-- A row of core.outbox_progress stops only an outbox that went back to before the row last advanced, so it can go once every backup is younger.

-- A day in UTC and not a time, so that an aggregate's updates within a day leave the index alone.
ALTER TABLE core.outbox_progress ADD COLUMN relayed_on DATE NOT NULL DEFAULT (pg_catalog.now() AT TIME ZONE 'UTC')::date;
CREATE INDEX outbox_progress_relayed_idx ON core.outbox_progress (relayed_on);

CREATE OR REPLACE FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint)
    RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO core.outbox_progress AS p
    VALUES (hashtextextended(p_key, hashtextextended(p_type, hashtextextended(p_tenant, p_outbox))), p_sequence, p_event)
    ON CONFLICT (aggregate_hash) DO UPDATE SET aggregate_sequence = p_sequence, event_id = p_event, relayed_on = greatest(p.relayed_on, excluded.relayed_on)
    WHERE p.aggregate_sequence < p_sequence OR p.event_id = p_event;
    IF FOUND THEN RETURN false; END IF;
    RETURN core.aggregate_sequence_taken(p_event, p_origin, p_tenant, p_type, p_key, p_sequence);
END
$$;

-- Deletes up to p_limit rows that last advanced longer ago than p_age_ms, and returns their number. The newest row stays, as evidence that an outbox has
-- relayed to this log. Skips the rows that a worker has locked. Index: outbox_progress_relayed_idx.
CREATE FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off AS $$
DECLARE
    before CONSTANT date := ((clock_timestamp() - p_age_ms * interval '1 millisecond') AT TIME ZONE 'UTC')::date;
    deleted bigint;
BEGIN
    DELETE FROM core.outbox_progress p WHERE p.aggregate_hash = ANY (ARRAY(SELECT o.aggregate_hash FROM core.outbox_progress o
        WHERE o.relayed_on < before AND o.aggregate_hash <> (SELECT n.aggregate_hash FROM core.outbox_progress n ORDER BY n.relayed_on DESC LIMIT 1)
        ORDER BY o.relayed_on LIMIT p_limit FOR UPDATE SKIP LOCKED));
    GET DIAGNOSTICS deleted = ROW_COUNT;
    RETURN deleted;
END
$$;
