-- Of the lanes that a claim has locked, those that the worker may lease together, by the rule of outbox_crashes_allowed. Earlier ones win.
-- The caller has set the search path. No further locks. Reads the lanes by their addresses.
-- Only a claim of 0.7.0 that began before the migration still calls it.
-- replaced in: 0.8.0
CREATE OR REPLACE FUNCTION {{p}}outbox_suspects_apart(p_rows tid[], p_worker text) RETURNS tid[] LANGUAGE plpgsql AS $$
DECLARE
    kept tid[] := '{}';
    row_at tid;
    crashes integer;
    allowed integer;
BEGIN
    FOREACH row_at IN ARRAY p_rows LOOP
        SELECT CASE WHEN l.attempts > 0 THEN l.expired_leases END INTO crashes
        FROM {{p}}outbox_lane l WHERE l.ctid = row_at;
        IF crashes > 0 THEN
            allowed := coalesce(allowed, {{p}}outbox_crashes_allowed(p_worker));
            CONTINUE WHEN crashes > allowed;
            allowed := CASE crashes WHEN 1 THEN 1 ELSE 0 END;
        END IF;
        kept := kept || row_at;
    END LOOP;
    RETURN kept;
END
$$;
