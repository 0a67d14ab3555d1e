-- Deletes the marks of aggregates whose last accepted message is purged and old. A mark that must stay is dated now, which takes it out of the scan: a newer
-- message was accepted or is being accepted, or this schema's own outbox still has the aggregate and would name a previous message.
-- Cursor: the cutoff, which the first batch fixes. Index: inbox_purged_due.
CREATE OR REPLACE FUNCTION {{p}}inbox_purge_marks(p_older_ms bigint, p_major bigint, p_batch bigint, p_user text, p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := coalesce(timestamptz 'epoch' + nullif(p_major, 0) * interval '1 microsecond', clock_timestamp() - p_older_ms * interval '1 ms');
    seen bigint := 0;
    p record;
    last bigint;
    r {{p}}outbox_purge_batch := ROW(0, NULL, NULL, {{p}}outbox_to_us(older), 0, true);
BEGIN
    FOR p IN SELECT k.ctid, k.* FROM {{p}}inbox_purged k WHERE k.accepted_at < older ORDER BY k.accepted_at LIMIT p_batch FOR UPDATE SKIP LOCKED LOOP
        seen := seen + 1;
        SELECT o.last_sequence INTO last FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key) FOR UPDATE SKIP LOCKED;
        IF (last <= greatest(p.purged_sequence, p.untracked_sequence)) IS NOT TRUE OR EXISTS (SELECT FROM {{p}}outbox_aggregate a
                WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (p.tenant_id, p.aggregate_type, p.aggregate_key)) THEN
            UPDATE {{p}}inbox_purged k SET accepted_at = greatest(clock_timestamp(), older) WHERE k.ctid = p.ctid;
            CONTINUE;
        END IF;
        DELETE FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) = (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key);
        DELETE FROM {{p}}inbox_purged k WHERE k.ctid = p.ctid;
        r.purged := r.purged + 1;
        r.newest_us := {{p}}outbox_to_us(p.accepted_at);
        r.oldest_us := coalesce(r.oldest_us, r.newest_us);
    END LOOP;
    r.ended := seen < p_batch;
    IF r.purged > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, older_than, row_count, user_name, reason)
        VALUES ('trilha.inbox-mark.purged', 'inbox_order', older, r.purged, p_user, p_reason);
    END IF;
    RETURN r;
END
$$;
