-- What a relay must know of this database's past; store/history.h describes the columns. An epoch ends with each change of identity, and with each
-- `restore begin`. No locks. Reads small tables, and one row each of the messages, the delayed messages and the erasures.
CREATE OR REPLACE FUNCTION {{p}}outbox_history(OUT epoch text, OUT restoring boolean, OUT unchecked boolean, OUT has_messages boolean, OUT erases boolean,
    OUT has_log boolean, OUT inherited_until_us bigint, OUT unrecorded_move boolean, OUT server_us bigint, OUT workers_without_ledger bigint)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    answered CONSTANT bigint := (SELECT max(s.id) FROM {{p}}outbox_restore_step s WHERE s.action IN ('installed', 'finished', 'acknowledged'));
    unnoticed CONSTANT boolean := {{p}}outbox_identity_difference({{p}}outbox_identity_known(), present) IS NOT NULL;
    -- A copy of an empty template is a new outbox.
    changed CONSTANT boolean := unnoticed OR EXISTS (SELECT FROM {{p}}outbox_identity_change c WHERE c.after_step >= answered AND c.newest_at IS NOT NULL
        AND (c.next_sequence IS NOT NULL OR {{p}}outbox_identity_difference(c.previous, c.identity) <> 'database'));
    checked {{p}}outbox_ledger_check;
BEGIN
    SELECT c.* INTO checked FROM {{p}}outbox_ledger_check c;
    epoch := concat_ws(', ', present, 'restore ' || (SELECT max(s.id) FROM {{p}}outbox_restore_step s WHERE s.action = 'started'));
    restoring := EXISTS (SELECT FROM {{p}}outbox_restore_open);
    unchecked := (changed OR restoring) AND checked.epoch IS DISTINCT FROM epoch;
    IF unchecked THEN has_messages := EXISTS (SELECT FROM {{p}}outbox_message) OR EXISTS (SELECT FROM {{p}}outbox_delayed); END IF;
    erases := checked.erases IS TRUE OR EXISTS (SELECT FROM {{p}}outbox_subject_erasure);
    has_log := EXISTS (SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace WHERE n.nspname = 'core' AND c.relname = 'subject_key');
    IF changed THEN inherited_until_us := {{p}}outbox_to_us({{p}}outbox_inherited_until()); END IF;
    unrecorded_move := unnoticed AND ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL;
    server_us := {{p}}outbox_to_us(pg_postmaster_start_time());
    SELECT count(*) INTO workers_without_ledger FROM {{p}}outbox_worker w WHERE w.expected_by >= clock_timestamp() AND w.has_ledger IS NOT TRUE;
END
$$;
