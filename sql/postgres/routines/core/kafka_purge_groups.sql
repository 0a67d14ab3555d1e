-- Deletes the old ids that core.kafka_purge does not find under the colony's name, up to p_limit rows of each table; returns how many rows that was.
CREATE OR REPLACE FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH names AS (SELECT array_agg(n) AS list FROM (SELECT DISTINCT p.grupo FROM core.kafka_position p WHERE p.colonia = p_colonia) g,
            core.kafka_inbox_name(p_colonia, g.grupo) n WHERE n <> p_colonia),
        ids AS (DELETE FROM core.kafka_inbox WHERE ctid = ANY (ARRAY(SELECT i.ctid FROM core.kafka_inbox i
            WHERE (SELECT list IS NOT NULL FROM names) AND i.handled_at < now() - p_inbox_s * interval '1 second' AND i.colonia = ANY ((SELECT list FROM names)::text[])
            ORDER BY i.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1),
        blocks AS (DELETE FROM core.kafka_handled WHERE ctid = ANY (ARRAY(SELECT h.ctid FROM core.kafka_handled h
            WHERE h.colonia = p_colonia AND h.handled_at < now() - p_inbox_s * interval '1 second' ORDER BY h.handled_at LIMIT p_limit FOR UPDATE SKIP LOCKED)) RETURNING 1)
    SELECT (SELECT count(*) FROM ids) + (SELECT count(*) FROM blocks)
$$;
