-- What a destination has behind it for one type, as src/outbox/outbox/backfill.c lists it. No locks.
-- Unless it is recorded, renamed or without a destination, it reads the deliveries until it finds one.
CREATE OR REPLACE FUNCTION {{p}}outbox_backfill_plan(p_destination text, p_pattern text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
DECLARE
    recorded timestamptz;
    d smallint;
BEGIN
    SELECT t.since INTO recorded
    FROM {{p}}outbox_backfill_type t
    WHERE t.destination_name = p_destination AND t.type_pattern = p_pattern;
    IF FOUND THEN RETURN CASE WHEN recorded IS NULL THEN 'ignored' ELSE 'requested' END; END IF;
    IF EXISTS (
            SELECT
            FROM {{p}}outbox_move m
            WHERE m.type_pattern = p_pattern AND m.destination_name = p_destination AND m.step > 0) THEN
        RETURN 'renamed';
    END IF;
    SELECT t.destination INTO d FROM {{p}}outbox_destination t WHERE t.name = p_destination;
    IF d IS NULL THEN RETURN 'none'; END IF;
    IF NOT EXISTS (
            SELECT
            FROM {{p}}outbox_lane l
            WHERE l.destination = d AND (l.state <> 'R' OR l.attempts > 0 OR l.failed_at IS NOT NULL))
        AND NOT EXISTS (SELECT FROM {{p}}outbox_delivery y WHERE y.destination = d)
        AND NOT EXISTS (SELECT FROM {{p}}outbox_purged g WHERE g.destination = d) THEN
        RETURN 'none';
    END IF;
    IF EXISTS (SELECT FROM {{p}}outbox_known_handler k WHERE k.type_pattern = p_pattern AND k.name = p_destination)
        OR EXISTS (
            SELECT
            FROM {{p}}outbox_delivery y
            JOIN {{p}}outbox_message m
                ON m.aggregate_id = y.aggregate_id AND m.aggregate_sequence BETWEEN y.sequence_from AND y.sequence_to
            WHERE y.destination = d AND (m.destinations >> d) & 1 = 1 AND (m.message_type = p_pattern
                OR (right(p_pattern, 1) = '*' AND starts_with(m.message_type, left(p_pattern, -1))))) THEN
        RETURN 'same_type';
    END IF;
    RETURN 'other_types';
END
$$;
