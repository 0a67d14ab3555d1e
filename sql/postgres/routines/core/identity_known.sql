-- The last recorded identity.
CREATE OR REPLACE FUNCTION core.identity_known() RETURNS text LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM core.restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM core.identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1
$$;
