-- An inbox answers a resent message with a conflict if the message was erased since it was delivered. The destination has that message, so it counts as
-- delivered again and the lane goes on, unless a reconciliation has found it missing since. A breaker that such answers opened is probed at once.
-- Returns whether it applied. The caller has locked the lane.
CREATE OR REPLACE FUNCTION {{p}}outbox_pass_erased(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    m record;
    lane_at tid;
BEGIN
    SELECT o.tenant_id, o.aggregate_type, o.aggregate_key INTO m
    FROM {{p}}outbox_message o JOIN {{p}}outbox_revision r USING (aggregate_id, aggregate_sequence) JOIN {{p}}outbox_destination d ON d.destination = p_destination
    WHERE o.aggregate_id = p_aggregate AND o.aggregate_sequence = p_head AND o.payload = '{"trilha_apagado":{}}' AND d.name = ANY (string_to_array(r.accepted, ', '))
        AND NOT EXISTS (SELECT FROM {{p}}outbox_receipt f
            WHERE f.message_id = o.message_id AND f.destination = p_destination AND f.fact = 'Unknown' AND f.recorded_at > r.at);
    IF NOT FOUND THEN RETURN false; END IF;
    -- Dead lanes and the others are in different partial indexes.
    lane_at := coalesce(
        (SELECT l.ctid FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = p_aggregate AND l.state = 'X'),
        (SELECT l.ctid FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = p_aggregate AND l.state <> 'X'));
    UPDATE {{p}}outbox_lane l SET state = 'R', head_sequence = p_head + 1, attempts = 0, due_at = clock_timestamp(), error_code = NULL, error_text = NULL, failed_at = NULL
    WHERE l.ctid = lane_at AND l.head_sequence = p_head AND l.state <> 'L';
    IF NOT FOUND THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
    VALUES (p_aggregate, p_destination, p_head, p_head, clock_timestamp()) ON CONFLICT DO NOTHING;
    PERFORM {{p}}outbox_lane_park(p_destination, m.tenant_id, m.aggregate_type, m.aggregate_key, p_head + 1);
    UPDATE {{p}}outbox_breaker b SET version = b.version + 1, probe_at = clock_timestamp() WHERE b.destination = p_destination AND b.probe_at > clock_timestamp();
    RETURN true;
END
$$;
