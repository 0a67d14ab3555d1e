-- The messages that claims have handed out under a rate limit, in slots of 1/32 of its period.
CREATE TABLE {{p}}outbox_rate (
    destination_name TEXT    NOT NULL,
    tenant_id        TEXT    NOT NULL, -- '' unless the limit is for each tenant
    expires_us       INTEGER NOT NULL, -- two periods after the slot, which it identifies
    throttled        INTEGER NOT NULL, -- they are of throttled tenants
    claimed_us       INTEGER NOT NULL, -- the slot's last claim
    messages         INTEGER NOT NULL,
    CONSTRAINT outbox_rate_pkey PRIMARY KEY (destination_name, tenant_id, expires_us, throttled)
) STRICT, WITHOUT ROWID;
CREATE INDEX {{p}}outbox_rate_expiry ON {{p}}outbox_rate (destination_name, expires_us);

CREATE TRIGGER {{p}}outbox_reset_rates INSTEAD OF INSERT ON {{p}}outbox_reset BEGIN
    DELETE FROM {{p}}outbox_rate;
END;

-- JSON, by destination: the settings that its handlers have of their own.
ALTER TABLE {{p}}outbox_worker ADD COLUMN limits TEXT;
