-- The circuit breaker of each destination, shared by all workers. Workers compute its state (src/relay/breaker.c); claims obey it.
CREATE TABLE {{p}}outbox_breaker (
    destination      INTEGER NOT NULL PRIMARY KEY,
    version          INTEGER NOT NULL, -- raised by every change
    failing_since_us INTEGER,          -- the first failure since the destination last accepted a message; NULL: none
    failures         INTEGER NOT NULL DEFAULT 0, -- since then
    lanes            INTEGER NOT NULL DEFAULT 0, -- that failed since then for the first time
    opened_us        INTEGER,          -- NULL: closed
    probes           INTEGER NOT NULL DEFAULT 0, -- that failed since it opened
    probe_us         INTEGER,          -- claims return nothing before it and one lane after it; NULL: no limit
    retry_us         INTEGER,          -- the destination asked for no request before it
    requested        INTEGER NOT NULL DEFAULT 0, -- an operator asked for the next probe
    error_code       TEXT,
    error_text       TEXT
) STRICT;

-- The reasons to hold a destination's lanes that do not depend on its workers. A query puts `dispatch` before what workers report and `breaker` after it;
-- `route` applies when no worker has the destination.
CREATE VIEW {{p}}outbox_hold AS
SELECT d.name, CASE WHEN (SELECT s.dispatch_held FROM {{p}}outbox_state s) THEN 'DISPATCH_HELD' END AS dispatch,
    (SELECT 'BREAKER_OPEN' FROM {{p}}outbox_breaker b WHERE b.destination = d.destination AND b.opened_us IS NOT NULL) AS breaker,
    CASE WHEN NOT EXISTS (SELECT 1 FROM {{p}}outbox_route r WHERE r.destination = d.destination) THEN 'ROUTE_REMOVED' END AS route
FROM {{p}}outbox_destination d;

-- A head that an operator retried, corrected or discarded no longer counts towards opening the breaker; else retrying three refused messages would count as six
-- lanes.
CREATE TRIGGER {{p}}outbox_operation_forgets_lane AFTER INSERT ON {{p}}outbox_operation WHEN NEW.action <> 'trilha.outbox-message.revealed' BEGIN
    UPDATE {{p}}outbox_breaker SET lanes = lanes - 1, failures = failures - 1, version = version + 1
    WHERE destination = coalesce(NEW.destination, destination) AND opened_us IS NULL AND lanes > 0;
END;
