-- The part of outbox_declare that changes no route. Locks outbox_destination, like every change of routes.
CREATE OR REPLACE FUNCTION {{p}}outbox_declare_build(p_build text, p_declaration jsonb, p_steps bigint,
    p_start_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE;
    IF p_steps <> (SELECT count(m.since) FROM {{p}}outbox_move m WHERE m.step > 0) THEN RETURN false; END IF;
    INSERT INTO {{p}}outbox_build AS b (build, changes_routes, starts_until)
    VALUES (p_build, false, clock_timestamp() + p_start_ms * interval '1 ms')
    ON CONFLICT (build) DO UPDATE SET starts_until = excluded.starts_until;
    INSERT INTO {{p}}outbox_declared (build, type_pattern, name, place, role, move, label)
    SELECT p_build, d.type, d.name, d.place, d.role, d.move, d.label
    FROM jsonb_to_recordset(p_declaration -> 'declared')
        d (type text, name text, place text, role text, move text, label text)
    ON CONFLICT DO NOTHING;
    -- A build that was taken for ended may have missed its handler's move, and must not bring the former route back.
    UPDATE {{p}}outbox_declared d
    SET move = m.move
    FROM {{p}}outbox_move m
    JOIN {{p}}outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move
    WHERE p_steps IS NULL AND d.build = p_build AND d.move IS NULL AND d.role = 'handler'
        AND m.type_pattern = d.type_pattern AND m.destination_name = d.name AND c.destination_name <> d.name;
    INSERT INTO {{p}}outbox_move AS m (type_pattern, move, step, destination_name, places, shared, since)
    SELECT s.type, s.move, s.step, s.name, s.places, s.shared,
        CASE WHEN s.step = 0 THEN timestamptz 'epoch' WHEN s.begun THEN clock_timestamp() END
    FROM jsonb_to_recordset(p_declaration -> 'steps')
        s (type text, move text, step bigint, name text, places text, shared boolean, begun boolean)
    ON CONFLICT (type_pattern, move, step, destination_name) DO UPDATE
    SET shared = m.shared OR excluded.shared, places = excluded.places;
    WITH latest AS (
        SELECT DISTINCT k.type, k.name, k.place
        FROM jsonb_to_recordset(p_declaration -> 'known') k (type text, name text, place text)),
    replaced AS (
        UPDATE {{p}}outbox_known_handler k
        SET is_latest = false
        WHERE k.is_latest AND (k.type_pattern, k.name) IN (SELECT l.type, l.name FROM latest l)
            AND (k.type_pattern, k.name, k.place) NOT IN (SELECT l.type, l.name, l.place FROM latest l))
    INSERT INTO {{p}}outbox_known_handler AS k (type_pattern, name, place, is_latest)
    SELECT l.type, l.name, l.place, true
    FROM latest l
    ON CONFLICT (type_pattern, name, place) DO UPDATE SET is_latest = true WHERE NOT k.is_latest;
    INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, is_latest)
    SELECT k.type, k.name, k.place, false
    FROM jsonb_to_recordset(p_declaration -> 'former') k (type text, name text, place text)
    ON CONFLICT DO NOTHING;
    RETURN true;
END
$$;
