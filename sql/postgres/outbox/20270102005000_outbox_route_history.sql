-- Every route that the outbox has had. It lets a producer distinguish a route that was removed from one whose migration is still to come.
-- It holds the destination's name, because a number can be reused.
CREATE TABLE {{p}}outbox_route_history (
    type_pattern     text NOT NULL,
    destination_name text NOT NULL,
    CONSTRAINT outbox_route_history_pkey PRIMARY KEY (type_pattern, destination_name)
);

INSERT INTO {{p}}outbox_route_history (type_pattern, destination_name)
SELECT r.type_pattern, (SELECT d.name FROM {{p}}outbox_destination d WHERE d.destination = r.destination) FROM {{p}}outbox_route r;

-- Earlier removals left no record. But a destination without any route has had all of its routes removed.
INSERT INTO {{p}}outbox_route_history (type_pattern, destination_name)
SELECT '*', d.name FROM {{p}}outbox_destination d WHERE d.destination NOT IN (SELECT r.destination FROM {{p}}outbox_route r);
