-- Moves the head of an existing lane back to p_head. False: a worker has tried it, so older messages would come late.
-- The caller has locked the aggregate. No index of the lanes begins with the aggregate, so it tries the due times that
-- a backfill (p_due) and an enqueue give a lane, before it reads all of the tenant's.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_lane(p_destination smallint, p_tenant text, p_aggregate bigint,
    p_head bigint, p_due timestamptz) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    lane_at constant tid := coalesce(
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X' AND l.due_at = p_due
            AND l.aggregate_id = p_aggregate),
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X'
            AND l.aggregate_id = p_aggregate AND l.due_at = (
                SELECT m.created_at
                FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head
                    AND (m.destinations >> p_destination) & 1 = 1
                ORDER BY m.aggregate_sequence
                LIMIT 1)),
        (SELECT l.ctid
        FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = p_tenant AND l.state <> 'X'
            AND l.aggregate_id = p_aggregate));
BEGIN
    UPDATE {{p}}outbox_lane l
    SET head_sequence = least(l.head_sequence, p_head), due_at = p_due
    WHERE l.ctid = lane_at AND l.state::text = 'R' AND l.attempts = 0 AND l.failed_at IS NULL;
    RETURN FOUND;
END
$$;
