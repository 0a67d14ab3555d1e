-- Routes through SQL, like PostgreSQL's functions of the same names. Repeating either call changes nothing.
-- Messages that are in the outbox keep the destinations they were enqueued with.
CREATE VIEW {{p}}outbox_route_add (type_pattern, destination_name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}outbox_route_add_insert INSTEAD OF INSERT ON {{p}}outbox_route_add BEGIN
    SELECT RAISE(ABORT, 'PATTERN_INVALID: a type pattern must be a type, a prefix followed by *, or *')
    WHERE typeof(NEW.type_pattern) <> 'text' OR NEW.type_pattern = '' OR length(rtrim(NEW.type_pattern, '*')) > 255
        OR NEW.type_pattern GLOB '*[*]?*' OR instr(NEW.type_pattern, char(0));
    SELECT RAISE(ABORT, 'DESTINATION_INVALID: a destination name must start with a letter and have at most 63 lower-case letters, digits and hyphens')
    WHERE typeof(NEW.destination_name) <> 'text' OR length(NEW.destination_name) > 63 OR NEW.destination_name NOT GLOB '[a-z]*'
        OR NEW.destination_name GLOB '*[^a-z0-9-]*' OR instr(NEW.destination_name, char(0));

    -- A new destination gets the smallest free number, or else that of an unused destination. Only the second case reads the messages.
    INSERT INTO {{p}}outbox_destination (destination, name)
    SELECT n.number, NEW.destination_name FROM (SELECT 0 AS number UNION ALL SELECT destination + 1 FROM {{p}}outbox_destination WHERE destination < 62) n
    WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination d WHERE d.destination = n.number OR d.name = NEW.destination_name) ORDER BY n.number LIMIT 1;
    UPDATE {{p}}outbox_destination SET name = NEW.destination_name
    WHERE destination = CASE WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination d WHERE d.name = NEW.destination_name)
        THEN (SELECT min(u.destination) FROM {{p}}outbox_destination_unused u) END;
    SELECT RAISE(ABORT, 'DESTINATIONS_MAX: an outbox has at most 63 destinations. To free a slot, remove a destination''s routes and service grants, stop its workers and purge its messages')
    WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination d WHERE d.name = NEW.destination_name);

    INSERT INTO {{p}}outbox_route (type_pattern, destination)
    SELECT NEW.type_pattern, d.destination FROM {{p}}outbox_destination d WHERE d.name = NEW.destination_name ON CONFLICT DO NOTHING;
END;

-- The destination stays, because messages may still be on their way to it.
CREATE VIEW {{p}}outbox_route_remove (type_pattern, destination_name) AS SELECT NULL, NULL WHERE 0;

CREATE TRIGGER {{p}}outbox_route_remove_insert INSTEAD OF INSERT ON {{p}}outbox_route_remove BEGIN
    DELETE FROM {{p}}outbox_route
    WHERE type_pattern = NEW.type_pattern AND destination = (SELECT d.destination FROM {{p}}outbox_destination d WHERE d.name = NEW.destination_name);
END;
