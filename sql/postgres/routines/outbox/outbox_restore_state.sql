-- The state of a restore.
-- recorded_identity equals current_identity unless a change is unanswered. No locks. Reads two small tables and the right end of six indexes.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_state() RETURNS TABLE (started_at timestamptz, started_by text, newest_at timestamptz, recorded_identity text,
        current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT o.at, o.user_name, coalesce(o.newest_at, u.newest_at), coalesce(u.previous, i.present), i.present,
        greatest((SELECT max(s.next_sequence) FROM {{p}}outbox_restore_step s), (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c)),
        {{p}}outbox_restore_sequences(false), (SELECT count(*) FROM {{p}}outbox_restore_grant),
        (SELECT max(s.highest_sequence) FROM {{p}}outbox_restore_step s WHERE s.id > o.id)
    FROM {{p}}outbox_restore_identity() i (present) LEFT JOIN LATERAL {{p}}outbox_identity_unanswered(i.present) u ON true
    LEFT JOIN {{p}}outbox_restore_open o ON true
$$;
