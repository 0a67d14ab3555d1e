-- Locks an aggregate's row, which it creates if there is none. False: another transaction held it for all of p_wait.
CREATE OR REPLACE FUNCTION {{p}}outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET lock_timeout = 0 AS $$
BEGIN
    PERFORM set_config('lock_timeout', p_wait, true);
    INSERT INTO {{p}}outbox_aggregate (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (p_tenant, p_type, p_key, 0, clock_timestamp(), 0, 0) ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET woken = 0 WHERE false;
    IF FOUND THEN -- it was inserted
        UPDATE {{p}}outbox_aggregate k SET last_sequence = f.highest
        FROM (SELECT greatest(s.first_sequence - 1, pg_sequence_last_value('{{p}}outbox_highest_purged')) FROM {{p}}outbox_state s WHERE s.id = 1) f (highest)
        WHERE k.tenant_id = p_tenant COLLATE "C" AND k.aggregate_type = p_type COLLATE "C" AND k.aggregate_key = p_key COLLATE "C" AND f.highest > 0;
    END IF;
    RETURN true;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;
