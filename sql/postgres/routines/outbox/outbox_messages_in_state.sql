-- At least the messages that have this status at some destination, unless it is Dispatched. Reads the lanes, or outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_messages_in_state(p_status text, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT o.message_id FROM {{p}}outbox_operation o WHERE p_status = 'Discarded' AND o.action = 'trilha.outbox-message.discarded'
    UNION ALL
    SELECT m.message_id FROM {{p}}outbox_lane l CROSS JOIN LATERAL (SELECT w.message_id FROM {{p}}outbox_message w
        WHERE w.aggregate_id = l.aggregate_id AND w.aggregate_sequence >= l.head_sequence ORDER BY w.aggregate_sequence
        LIMIT CASE WHEN p_status = 'Pending' THEN p_limit ELSE 1 END) m
    WHERE CASE p_status WHEN 'Discarded' THEN false WHEN 'DeadLettered' THEN l.state = 'X' WHEN 'Dispatching' THEN l.state = 'L'
        WHEN 'Failed' THEN l.state <> 'X' AND l.attempts > 0 ELSE true END
    LIMIT p_limit
$$;
