-- The same columns as an outbox's outbox_restore_state(). recorded_identity equals current_identity unless a change is unanswered. No locks. Reads two small
-- tables and the right end of a few indexes.
CREATE OR REPLACE FUNCTION core.restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM core.restore_step s), (SELECT max(c.next_sequence) FROM core.identity_change c)),
        core.restore_sequences(false), 0::bigint, NULL::bigint
    FROM core.restore_identity() i (present) LEFT JOIN LATERAL core.identity_unanswered(i.present) u ON true
    LEFT JOIN core.restore_step o ON o.action = 'started' AND o.id = (SELECT max(x.id) FROM core.restore_step x WHERE x.action IN ('started', 'finished'))
$$;
