-- The handlers that the live workers declare, and where each gets its new messages. No locks. Reads the declarations.
CREATE OR REPLACE FUNCTION {{p}}outbox_declared_handlers()
    RETURNS TABLE (name text, type_pattern text, place text, is_retired boolean, destination_name text, workers text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT d.name, d.type_pattern, nullif(d.place, ''), d.role = 'retired', d.destination_name,
        string_agg(w.worker, ', ' ORDER BY w.started_at, w.worker)
    FROM {{p}}outbox_declared_at d
    JOIN {{p}}outbox_worker w ON w.build = d.build AND w.expected_by > statement_timestamp()
    WHERE d.role IN ('handler', 'listener', 'retired')
    GROUP BY d.name, d.type_pattern, d.place, d.role = 'retired', d.destination_name
$$;
