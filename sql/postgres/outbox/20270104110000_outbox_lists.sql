-- These lists gain parameters and columns, which CREATE OR REPLACE cannot add. The generated migration creates them
-- again, each with other argument types, by which the rights step recognises a new function.
-- A process of 0.7.0 calls none of them on its own schema, and dropping a function locks no table.
DROP FUNCTION {{p}}outbox_attempts(uuid);
DROP FUNCTION {{p}}outbox_blocked(text, bigint);
DROP FUNCTION {{p}}outbox_lanes(text, text, text, text, timestamptz, bigint, bigint);
DROP FUNCTION {{p}}outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint);
DROP FUNCTION {{p}}outbox_tenants(text, bigint);

-- outbox_probe does its job, and records the user and the reason.
DROP FUNCTION {{p}}outbox_breaker_probe(text);
