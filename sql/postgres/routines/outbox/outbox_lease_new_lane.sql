-- The work of outbox_try_lease (docs/adr/0144). A lane is new if the message is its head, and it is due since that message's creation.
-- The lease counts from the same moment, so that outbox_saved_lease can find it by the message alone.
-- The owner's heartbeat proves that it reads this database, and has not stopped.
-- Locks: no row that another transaction can see, and tables only if they are free. Indexes: one entry for the message, and one of outbox_lane_due.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_new_lane(p_destination text, p_message uuid, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    begun constant timestamptz := clock_timestamp();
    head record;
    report text;
BEGIN
    -- A snapshot would miss a pause, or fail to serialize. Without the commit's flush, a crash could undo a message that was handled.
    IF current_setting('transaction_isolation') <> 'read committed' OR current_setting('synchronous_commit') = 'off' THEN RETURN NULL; END IF;
    LOCK TABLE {{p}}outbox_destination, {{p}}outbox_worker, {{p}}outbox_breaker, {{p}}outbox_tenant_breaker, {{p}}outbox_tenant_pause,
        {{p}}outbox_state, {{p}}outbox_renumbered, {{p}}outbox_revision, {{p}}outbox_path, {{p}}outbox_service_change, {{p}}outbox_operation,
        {{p}}outbox_purged, {{p}}outbox_transition IN ACCESS SHARE MODE NOWAIT;
    LOCK TABLE {{p}}outbox_lane IN ROW EXCLUSIVE MODE NOWAIT;
    SELECT (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = p_destination) AS destination,
        m.tenant_id, m.aggregate_id, m.aggregate_sequence, m.created_at
    INTO head FROM {{p}}outbox_message m WHERE m.message_id = p_message;
    UPDATE {{p}}outbox_lane l
    SET state = 'L', lease_owner = p_owner, lease_token = nextval('{{p}}outbox_lease_token'), due_at = l.due_at + p_lease_ms * interval '1 ms'
    WHERE l.destination = head.destination AND l.tenant_id = head.tenant_id AND l.due_at = head.created_at AND l.aggregate_id = head.aggregate_id
        AND l.state <> 'X' AND l.state <> 'L' AND l.head_sequence = head.aggregate_sequence AND head.created_at BETWEEN transaction_timestamp() AND begun
        AND (SELECT s.is_free FROM {{p}}outbox_lease_state(head.destination, head.tenant_id, begun) s)
        AND EXISTS (SELECT FROM {{p}}outbox_worker w WHERE w.worker = p_owner AND w.drain_at IS NULL AND w.expected_by > begun)
    RETURNING {{p}}outbox_lease_report(l.destination, l.tenant_id, l.aggregate_id, l.aggregate_type, l.aggregate_key, l.head_sequence,
        l.lease_token, l.due_at, l.ctid, true, 16384) -- the relay reads a larger payload itself, which keeps the save short
    INTO report;
    -- Converting the report to another encoding could fail the save, or change a text. After an empty one, the relay asks for its own.
    IF pg_client_encoding() <> 'UTF8' THEN report := NULL; END IF;
    RETURN CASE WHEN FOUND THEN coalesce(report, '{}') END;
END
$$;
