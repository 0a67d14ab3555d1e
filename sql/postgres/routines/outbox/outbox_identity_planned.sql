-- What outbox_identity_notice would return, if that holds for the rest of the session. NULL: call that function.
--
-- It is declared IMMUTABLE so that the planner puts the result into the caller's plan. A pool that resets its sessions, as Npgsql's does, erases settings
-- but can keep plans. The calling expression must name outbox_restore_step as a regclass: replacing or truncating that table then discards the plan.
-- No rollback undoes a plan, so nothing provisional may enter it.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_planned() RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
BEGIN
    -- This may be a standby, whose sessions outlive its promotion.
    IF current_setting('transaction_read_only')::boolean THEN RETURN NULL; END IF;
    -- A record that is not older than this transaction may be its own. After a wraparound an old one can look so too, which only costs time.
    -- The planner has its caller's snapshot, which may still show steps that a restore has deleted. Those have an xmax.
    RETURN (SELECT greatest(t.minimum_sequence, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c)) FROM {{p}}outbox_state t
        WHERE {{p}}outbox_identity_known() = {{p}}outbox_restore_identity()
            AND NOT EXISTS (SELECT FROM {{p}}outbox_identity_change c WHERE age(c.xmin) <= 0)
            AND NOT EXISTS (SELECT FROM {{p}}outbox_restore_step s WHERE age(s.xmin) <= 0 OR s.xmax <> '0'));
END
$$;
