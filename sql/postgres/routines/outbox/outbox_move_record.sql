-- Records an announced move as its first write would, so that an idle outbox does not look like a copy once the announcement has expired. No locks.
CREATE OR REPLACE FUNCTION {{p}}outbox_move_record() RETURNS void LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL THEN PERFORM {{p}}outbox_identity_notice(); END IF;
END
$$;
