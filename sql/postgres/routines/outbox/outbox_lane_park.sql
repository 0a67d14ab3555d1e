-- Deletes a lane that is not leased and has no message left, unless a producer holds the aggregate; then a worker does it. The caller has locked the lane.
-- p_due is the lane's due time, by which outbox_lane_due finds it. With NULL it reads all of the tenant's lanes.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint, p_due timestamptz)
    RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    a {{p}}outbox_aggregate%ROWTYPE;
BEGIN
    IF current_setting('transaction_isolation') <> 'read committed' THEN RETURN; END IF; -- a snapshot could hide a new message
    SELECT * INTO a FROM {{p}}outbox_aggregate g WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN RETURN; END IF;
    PERFORM FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 LIMIT 1;
    IF FOUND THEN RETURN; END IF;
    DELETE FROM {{p}}outbox_lane l WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.aggregate_id = a.aggregate_id AND l.state = 'R'
        AND l.due_at BETWEEN coalesce(p_due, '-infinity') AND coalesce(p_due, 'infinity');
    IF a.lane_keys THEN
        DELETE FROM {{p}}outbox_lane_key k WHERE k.aggregate_id = a.aggregate_id AND k.destination = p_destination;
    ELSE
        UPDATE {{p}}outbox_aggregate g SET awake = g.awake & ~(1::bigint << p_destination)
        WHERE g.tenant_id = p_tenant AND g.aggregate_type = p_type AND g.aggregate_key = p_key;
    END IF;
END
$$;

-- The same without the due time.
CREATE OR REPLACE FUNCTION {{p}}outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_lane_park(p_destination, p_tenant, p_type, p_key, p_head, NULL);
END
$$;
