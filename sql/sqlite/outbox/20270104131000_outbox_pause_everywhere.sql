-- Whether the tenant was paused without naming a destination, so that a new destination begins with its pause. The
-- table is small.
ALTER TABLE {{p}}outbox_tenant_pause ADD COLUMN everywhere INTEGER NOT NULL DEFAULT 0;
UPDATE {{p}}outbox_tenant_pause AS p
SET everywhere = 1
WHERE (SELECT count(*) FROM {{p}}outbox_tenant_pause o WHERE o.tenant_id = p.tenant_id) = (
    SELECT count(*) FROM {{p}}outbox_destination);

CREATE TRIGGER {{p}}outbox_destination_inherits_pauses AFTER INSERT ON {{p}}outbox_destination BEGIN
    INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason, everywhere)
    SELECT NEW.destination, tenant_id, min(paused_us), user_name, reason, 1
    FROM {{p}}outbox_tenant_pause
    WHERE everywhere
    GROUP BY tenant_id;
END;

-- A new destination that gets the number of an unused one inherits them too.
DROP TRIGGER {{p}}outbox_destination_forgets_tenants;
CREATE TRIGGER {{p}}outbox_destination_forgets_tenants AFTER UPDATE OF name ON {{p}}outbox_destination BEGIN
    DELETE FROM {{p}}outbox_tenant_breaker WHERE destination = OLD.destination;
    DELETE FROM {{p}}outbox_tenant_pause WHERE destination = OLD.destination;
    INSERT INTO {{p}}outbox_tenant_pause (destination, tenant_id, paused_us, user_name, reason, everywhere)
    SELECT NEW.destination, tenant_id, min(paused_us), user_name, reason, 1
    FROM {{p}}outbox_tenant_pause
    WHERE everywhere
    GROUP BY tenant_id;
END;
