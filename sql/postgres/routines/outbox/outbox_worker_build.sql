-- Part of a heartbeat: records the worker's build. Returns 2 if that build must be declared again, 1 if
-- outbox_follow_builds has work, and otherwise 0. Writes only at a worker's first heartbeat.
CREATE OR REPLACE FUNCTION {{p}}outbox_worker_build(p_worker text, p_build text, p_steady boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
BEGIN
    UPDATE {{p}}outbox_worker w SET build = p_build WHERE w.worker = p_worker AND w.build IS NULL;
    IF FOUND AND p_build <> '' THEN
        UPDATE {{p}}outbox_build b SET starts_until = NULL, ended_at = 'infinity' WHERE b.build = p_build;
    END IF;
    IF p_build <> '' AND NOT EXISTS (SELECT FROM {{p}}outbox_build b WHERE b.build = p_build) THEN RETURN 2; END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_builds_gone(p_steady)) OR EXISTS (
            SELECT
            FROM {{p}}outbox_worker w
            WHERE p_steady AND w.build IS NULL AND w.expected_by <= statement_timestamp()) THEN
        RETURN 1;
    END IF;
    -- The small tests first: a session plans the large views only during a deployment.
    IF EXISTS (SELECT FROM {{p}}outbox_move m WHERE m.since IS NULL) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_move_due) THEN RETURN 1; END IF;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_route_history h WHERE h.unwanted) OR EXISTS (
            SELECT FROM {{p}}outbox_declared d WHERE d.role IN ('retired', 'owner') OR d.move IS NOT NULL) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_route_due) THEN RETURN 1; END IF;
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_debt) THEN
        IF EXISTS (SELECT FROM {{p}}outbox_debt_paid) THEN RETURN 1; END IF;
    END IF;
    RETURN 0;
END
$$;
