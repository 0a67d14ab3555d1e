-- A tenant's circuit breaker at one destination. Workers compute it (src/outbox/policy). A tenant without recent failures has no row.
CREATE TABLE {{p}}outbox_tenant_breaker (
    destination     smallint    NOT NULL,
    tenant_id       text        NOT NULL COLLATE "C",
    changed_at      timestamptz NOT NULL, -- rises with every change, so it is also the row's version
    state           text        NOT NULL,
    failing_since   timestamptz,          -- the first failure since a message of the tenant was accepted
    failures        bigint      NOT NULL, -- since then
    lanes           bigint      NOT NULL, -- that have failed since then
    opened_at       timestamptz,
    probe_at        timestamptz,          -- when the next probe is due
    retry_at        timestamptz,          -- the receiver asked for no request before it
    throttled_until timestamptz,          -- until then its sends are paid from the workers' budgets
    slow_until      timestamptz,          -- set by a slow failure, and cleared by the first result after it
    served_at       timestamptz NOT NULL DEFAULT clock_timestamp(), -- its last turn among the throttled tenants
    error_code      text,
    CONSTRAINT outbox_tenant_breaker_pkey PRIMARY KEY (destination, tenant_id),
    CONSTRAINT outbox_tenant_breaker_state_known CHECK (state IN ('passing', 'failing', 'open', 'held'))
) WITH (fillfactor = 50);
-- Both are partial, so that no plan uses them to look up one tenant.
CREATE INDEX outbox_tenant_breaker_throttled ON {{p}}outbox_tenant_breaker (destination, throttled_until) WHERE throttled_until IS NOT NULL;
CREATE INDEX outbox_tenant_breaker_turn ON {{p}}outbox_tenant_breaker (destination, (state = 'passing'), served_at) WHERE throttled_until IS NOT NULL;

-- Marks a breaker that holds its whole destination. Workers of 0.2.0 and 0.3.0 set outbox_breaker.probe_at for one tenant's failures too, so later
-- workers obey that time only beside this row.
CREATE TABLE {{p}}outbox_breaker_hold (
    destination   smallint    NOT NULL,
    failing_since timestamptz NOT NULL, -- the row applies while outbox_breaker has the same time
    probed_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
    CONSTRAINT outbox_breaker_hold_pkey PRIMARY KEY (destination)
);
INSERT INTO {{p}}outbox_breaker_hold (destination, failing_since)
SELECT b.destination, b.failing_since FROM {{p}}outbox_breaker b WHERE b.retry_at > clock_timestamp() AND b.failing_since IS NOT NULL;

-- One row while a tenant is paused at a destination. The history is in outbox_upkeep.
CREATE TABLE {{p}}outbox_tenant_pause (
    destination smallint    NOT NULL,
    tenant_id   text        NOT NULL COLLATE "C",
    paused_at   timestamptz NOT NULL DEFAULT clock_timestamp(),
    user_name   text        NOT NULL,
    reason      text        NOT NULL,
    CONSTRAINT outbox_tenant_pause_pkey PRIMARY KEY (destination, tenant_id)
);

ALTER TABLE {{p}}outbox_lane
    ADD COLUMN failing_since timestamptz, -- when the head used its first attempt; meaningless while attempts is 0
    ADD COLUMN spared boolean,            -- its last failure used no attempt
    ADD COLUMN expired_leases integer;    -- in a row
