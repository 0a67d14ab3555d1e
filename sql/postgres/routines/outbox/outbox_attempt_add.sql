-- Records a failure of the first message from p_head on, and keeps its first attempt and the last 49. The caller has locked the lane and set the search path.
-- p_cause has the cause's id, class and location.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_code text, p_text text,
    p_cause text[]) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    head bigint;
    last bigint;
BEGIN
    SELECT m.aggregate_sequence INTO head FROM {{p}}outbox_message m
    WHERE m.aggregate_id = p_aggregate AND m.aggregate_sequence >= p_head AND (m.destinations >> p_destination) & 1 = 1 ORDER BY m.aggregate_sequence LIMIT 1;
    IF NOT FOUND THEN RETURN; END IF;
    SELECT coalesce(max(a.attempt), 0) + 1 INTO last FROM {{p}}outbox_attempt a
    WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination;
    INSERT INTO {{p}}outbox_attempt (aggregate_id, aggregate_sequence, destination, attempt, at, worker, error_code, error_text, cause, error_class, error_location)
    VALUES (p_aggregate, head, p_destination, last, p_at, p_worker, p_code, p_text, p_cause[1], p_cause[2], p_cause[3]);
    IF last > 50 THEN
        DELETE FROM {{p}}outbox_attempt a
        WHERE a.aggregate_id = p_aggregate AND a.aggregate_sequence = head AND a.destination = p_destination AND a.attempt BETWEEN 2 AND last - 49;
    END IF;
END
$$;

-- The same for a failure without a cause.
CREATE OR REPLACE FUNCTION {{p}}outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamptz, p_worker text, p_code text, p_text text)
    RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM {{p}}outbox_attempt_add(p_destination, p_aggregate, p_head, p_at, p_worker, p_code, p_text, NULL);
END
$$;
