-- Which of these events a group has handled. A row has either a position in p_ids, from 1, or a block of handled ids that may contain some of them:
-- the caller compares those at a fraction of the cost. p_sequences is as for core.kafka_step.
-- A dead letter does not name its group, so it counts only in a colony that has one. It must have the event's source (p_origins), and its id in
-- p_event_ids or p_aliases. If those three are empty, its id in p_ids is enough.
CREATE OR REPLACE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[])
    RETURNS TABLE (ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET enable_seqscan = off SET jit = off AS $$
DECLARE
    inbox text;
BEGIN
    IF 0 < ANY (p_sequences) THEN
        RETURN QUERY SELECT NULL::bigint, h.event_ids
        FROM (SELECT min(n) AS low, max(n) AS high FROM (SELECT unnest(p_sequences)) s (n) WHERE n > 0 GROUP BY n / 1024) r,
            LATERAL (SELECT h.event_ids FROM core.kafka_handled h WHERE h.colonia = p_colonia COLLATE "C" AND h.grupo = p_grupo COLLATE "C"
                AND h.last_sequence BETWEEN r.low AND r.high | 1023 AND h.first_sequence <= r.high OFFSET 0) h;
    END IF;
    IF (SELECT max(k.handled_at) FROM core.kafka_inbox k) IS NOT NULL THEN
        inbox := core.kafka_inbox_name(p_colonia, p_grupo);
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids) WITH ORDINALITY i (id, n)
        WHERE (SELECT true FROM core.kafka_inbox k WHERE k.event_id = i.id AND k.colonia = inbox);
    END IF;
    IF EXISTS (SELECT FROM core.dead_letter_queue d WHERE d.colonia = p_colonia)
        AND NOT EXISTS (SELECT FROM core.kafka_position p WHERE p.colonia = p_colonia AND p.grupo <> p_grupo) THEN
        RETURN QUERY SELECT i.n, NULL::uuid[] FROM unnest(p_ids, p_event_ids, p_aliases, p_origins) WITH ORDINALITY i (id, event_id, alias, origem, n),
            LATERAL (VALUES (coalesce(i.event_id, i.id)), (i.alias)) c (id)
        WHERE (SELECT i.origem IS NULL OR i.origem = (SELECT e.origem FROM core.events_with_ids(ARRAY[d.event_id]) e LIMIT 1)
            FROM core.dead_letter_queue d WHERE d.event_id = c.id AND d.colonia = p_colonia);
    END IF;
END
$$;
