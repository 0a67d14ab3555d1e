-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an earlier time. No locks. Reads
-- outbox_restore_step and outbox_upkeep.
CREATE OR REPLACE FUNCTION {{p}}inbox_history() RETURNS TABLE (went_back_at timestamptz, receives boolean, purged_before timestamptz)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM {{p}}outbox_restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM {{p}}outbox_identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM {{p}}outbox_restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM {{p}}inbox_message) OR EXISTS (SELECT FROM {{p}}inbox_order),
        (SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.inbox-message.purged')
$$;
