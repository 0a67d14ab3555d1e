-- In a copy that nobody has answered, the time up to which its messages are the original's. NULL: it is no such copy.
-- A copy differs by more than the timeline, and its move was not announced. Every writer records the change before it dates its message, so without a record
-- all messages are inherited. No locks. Reads three small tables.
CREATE OR REPLACE FUNCTION {{p}}outbox_inherited_until() RETURNS timestamptz LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    IF {{p}}outbox_identity_difference({{p}}outbox_identity_known(), {{p}}outbox_restore_identity()) <> 'timeline'
        AND ({{p}}outbox_jump_rule_get()).announced_until IS NULL THEN
        RETURN '9999-12-31 00:00:00+00';
    END IF;
    RETURN (SELECT greatest(c.at - interval '1 us', c.newest_at) FROM {{p}}outbox_identity_change c
        WHERE c.after_step >= (SELECT max(s.id) FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'started', 'finished', 'acknowledged'))
            AND c.next_sequence IS NOT NULL AND {{p}}outbox_identity_difference(c.previous, c.identity) <> 'timeline'
        ORDER BY c.generation DESC, c.at LIMIT 1);
END
$$;
