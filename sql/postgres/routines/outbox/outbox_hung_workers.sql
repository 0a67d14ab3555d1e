-- The live workers that have hung calls at a destination, or whose process starts no handlers. No locks. Reads the workers.
CREATE OR REPLACE FUNCTION {{p}}outbox_hung_workers() RETURNS TABLE (worker text, destination text, blocked boolean, calls bigint, seconds bigint, message_id text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    SELECT w.worker, h.key, h.value = 'PROCESS_BLOCKED', c.calls, c.seconds, c.message_id
    FROM {{p}}outbox_worker w, jsonb_each_text(w.holds) h, jsonb_to_record(coalesce(w.hung_calls -> h.key, '{}')) c (calls bigint, seconds bigint, message_id text)
    WHERE w.expected_by >= statement_timestamp() AND (h.value = 'PROCESS_BLOCKED' OR c.calls > 0) ORDER BY w.worker, h.key
$$;
