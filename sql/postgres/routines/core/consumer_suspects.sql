-- The unfinished events whose attempts are recorded because a holder died. `calls` counts the crashes, and the call that was begun last.
-- No locks. Reads the leases, and the progress of their windows.
CREATE OR REPLACE FUNCTION core.consumer_suspects() RETURNS TABLE (colonia text, grupo text, event_id uuid, tipo text, calls bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT s.colonia::text, s.grupo::text, s.event_id, s.tipo::text, max(s.calls)
    FROM (SELECT l.colonia, l.grupo, e.event_id, e.tipo, e.sequence_number, l.suspect_attempt AS calls
            FROM core.consumer_lease l
            CROSS JOIN LATERAL (SELECT o.event_id, o.tipo, o.sequence_number FROM core.event_position o WHERE o.sequence_number = l.suspect_sequence LIMIT 1) e
            LEFT JOIN core.dead_letter_queue d ON d.event_id = e.event_id AND d.colonia = l.colonia
            WHERE l.working_token IS NOT NULL AND d.id IS NULL
        UNION ALL
        SELECT l.colonia, l.grupo, p.event_id, p.tipo, p.sequence_number, p.crashes
            FROM core.consumer_lease l JOIN core.consumer_progress p ON p.colonia = l.colonia AND p.tipo = ANY (l.types)
            WHERE l.working_token IS NOT NULL AND NOT p.finished) s
    JOIN core.cursor_anchor a ON a.colonia = s.colonia AND a.tipo = s.tipo AND a.last_sequence < s.sequence_number
    WHERE s.calls > 1 GROUP BY 1, 2, 3, 4
$$;
