-- The lowest aggregate sequence that this session may give out. If the identity is not the last recorded one, it jumps and records that.
-- An announced move is recorded without a jump.
--
-- It locks and updates nothing, so producers neither wait for each other nor fail to serialize. Sessions that do not see each other's record each jump to
-- their own moment, and every such number is safe. The identity changes only with the server, the database or the tables, so a session keeps the answer in a
-- setting named after the table. A rollback undoes the setting along with the record.
-- A copy that has only delayed messages is not an empty template.
CREATE OR REPLACE FUNCTION {{p}}outbox_identity_notice() RETURNS bigint LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := {{p}}outbox_restore_identity();
    setting CONSTANT text := 'trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text;
    minimum bigint;
BEGIN
    -- A pool that resets its sessions, as Npgsql's does, comes here in every transaction, so an unchanged identity takes a short path.
    SELECT coalesce(greatest((SELECT max(i.next_sequence) FROM {{p}}outbox_identity_change i), t.minimum_sequence), 1) INTO minimum
    FROM {{p}}outbox_state t WHERE {{p}}outbox_identity_known() = present;
    IF FOUND THEN RETURN set_config(setting, minimum::text, false); END IF;

    -- One statement, and so one snapshot: the messages of a session that has jumped are visible only together with its record.
    WITH seen AS MATERIALIZED (
        SELECT k.known, {{p}}outbox_identity_difference(k.known, present) AS difference, c.generation, greatest(c.minimum, t.minimum_sequence) AS minimum
        FROM {{p}}outbox_identity_known() k (known), {{p}}outbox_state t,
            (SELECT coalesce(max(i.generation), 0), max(i.next_sequence) FROM {{p}}outbox_identity_change i) c (generation, minimum)),
    recorded AS (
        INSERT INTO {{p}}outbox_identity_change (generation, after_step, previous, identity, next_sequence, newest_at)
        SELECT s.generation + 1, (SELECT max(r.id) FROM {{p}}outbox_restore_step r), s.known, present,
            CASE WHEN ({{p}}outbox_jump_rule_get()).announced_until IS NOT NULL THEN NULL
                -- A copy of an empty template is a new outbox, and starts at 1.
                WHEN s.difference <> 'database' OR (s.difference IS NOT NULL AND (EXISTS (SELECT FROM {{p}}outbox_aggregate)
                    OR EXISTS (SELECT FROM {{p}}outbox_state o WHERE o.first_sequence > 1) OR EXISTS (SELECT FROM {{p}}outbox_delayed)))
                THEN {{p}}outbox_jump_target(s.minimum) END,
            CASE WHEN s.difference IS NOT NULL THEN coalesce({{p}}outbox_newest_write(), (SELECT max(r.at) FROM {{p}}outbox_restore_step r)) END
        FROM seen s WHERE NOT string_to_array(s.known, ', ') @> string_to_array(present, ', ')
        RETURNING next_sequence)
    SELECT coalesce((SELECT r.next_sequence FROM recorded r), (SELECT s.minimum FROM seen s), 1) INTO minimum;
    RETURN set_config(setting, minimum::text, false);
END
$$;
