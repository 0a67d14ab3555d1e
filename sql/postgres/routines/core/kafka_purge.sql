-- Deletes up to p_limit old ids of the colony and as many old set-aside records; returns how many rows that was.
CREATE OR REPLACE FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = p_colonia
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        records AS (DELETE FROM core.kafka_set_aside WHERE ctid = ANY (ARRAY(SELECT a.ctid FROM core.kafka_set_aside a
            WHERE a.at < now() - p_set_aside_s * interval '1 second' ORDER BY a.at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM records)
$$;
