-- Where a type goes by its patterns, or why it is refused. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_route_search(message_type text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    targets bigint;
    elsewhere text;
BEGIN
    SELECT h.holder INTO elsewhere FROM {{p}}outbox_path h WHERE NOT h.importing AND (h.type_pattern = message_type
        OR (right(h.type_pattern, 1) = '*' AND starts_with(message_type, left(h.type_pattern, -1)))) LIMIT 1;
    IF elsewhere IS NOT NULL THEN
        RAISE EXCEPTION '% still delivers this message_type: stop it, then `trilha outbox take`', elsewhere USING ERRCODE = 'TL015';
    END IF;
    SELECT bit_or(1::bigint << r.destination) INTO targets FROM {{p}}outbox_route r
    WHERE r.type_pattern = message_type OR (right(r.type_pattern, 1) = '*' AND starts_with(message_type, left(r.type_pattern, -1)));
    IF targets IS NULL THEN
        RAISE EXCEPTION 'no route takes the type %: add one with outbox_route_add or trilha outbox route', message_type
            USING ERRCODE = 'TL002';
    END IF;
    RETURN targets;
END
$$;
