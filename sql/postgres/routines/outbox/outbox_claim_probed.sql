-- Allows no other probe of a held destination until this one is settled or its lease ends. The caller has locked the breaker and set the search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_claim_probed(p_destination smallint, p_lease_end timestamptz) RETURNS void LANGUAGE sql AS $$
    UPDATE {{p}}outbox_breaker b SET probe_at = p_lease_end, requested = false, version = b.version + 1 WHERE b.destination = p_destination;
    UPDATE {{p}}outbox_breaker_hold h SET probed_at = clock_timestamp() WHERE h.destination = p_destination
$$;
