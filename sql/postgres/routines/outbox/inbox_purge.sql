-- One batch of the inbox, the oldest first; what came again goes with it. A dry run counts all there is. The last sequences of ordered consumers stay
-- for good (inbox_order). Rows that somebody else purges now are passed over. Indexes: inbox_message_accepted_at_idx, inbox_repeat_at_idx.
CREATE OR REPLACE FUNCTION {{p}}inbox_purge(p_older_ms bigint, p_batch bigint, p_dry_run boolean, p_user text, p_reason text)
    RETURNS TABLE (purged bigint, oldest timestamptz, newest timestamptz, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    repeats bigint;
BEGIN
    IF p_dry_run THEN
        SELECT count(*), min(i.accepted_at), max(i.accepted_at), true INTO purged, oldest, newest, ended
        FROM {{p}}inbox_message i WHERE i.accepted_at < older;
        RETURN NEXT;
        RETURN;
    END IF;
    WITH gone AS (
        DELETE FROM {{p}}inbox_message i USING (SELECT o.tenant_id, o.consumer, o.message_id FROM {{p}}inbox_message o WHERE o.accepted_at < older
            ORDER BY o.accepted_at LIMIT p_batch FOR UPDATE SKIP LOCKED) o
        WHERE i.tenant_id = o.tenant_id AND i.consumer = o.consumer AND i.message_id = o.message_id RETURNING i.accepted_at)
    SELECT count(*), min(g.accepted_at), max(g.accepted_at) INTO purged, oldest, newest FROM gone g;
    DELETE FROM {{p}}inbox_repeat r USING (SELECT o.id FROM {{p}}inbox_repeat o WHERE o.at < older ORDER BY o.at LIMIT p_batch FOR UPDATE SKIP LOCKED) o
    WHERE r.id = o.id;
    GET DIAGNOSTICS repeats = ROW_COUNT;
    ended := purged < p_batch AND repeats < p_batch;
    IF purged > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.inbox-message.purged', 'inbox_message', older, purged, p_user, p_reason);
    END IF;
    RETURN NEXT;
END
$$;
