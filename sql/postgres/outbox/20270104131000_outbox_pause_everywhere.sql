-- Whether the tenant was paused without naming a destination, so that a new destination begins with its pause. The
-- table is small.
ALTER TABLE {{p}}outbox_tenant_pause ADD COLUMN everywhere boolean NOT NULL DEFAULT false;
UPDATE {{p}}outbox_tenant_pause p
SET everywhere = true
WHERE (SELECT count(*) FROM {{p}}outbox_tenant_pause o WHERE o.tenant_id = p.tenant_id) = (
    SELECT count(*) FROM {{p}}outbox_destination);
