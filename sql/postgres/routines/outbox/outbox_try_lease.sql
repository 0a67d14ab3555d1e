-- Leases the lane that the caller's transaction has just created with a message, for a relay in the caller's process.
-- The last two arguments come from trilha_async_reserve_lane(). Returns a report for trilha_async_end_reservation().
-- It never waits or fails: after NULL, a claim takes the lane as usual.
-- It runs with the caller's privileges, so only a producer that also has the duty relay gets a lease. It names nothing that a search path could change.
CREATE OR REPLACE FUNCTION {{p}}outbox_try_lease(p_destination text, p_message uuid, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql AS $$
BEGIN
    RETURN {{p}}outbox_lease_new_lane(p_destination, p_message, p_owner, p_lease_ms);
EXCEPTION WHEN OTHERS THEN
    RETURN NULL;
END
$$;
