-- Records that the outbox has the ledger's erasures in that epoch or, with p_user, that their loss is accepted. A NULL epoch records only p_erases.
-- Locks the row of outbox_ledger_check.
CREATE OR REPLACE FUNCTION {{p}}outbox_ledger_checked(p_epoch text, p_erases boolean, p_user text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_ledger_check AS c (id, erases, epoch, at, loss_accepted_by, reason) VALUES (1, p_erases, p_epoch, clock_timestamp(), p_user, p_reason)
    ON CONFLICT (id) DO UPDATE SET erases = c.erases OR p_erases, epoch = coalesce(p_epoch, c.epoch), at = excluded.at,
        loss_accepted_by = CASE WHEN p_epoch IS NULL THEN c.loss_accepted_by ELSE p_user END, reason = CASE WHEN p_epoch IS NULL THEN c.reason ELSE p_reason END
$$;
