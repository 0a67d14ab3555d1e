-- Records a failure of the message p_head, and keeps its first attempt and the last 49. The caller has locked the lane and set the search path.
-- p_cause has the cause's id, class and location.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_code text, p_text text,
    p_cause text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    last bigint;
BEGIN
    IF p_head IS NULL THEN RETURN; END IF;
    SELECT coalesce(max(a.attempt), 0) + 1 INTO last FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = p_head AND a.destination = p_destination;
    INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at, worker, error_code, error_text, cause, error_class, error_location)
    VALUES (p_aggregate, p_head, p_destination, last, p_at, p_worker, p_code, p_text, p_cause[1], p_cause[2], p_cause[3]);
    IF last > 50 THEN
        DELETE FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = p_head AND a.destination = p_destination AND a.attempt BETWEEN 2 AND last - 49;
    END IF;
END
$$;

-- The same for the first message from p_head on, and a failure without a cause.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_code text, p_text text)
    RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, m.aggregate_sequence, p_at, p_worker, p_code,
        p_text, NULL)
    FROM (SELECT o.aggregate_sequence
        FROM {{p}}outbox_message o
        WHERE o.aggregate_id = p_aggregate AND o.aggregate_sequence >= p_head
            AND (o.destinations >> p_destination) & 1 = 1
        ORDER BY o.aggregate_sequence LIMIT 1) m;
END
$$;
