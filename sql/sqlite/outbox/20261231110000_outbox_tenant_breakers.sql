-- A tenant's circuit breaker at one destination. Workers compute it (src/outbox/policy). A tenant without recent failures has no row.
CREATE TABLE {{p}}outbox_tenant_breaker (
    destination        INTEGER NOT NULL,
    tenant_id          TEXT    NOT NULL,
    changed_us         INTEGER NOT NULL, -- rises with every change, so it is also the row's version
    state              TEXT    NOT NULL,
    failing_since_us   INTEGER,          -- the first failure since a message of the tenant was accepted
    failures           INTEGER NOT NULL, -- since then
    lanes              INTEGER NOT NULL, -- that have failed since then
    opened_us          INTEGER,
    probe_us           INTEGER,          -- when the next probe is due
    retry_us           INTEGER,          -- the receiver asked for no request before it
    throttled_until_us INTEGER,          -- until then its sends are paid from the workers' budgets
    slow_until_us      INTEGER,          -- set by a slow failure, and cleared by the first result after it
    served_us          INTEGER NOT NULL, -- its last turn among the throttled tenants
    error_code         TEXT,
    CONSTRAINT outbox_tenant_breaker_pkey PRIMARY KEY (destination, tenant_id),
    CONSTRAINT outbox_tenant_breaker_state_known CHECK (state IN ('passing', 'failing', 'open', 'held'))
) STRICT, WITHOUT ROWID;
CREATE INDEX {{p}}outbox_tenant_breaker_throttled ON {{p}}outbox_tenant_breaker (destination, throttled_until_us);
CREATE INDEX {{p}}outbox_tenant_breaker_turn ON {{p}}outbox_tenant_breaker (destination, state = 'passing', served_us);

-- Marks a breaker that holds its whole destination. Workers of 0.2.0 and 0.3.0 set outbox_breaker.probe_us for one tenant's failures too, so later
-- workers obey that time only beside this row.
CREATE TABLE {{p}}outbox_breaker_hold (
    destination      INTEGER NOT NULL PRIMARY KEY,
    failing_since_us INTEGER NOT NULL, -- the row applies while outbox_breaker has the same time
    probed_us        INTEGER NOT NULL
) STRICT;
INSERT INTO {{p}}outbox_breaker_hold SELECT b.destination, b.failing_since_us, b.failing_since_us FROM {{p}}outbox_breaker b
WHERE b.retry_us > strftime('%s', 'now') * 1000000 AND b.failing_since_us IS NOT NULL;

-- One row while a tenant is paused at a destination. The history is in outbox_upkeep.
CREATE TABLE {{p}}outbox_tenant_pause (
    destination INTEGER NOT NULL,
    tenant_id   TEXT    NOT NULL,
    paused_us   INTEGER NOT NULL,
    user_name   TEXT    NOT NULL,
    reason      TEXT    NOT NULL,
    CONSTRAINT outbox_tenant_pause_pkey PRIMARY KEY (destination, tenant_id)
) STRICT, WITHOUT ROWID;

-- When the head used its first attempt; meaningless while attempts is 0.
ALTER TABLE {{p}}outbox_lane ADD COLUMN failing_since_us INTEGER;
-- Whether its last failure used no attempt.
ALTER TABLE {{p}}outbox_lane ADD COLUMN spared INTEGER;
-- How many of its leases have expired in a row.
ALTER TABLE {{p}}outbox_lane ADD COLUMN expired_leases INTEGER;
CREATE INDEX {{p}}outbox_lane_dead ON {{p}}outbox_lane (destination, failed_us) WHERE state = 'X';

-- A head that an operator retried, corrected or discarded no longer counts towards opening its tenant's breaker.
CREATE TRIGGER {{p}}outbox_operation_forgets_tenant_lane AFTER INSERT ON {{p}}outbox_operation WHEN NEW.action <> 'trilha.outbox-message.revealed' BEGIN
    UPDATE {{p}}outbox_tenant_breaker SET lanes = lanes - 1, failures = failures - 1, changed_us = changed_us + 1
    WHERE destination IN (SELECT coalesce(NEW.destination, d.destination) FROM {{p}}outbox_destination d) AND state = 'failing' AND lanes > 0
        AND tenant_id = (SELECT a.tenant_id FROM {{p}}outbox_aggregate a WHERE a.aggregate_id = NEW.aggregate_id);
END;

CREATE TRIGGER {{p}}outbox_destination_forgets_tenants AFTER UPDATE OF name ON {{p}}outbox_destination BEGIN
    DELETE FROM {{p}}outbox_tenant_breaker WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_tenant_pause WHERE destination = OLD.destination;
END;
