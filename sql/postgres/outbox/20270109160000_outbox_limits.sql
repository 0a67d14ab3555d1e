-- The messages that claims have handed out under a rate limit, in slots of 1/32 of its period.
CREATE TABLE {{p}}outbox_rate (
    destination_name text COLLATE "C" NOT NULL,
    tenant_id        text COLLATE "C" NOT NULL, -- '' unless the limit is for each tenant
    expires_at       timestamptz NOT NULL,      -- two periods after the slot, which it identifies
    throttled        boolean NOT NULL,          -- they are of throttled tenants
    claimed_at       timestamptz NOT NULL,      -- the slot's last claim
    messages         bigint NOT NULL,
    CONSTRAINT outbox_rate_pkey PRIMARY KEY (destination_name, tenant_id, expires_at, throttled)
);
CREATE INDEX outbox_rate_expiry ON {{p}}outbox_rate (destination_name, expires_at);

-- By destination: the settings that its handlers have of their own.
ALTER TABLE {{p}}outbox_worker ADD COLUMN limits jsonb;
