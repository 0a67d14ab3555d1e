-- Stores the start of those of p_types that have no offsets yet, unless they have an earlier one. Removes the starts that no partition still needs.
-- The npm package's subscriptions are the group 'inscrever'.
CREATE OR REPLACE FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH known AS (SELECT t.tipo, min(t.next_offset) >= 0 AS placed FROM core.kafka_type t JOIN core.kafka_position p USING (colonia, grupo, topic, part)
            WHERE t.colonia = p_colonia AND (t.grupo = 'inscrever') = p_subscriptions GROUP BY t.tipo),
        removed AS (DELETE FROM core.kafka_first_start WHERE ctid = ANY (ARRAY(SELECT s.ctid FROM core.kafka_first_start s
            WHERE (s.colonia, s.subscriptions) = (p_colonia, p_subscriptions) AND s.tipo IN (SELECT k.tipo FROM known k WHERE k.placed) FOR UPDATE SKIP LOCKED)))
    INSERT INTO core.kafka_first_start AS s (colonia, subscriptions, tipo, since_ms)
    SELECT p_colonia, p_subscriptions, n.tipo, p_since_ms FROM (SELECT jsonb_array_elements_text(p_types) EXCEPT SELECT k.tipo FROM known k) n (tipo) ORDER BY n.tipo
    ON CONFLICT ON CONSTRAINT kafka_first_start_pkey DO UPDATE SET since_ms = p_since_ms WHERE s.since_ms > p_since_ms
$$;
