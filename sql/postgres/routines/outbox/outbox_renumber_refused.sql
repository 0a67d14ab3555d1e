-- For the lanes that were refused before the restore began. They may have opened a circuit breaker, whose next probe is then due at once. Reads every lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_renumber_refused() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    PERFORM {{p}}outbox_renumber(x.destination, x.aggregate_id, x.head_sequence) FROM (SELECT l.* FROM {{p}}outbox_lane l
        WHERE l.error_code IS NOT NULL AND {{p}}outbox_is_conflict(l.error_code, l.error_text) ORDER BY l.tenant_id, l.aggregate_type, l.aggregate_key) x;
    UPDATE {{p}}outbox_lane l SET attempts = 0, due_at = clock_timestamp()
    WHERE l.state = 'R' AND (l.aggregate_id, l.destination) IN (SELECT r.aggregate_id, r.destination FROM {{p}}outbox_renumbered r WHERE r.step = NEW.id);
    UPDATE {{p}}outbox_breaker b SET version = b.version + 1, probe_at = clock_timestamp()
    WHERE b.probe_at IS NOT NULL AND b.destination IN (SELECT r.destination FROM {{p}}outbox_renumbered r WHERE r.step = NEW.id);
    RETURN NULL;
END
$$;
