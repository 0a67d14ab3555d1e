-- In a copy that nobody has answered, the cursors that have an unread event of the original. A copy is what outbox_inherited_until() takes for one.
-- p_cursors is a JSON array of [item, tipo, last_sequence]; without a type, the item is returned in any such copy.
-- Every writer records the change, and jumps, before it numbers its event. So the record and the events are read in one snapshot.
-- No locks. Reads three small tables, and in a copy one entry of event_log_tipo_sequence_idx for each cursor.
CREATE OR REPLACE FUNCTION core.inherited_unread(p_cursors jsonb) RETURNS SETOF bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
DECLARE
    difference CONSTANT text := core.identity_difference(core.identity_known(), core.restore_identity());
    first_own bigint := 9223372036854775807;
BEGIN
    IF difference IS NULL OR difference = 'timeline' OR (core.jump_rule_get()).announced_until IS NOT NULL
        OR (difference = 'database' AND core.newest_write() IS NULL) THEN
        SELECT c.next_sequence INTO first_own FROM core.identity_change c
        WHERE c.after_step >= (SELECT max(s.id) FROM core.restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged'))
            AND c.next_sequence IS NOT NULL AND core.identity_difference(c.previous, c.identity) <> 'timeline'
        ORDER BY c.generation DESC LIMIT 1;
        IF NOT FOUND THEN RETURN; END IF;
    END IF;
    RETURN QUERY SELECT (c ->> 0)::bigint FROM jsonb_array_elements(p_cursors) c
    WHERE c ->> 1 IS NULL OR first_own > (SELECT e.sequence_number FROM core.event_position e
        WHERE e.tipo = ANY (ARRAY[c ->> 1]) AND e.sequence_number > (c ->> 2)::bigint ORDER BY e.tipo, e.sequence_number LIMIT 1);
END
$$;
