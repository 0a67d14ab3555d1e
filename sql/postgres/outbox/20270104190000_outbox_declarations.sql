-- What the running processes declare, so that routes can follow them. src/outbox/outbox/declare.h has the rules.

-- Processes with equal declarations are one build. A build is live for as long as it has a row here.
CREATE TABLE {{p}}outbox_build (
    build          text NOT NULL,    -- a digest of its declarations
    changes_routes boolean NOT NULL, -- it asked for that, and its login may
    starts_until   timestamptz,      -- it needs no heartbeat before then
    ended_at       timestamptz,      -- its last worker's end; the far future while it has one, and NULL before
    CONSTRAINT outbox_build_pkey PRIMARY KEY (build)
);

CREATE TABLE {{p}}outbox_declared (
    build        text NOT NULL,
    type_pattern text NOT NULL,
    name         text NOT NULL, -- the destination, as the code names it
    place        text NOT NULL,
    lineage      text NOT NULL, -- as in outbox_known_handler
    role         text NOT NULL,
    move         text,          -- the handler's rows of outbox_move, while it runs at several destinations
    label        text,          -- of one that may share its destination: ends the name of one of its own
    CONSTRAINT outbox_declared_pkey PRIMARY KEY (build, type_pattern, name, place, role),
    CONSTRAINT outbox_declared_role_known CHECK (role IN ('handler', 'listener', 'retired', 'route', 'owner'))
);

-- The destinations that a handler of one type has had, in order.
CREATE TABLE {{p}}outbox_move (
    type_pattern     text NOT NULL,
    move             text NOT NULL,
    step             bigint NOT NULL,
    destination_name text NOT NULL,
    places           text NOT NULL,    -- the handler's lineages, each followed by a line feed
    shared           boolean NOT NULL, -- the destination has other handlers of the type
    since            timestamptz,      -- NULL: an older build still runs the handler at the previous step
    CONSTRAINT outbox_move_pkey PRIMARY KEY (type_pattern, move, step, destination_name)
);

-- A handler's build has ended, and the other handlers of its destination go on. It is owed the messages that waited
-- then. The row stays until they are finished at both destinations. src/outbox/relay/transition.c has the rules.
CREATE TABLE {{p}}outbox_debt (
    type_pattern     text NOT NULL,
    destination_name text NOT NULL, -- the handler's own, which has no route
    shared_name      text NOT NULL,
    move             text NOT NULL,
    place            text NOT NULL,
    lineage          text NOT NULL,
    owed_until       timestamptz NOT NULL,
    CONSTRAINT outbox_debt_pkey PRIMARY KEY (type_pattern, destination_name)
);

-- Every handler that was ever declared. It tells a renamed handler from a new one, and both from a rollback.
CREATE TABLE {{p}}outbox_known_handler (
    type_pattern text NOT NULL,
    name         text NOT NULL,
    place        text NOT NULL,
    is_latest    boolean NOT NULL, -- the last build with that type and name had it
    lineage      text NOT NULL, -- a listener's first place, which its renamed classes keep
    inbox        text NOT NULL DEFAULT '', -- the module with whose inbox it commits, if that is known
    is_retired   boolean NOT NULL DEFAULT false,
    is_newest    boolean NOT NULL DEFAULT false, -- like is_latest, among the builds' first starts
    digests      text NOT NULL DEFAULT '', -- of its latest builds, as in src/outbox/outbox/handler_digests.c
    ended_at     timestamptz, -- since then its destination has been served without it, or with it retired
    CONSTRAINT outbox_known_handler_pkey PRIMARY KEY (type_pattern, name, place)
);

INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, lineage, is_latest, is_newest, inbox)
SELECT p.message_type, coalesce(nullif(p.moving_from, ''), p.destination), p.handler, p.handler, true, true,
    CASE WHEN count(*) = 1 THEN min(p.module) ELSE '' END
FROM {{p}}outbox_handler_place p
GROUP BY 1, 2, 3;

-- A handler that was moving, and had its new route, may drop its former name next.
INSERT INTO {{p}}outbox_known_handler (type_pattern, name, place, lineage, is_latest)
SELECT DISTINCT p.message_type, p.destination, p.handler, p.handler, false
FROM {{p}}outbox_handler_place p
JOIN {{p}}outbox_destination t ON t.name = p.destination
JOIN {{p}}outbox_route r ON r.type_pattern = p.message_type AND r.destination = t.destination
WHERE p.moving_from <> ''
ON CONFLICT DO NOTHING;

-- The destinations at which a relay must ask who handles a message. Empty between deployments.
CREATE TABLE {{p}}outbox_transition (
    destination_name text NOT NULL,
    CONSTRAINT outbox_transition_pkey PRIMARY KEY (destination_name)
);

-- Empty for a worker that declares nothing, and NULL for one of release 0.7.0, whose handlers are unknown.
ALTER TABLE {{p}}outbox_worker ADD COLUMN build text;

-- outbox_route_remove was called, so the route goes whenever no build declares it.
ALTER TABLE {{p}}outbox_route_history ADD COLUMN unwanted boolean NOT NULL DEFAULT false;

-- Where each handler that has moved gets its new messages.
CREATE VIEW {{p}}outbox_move_current AS
SELECT m.type_pattern, m.move, m.step, m.destination_name
FROM {{p}}outbox_move m
WHERE m.since IS NOT NULL AND NOT EXISTS (
    SELECT 1
    FROM {{p}}outbox_move n
    WHERE n.type_pattern = m.type_pattern AND n.move = m.move AND n.step > m.step AND n.since IS NOT NULL);

CREATE VIEW {{p}}outbox_declared_at AS
SELECT d.build, d.type_pattern, d.name, d.place, d.role, d.move,
    coalesce(c.destination_name, d.name) AS destination_name
FROM {{p}}outbox_declared d
LEFT JOIN {{p}}outbox_move_current c ON c.type_pattern = d.type_pattern AND c.move = d.move;

CREATE VIEW {{p}}outbox_route_wanted AS
SELECT d.build, d.type_pattern, d.destination_name
FROM {{p}}outbox_declared_at d
WHERE d.role IN ('handler', 'route');

CREATE VIEW {{p}}outbox_handler_count AS
SELECT d.build, d.type_pattern, d.destination_name, count(*) AS handlers
FROM {{p}}outbox_declared_at d
WHERE d.role IN ('handler', 'listener')
GROUP BY d.build, d.type_pattern, d.destination_name;

CREATE VIEW {{p}}outbox_route_named AS
SELECT r.type_pattern, r.destination, t.name AS destination_name
FROM {{p}}outbox_route r
JOIN {{p}}outbox_destination t ON t.destination = r.destination;

-- The destinations of workers whose handlers are unknown.
CREATE VIEW {{p}}outbox_destination_undeclared AS
SELECT t.name AS destination_name
FROM {{p}}outbox_worker w
JOIN {{p}}outbox_destination t ON t.name = ANY (string_to_array(w.destinations, ', '))
WHERE w.build IS NULL;

-- The rows of outbox_known_handler that are one declared handler: all its places, at each destination of its move.
-- The same class at another destination is another handler.
CREATE VIEW {{p}}outbox_known_as AS
SELECT d.build, d.type_pattern, d.name, d.place, d.role, k.name AS known_name, k.place AS known_place, k.ended_at
FROM {{p}}outbox_declared d
JOIN {{p}}outbox_known_handler k ON k.type_pattern = d.type_pattern AND k.lineage = d.lineage
WHERE k.name = d.name OR EXISTS (
    SELECT 1
    FROM {{p}}outbox_move own
    JOIN {{p}}outbox_move m ON m.type_pattern = own.type_pattern AND m.move = own.move
    WHERE own.type_pattern = d.type_pattern AND own.destination_name = d.name AND m.destination_name = k.name
        AND strpos(chr(10) || own.places, chr(10) || d.lineage || chr(10)) > 0);

-- The handlers that have gone out of service: a build serves their destination, and none has them in service.
CREATE VIEW {{p}}outbox_handler_end_due AS
SELECT k.type_pattern, k.name, k.place
FROM {{p}}outbox_known_handler k
WHERE k.ended_at IS NULL
    AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared d
        LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move
        WHERE d.type_pattern = k.type_pattern AND coalesce(m.destination_name, d.name) = k.name
            AND d.role IN ('listener', 'retired'))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_known_as a
        WHERE a.type_pattern = k.type_pattern AND a.known_name = k.name AND a.known_place = k.place
            AND a.role IN ('handler', 'listener'))
    AND k.name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u);

-- The retired handlers that share their destination with a listener, of their own build or another.
-- Each gets only the messages that were enqueued until its end.
-- That is the first end among its rows: a build that has it in service clears them all, and a rename adds a later one.
CREATE VIEW {{p}}outbox_retiring AS
SELECT d.build, d.type_pattern, d.name, d.place, (
    SELECT min(a.ended_at)
    FROM {{p}}outbox_known_as a
    WHERE a.build = d.build AND a.type_pattern = d.type_pattern AND a.name = d.name AND a.place = d.place) AS ended_at
FROM {{p}}outbox_declared d
WHERE d.role = 'retired' AND (d.label IS NOT NULL OR EXISTS (
    SELECT 1
    FROM {{p}}outbox_declared other
    WHERE other.type_pattern = d.type_pattern AND other.name = d.name AND other.role = 'listener'
        AND other.lineage <> d.lineage));

-- The routes that somebody asked to remove, and that no build needs.
CREATE VIEW {{p}}outbox_route_due AS
SELECT r.type_pattern, r.destination, r.destination_name
FROM (
    SELECT h.type_pattern, h.destination_name, false AS every_type
    FROM {{p}}outbox_route_history h
    WHERE h.unwanted
    UNION ALL
    SELECT d.type_pattern, coalesce(m.destination_name, d.name), d.role = 'owner'
    FROM {{p}}outbox_declared d
    JOIN {{p}}outbox_build b ON b.build = d.build AND b.changes_routes
    LEFT JOIN {{p}}outbox_move m ON m.type_pattern = d.type_pattern AND m.move = d.move AND m.since IS NOT NULL
    WHERE (d.role IN ('retired', 'owner') AND d.label IS NULL) OR (d.role = 'handler' AND d.move IS NOT NULL)) asked
JOIN {{p}}outbox_route_named r
    ON r.destination_name = asked.destination_name AND (asked.every_type OR r.type_pattern = asked.type_pattern)
WHERE NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_route_wanted w
        WHERE w.type_pattern = r.type_pattern AND w.destination_name = r.destination_name)
    AND r.destination_name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u);

-- The steps that can begin: every build with that handler knows the step, and the new destination can get its route.
-- A handler does not leave a pause or a backfill behind, or the service grants that its new destination lacks.
CREATE VIEW {{p}}outbox_move_due AS
SELECT m.type_pattern, m.move, m.step, m.destination_name
FROM {{p}}outbox_move m
JOIN {{p}}outbox_move_current c ON c.type_pattern = m.type_pattern AND c.move = m.move AND c.step = m.step - 1
LEFT JOIN {{p}}outbox_destination former ON former.name = c.destination_name
WHERE m.since IS NULL
    AND EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared d
        JOIN {{p}}outbox_build b ON b.build = d.build
        WHERE d.type_pattern = m.type_pattern AND d.move = m.move AND d.name = m.destination_name
            AND ((d.role = 'handler' AND b.changes_routes) OR EXISTS (
                SELECT 1
                FROM {{p}}outbox_route_named r
                WHERE r.type_pattern = m.type_pattern AND r.destination_name = m.destination_name)))
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_declared older
        WHERE older.type_pattern = m.type_pattern AND older.role IN ('handler', 'listener', 'retired')
            AND (older.name = c.destination_name OR older.move = m.move)
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_declared d
                WHERE d.build = older.build AND d.type_pattern = m.type_pattern AND d.move = m.move
                    AND d.name = m.destination_name))
    AND c.destination_name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u)
    AND m.destination_name NOT IN (SELECT u.destination_name FROM {{p}}outbox_destination_undeclared u)
    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_pause p WHERE p.destination = former.destination)
    AND NOT EXISTS (
        SELECT 1 FROM {{p}}outbox_backfill k WHERE k.destination_name = c.destination_name AND k.state <> 'ended')
    AND NOT EXISTS (
        SELECT 1
        FROM {{p}}outbox_tenant_pause p
        WHERE p.destination = former.destination AND NOT p.everywhere)
    AND (NOT EXISTS (SELECT 1 FROM {{p}}outbox_service_change s WHERE s.destination = former.destination) OR EXISTS (
        SELECT 1
        FROM {{p}}outbox_service_change s
        JOIN {{p}}outbox_destination t ON t.destination = s.destination
        WHERE t.name = m.destination_name));

CREATE VIEW {{p}}outbox_transition_due AS
SELECT m.destination_name
FROM {{p}}outbox_move m
WHERE EXISTS (SELECT 1 FROM {{p}}outbox_declared d WHERE d.type_pattern = m.type_pattern AND d.move = m.move)
UNION
SELECT b.destination_name FROM {{p}}outbox_debt b
UNION
SELECT b.shared_name FROM {{p}}outbox_debt b
UNION
SELECT r.name FROM {{p}}outbox_retiring r
UNION
SELECT c.destination_name
FROM {{p}}outbox_handler_count c
GROUP BY c.type_pattern, c.destination_name
HAVING min(c.handlers) <> max(c.handlers);
