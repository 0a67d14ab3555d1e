-- Purging the inbox.

-- Keeps workers from parking the other lanes of a message's aggregate until the caller's transaction ends. Parking
-- updates the aggregate's row, which would fail a handler that has a snapshot and then enqueues for that aggregate.
-- An aggregate with lane keys needs no such care, and neither does one whose only lane is the caller's.
-- Locks: the aggregate's row FOR KEY SHARE, which parking skips and no producer waits for.
-- Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}inbox_keep_lanes(p_message_id uuid) RETURNS void
    LANGUAGE plpgsql SET enable_seqscan = off SET jit = off AS $$
BEGIN
    PERFORM
    FROM {{p}}outbox_message m
    JOIN {{p}}outbox_aggregate a
        ON a.tenant_id = m.tenant_id AND a.aggregate_type = m.aggregate_type AND a.aggregate_key = m.aggregate_key
    WHERE m.message_id = p_message_id AND NOT a.lane_keys AND a.awake & (a.awake - 1) <> 0
    FOR KEY SHARE OF a;
END
$$;

-- Trigger that records what a purge deleted from the inbox.
-- Locks inbox_last_purge first, so concurrent purges cannot deadlock on inbox_purged.
CREATE OR REPLACE FUNCTION {{p}}inbox_mark_purged() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    INSERT INTO {{p}}inbox_last_purge AS l (id, at, untracked)
    SELECT 1, clock_timestamp(), bool_or(g.aggregate_sequence IS NULL)
    FROM gone g
    HAVING count(*) > 0
    ON CONFLICT (id) DO UPDATE
    SET at = greatest(l.at, excluded.at), untracked = l.untracked OR excluded.untracked;
    INSERT INTO {{p}}inbox_purged AS p
        (tenant_id, consumer, aggregate_type, aggregate_key, purged_sequence, accepted_at)
    SELECT g.tenant_id, g.consumer, g.aggregate_type, g.aggregate_key, max(g.aggregate_sequence), max(g.accepted_at)
    FROM gone g
    WHERE g.aggregate_sequence IS NOT NULL
    GROUP BY 1, 2, 3, 4
    ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE
    SET purged_sequence = greatest(p.purged_sequence, excluded.purged_sequence),
        accepted_at = greatest(p.accepted_at, excluded.accepted_at);
    RETURN NULL;
END
$$;

-- Counts, without locks, the marks that a purge would delete after their messages, whether or not this schema's outbox
-- has the aggregate.
CREATE OR REPLACE FUNCTION {{p}}inbox_plan_marks(p_older_ms bigint) RETURNS {{p}}outbox_purge_batch
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*), {{p}}outbox_to_us(min(x.at)), {{p}}outbox_to_us(max(x.at)), 0::bigint, 0::bigint, true
    FROM (
        SELECT u.tenant_id, u.consumer, u.aggregate_type, u.aggregate_key, max(u.sequence) AS sequence,
            max(u.accepted_at) AS at
        FROM (
            SELECT p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key,
                greatest(p.purged_sequence, p.untracked_sequence) AS sequence, p.accepted_at
            FROM {{p}}inbox_purged p
            WHERE p.accepted_at < now() - p_older_ms * interval '1 ms'
            UNION ALL
            SELECT i.tenant_id, i.consumer, i.aggregate_type, i.aggregate_key, i.aggregate_sequence, i.accepted_at
            FROM {{p}}inbox_message i
            WHERE i.accepted_at < now() - p_older_ms * interval '1 ms' AND i.aggregate_sequence IS NOT NULL) u
        GROUP BY 1, 2, 3, 4) x
    JOIN {{p}}inbox_order o USING (tenant_id, consumer, aggregate_type, aggregate_key)
    WHERE o.last_sequence <= x.sequence
$$;

-- One batch of the inbox, the oldest first; what came again goes with it. A dry run counts all there is. The last
-- sequences of ordered consumers stay for good (inbox_order). Rows that somebody else purges now are passed over.
-- Indexes: inbox_message_accepted_at_idx, inbox_repeat_at_idx.
CREATE OR REPLACE FUNCTION {{p}}inbox_purge(p_older_ms bigint, p_batch bigint, p_dry_run boolean, p_user text,
    p_reason text) RETURNS TABLE (purged bigint, oldest timestamptz, newest timestamptz, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    older timestamptz := clock_timestamp() - p_older_ms * interval '1 ms';
    repeats bigint;
BEGIN
    IF p_dry_run THEN
        SELECT count(*), min(i.accepted_at), max(i.accepted_at), true
        INTO purged, oldest, newest, ended
        FROM {{p}}inbox_message i
        WHERE i.accepted_at < older;
        RETURN NEXT;
        RETURN;
    END IF;
    WITH gone AS (
        DELETE FROM {{p}}inbox_message i USING (
            SELECT o.tenant_id, o.consumer, o.message_id
            FROM {{p}}inbox_message o
            WHERE o.accepted_at < older
            ORDER BY o.accepted_at
            LIMIT p_batch
            FOR UPDATE SKIP LOCKED) o
        WHERE i.tenant_id = o.tenant_id AND i.consumer = o.consumer AND i.message_id = o.message_id
        RETURNING i.accepted_at
    )
    SELECT count(*), min(g.accepted_at), max(g.accepted_at)
    INTO purged, oldest, newest
    FROM gone g;
    DELETE FROM {{p}}inbox_repeat r USING (
        SELECT o.id
        FROM {{p}}inbox_repeat o
        WHERE o.at < older
        ORDER BY o.at
        LIMIT p_batch
        FOR UPDATE SKIP LOCKED) o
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

-- Deletes the marks of aggregates whose last accepted message is purged and old. A mark that must stay is dated now,
-- which takes it out of the scan: a newer message was accepted or is being accepted, or this schema's own outbox still
-- has the aggregate and would name a previous message. Cursor: the cutoff, which the first batch fixes.
-- Index: inbox_purged_due.
CREATE OR REPLACE FUNCTION {{p}}inbox_purge_marks(p_older_ms bigint, p_major bigint, p_batch bigint, p_user text,
    p_reason text) RETURNS {{p}}outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off
    SET enable_bitmapscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    older timestamptz := coalesce(timestamptz 'epoch' + nullif(p_major, 0) * interval '1 microsecond',
        clock_timestamp() - p_older_ms * interval '1 ms');
    seen bigint := 0;
    p record;
    last bigint;
    r {{p}}outbox_purge_batch := ROW(0, NULL, NULL, {{p}}outbox_to_us(older), 0, true);
BEGIN
    FOR p IN
        SELECT k.ctid, k.*
        FROM {{p}}inbox_purged k
        WHERE k.accepted_at < older
        ORDER BY k.accepted_at
        LIMIT p_batch
        FOR UPDATE SKIP LOCKED
    LOOP
        seen := seen + 1;
        SELECT o.last_sequence
        INTO last
        FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) =
            (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key)
        FOR UPDATE SKIP LOCKED;
        IF (last <= greatest(p.purged_sequence, p.untracked_sequence)) IS NOT TRUE
            OR EXISTS (
                SELECT FROM {{p}}outbox_aggregate a
                WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) =
                    (p.tenant_id, p.aggregate_type, p.aggregate_key)) THEN
            UPDATE {{p}}inbox_purged k
            SET accepted_at = greatest(clock_timestamp(), older)
            WHERE k.ctid = p.ctid;
            CONTINUE;
        END IF;
        DELETE FROM {{p}}inbox_order o
        WHERE (o.tenant_id, o.consumer, o.aggregate_type, o.aggregate_key) =
            (p.tenant_id, p.consumer, p.aggregate_type, p.aggregate_key);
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

-- Whether a message that is not in the inbox can have been purged from it. A version 7 id made after the last purge
-- cannot; an id dated more than five minutes ahead proves nothing. Called inside functions that have set their search
-- path.
-- Index: inbox_purged_pkey.
CREATE OR REPLACE FUNCTION {{p}}inbox_was_purged(p_tenant text, p_consumer text, p_message uuid, p_type text,
    p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql AS $$
DECLARE
    made_ms bigint := CASE
        WHEN substr(p_message::text, 15, 1) = '7'
            THEN ('x' || translate(left(p_message::text, 13), '-', ''))::bit(48)::bigint
    END;
BEGIN
    RETURN EXISTS (
        SELECT FROM {{p}}inbox_purged p, {{p}}inbox_last_purge l
        WHERE p.tenant_id = p_tenant COLLATE "C"
            AND p.consumer = p_consumer COLLATE "C"
            AND p.aggregate_type = p_type COLLATE "C"
            AND p.aggregate_key = p_key COLLATE "C"
            AND (p_sequence <= p.purged_sequence OR (l.untracked AND p_sequence <= p.untracked_sequence))
            AND (made_ms > extract(epoch FROM l.at) * 1000 + 1
                AND made_ms <= extract(epoch FROM clock_timestamp()) * 1000 + 300000) IS NOT TRUE);
END
$$;
