-- resent_at: a former name's first resend in the last hour and after p_destination's last one, or NULL.
-- is_forgotten: a live build runs the type's handler only at p_destination. No locks. Reads outbox_operation.
CREATE OR REPLACE FUNCTION {{p}}outbox_resend_former_state(p_destination text, p_former text, p_pattern text)
    RETURNS TABLE (resent_at timestamptz, is_forgotten boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    WITH recent AS MATERIALIZED (
        SELECT t.name, o.at
        FROM {{p}}outbox_operation o
        JOIN {{p}}outbox_destination t ON t.destination = o.destination
        WHERE o.action = 'trilha.outbox-message.resent' AND o.at > now() - interval '1 hour'
            AND t.name IN (p_destination, p_former))
    SELECT min(r.at), EXISTS (
        SELECT
        FROM {{p}}outbox_declared d
        WHERE d.type_pattern = p_pattern AND d.name = p_destination AND d.role IN ('handler', 'listener')
        GROUP BY d.build
        HAVING count(d.move) = 0)
    FROM recent r
    WHERE r.name = p_former
        AND r.at > (SELECT coalesce(max(n.at), '-infinity') FROM recent n WHERE n.name = p_destination)
$$;
