-- went_back_at: the last write before a restore or change of identity that was answered within the last week, or an earlier time. receives: an outbox has
-- sent an event here. No locks. Reads core.restore_step, which is small, and one entry of event_log_aggregate_sequence_idx.
CREATE OR REPLACE FUNCTION core.receiver_history() RETURNS TABLE (went_back_at timestamptz, receives boolean)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
    SELECT (SELECT min(coalesce(least((SELECT min(s.newest_at) FROM core.restore_step s WHERE s.id > a.previous_id AND s.id < a.id),
            (SELECT min(c.newest_at) FROM core.identity_change c WHERE c.after_step >= a.previous_id AND c.after_step < a.id)), a.previous_at))
        FROM (SELECT s.id, s.at, lag(s.id) OVER w AS previous_id, lag(s.at) OVER w AS previous_at FROM core.restore_step s
            WHERE s.action IN ('installed', 'finished', 'acknowledged') WINDOW w AS (ORDER BY s.id)) a WHERE a.at > now() - interval '7 days'),
        EXISTS (SELECT FROM core.event_log e WHERE e.aggregate_sequence IS NOT NULL)
$$;
