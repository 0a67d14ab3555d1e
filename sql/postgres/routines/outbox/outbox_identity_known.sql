-- The last recorded identity. PL/pgSQL keeps the plan, which an SQL function would make again in each transaction.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_known() RETURNS text LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RETURN (SELECT k.identity FROM (SELECT s.id, 0::bigint AS generation, s.identity FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged')
        UNION ALL SELECT c.after_step, c.generation, c.identity FROM {{p}}outbox_identity_change c) k ORDER BY k.id DESC, k.generation DESC LIMIT 1);
END
$$;
