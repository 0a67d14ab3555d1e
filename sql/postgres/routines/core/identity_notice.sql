-- Jumps and records it, if the identity is not the last recorded one. Takes the append lock only then. An announced move is recorded without a jump.
--
-- PostgreSQL attaches no partition to a table that a statement is inserting into. With p_in_insert, a partitioned log therefore jumps half-way into its last
-- partition, and to the clock at the next call without it.
CREATE OR REPLACE FUNCTION core.identity_notice(p_in_insert boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
DECLARE
    present CONSTANT text := core.restore_identity();
    known text;
    difference text;
    number bigint;
    change core.identity_change;
BEGIN
    FOR locked IN 0..1 LOOP
        known := core.identity_known();
        difference := core.identity_difference(known, present);
        SELECT c.* INTO change FROM core.identity_change c ORDER BY c.generation DESC LIMIT 1;
        change.provisional := change.provisional AND NOT p_in_insert
            AND NOT EXISTS (SELECT FROM core.restore_step s WHERE s.id > change.after_step AND s.action IN ('started', 'acknowledged'));
        IF (difference IS NOT NULL OR change.provisional OR NOT string_to_array(known, ', ') @> string_to_array(present, ', ')) IS NOT TRUE THEN RETURN; END IF;
        EXIT WHEN locked = 1;
        IF NOT p_in_insert AND core.partition_layout() <> 'plain' THEN LOCK TABLE core.event_log_partition IN SHARE ROW EXCLUSIVE MODE; END IF;
        LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    END LOOP;
    change.next_sequence := NULL;
    change.newest_at := CASE WHEN difference IS NOT NULL THEN coalesce(core.newest_write(), (SELECT max(s.at) FROM core.restore_step s)) END;
    -- A copy of an empty template is a new log, and starts at 1.
    IF change.provisional OR ((core.jump_rule_get()).announced_until IS NULL
        AND (difference <> 'database' OR (difference IS NOT NULL AND core.newest_write() IS NOT NULL))) THEN
        PERFORM core.sequence_advance('core.event_log', 'sequence_number', true);
        number := core.partition_last_number();
        IF p_in_insert THEN
            SELECT greatest(number, p.first_sequence) / 2 + p.end_sequence / 2 INTO change.next_sequence FROM core.event_log_partition p
            ORDER BY p.first_sequence DESC LIMIT 1;
        END IF;
        change.provisional := change.next_sequence IS NOT NULL;
        change.next_sequence := coalesce(change.next_sequence, core.jump_target(number));
        IF p_in_insert THEN
            PERFORM setval('core.event_log_sequence_number_seq', greatest(change.next_sequence - 1, number));
        ELSE
            PERFORM core.event_log_jump(change.next_sequence);
        END IF;
    END IF;
    INSERT INTO core.identity_change (generation, after_step, previous, identity, next_sequence, newest_at, provisional)
    SELECT coalesce(change.generation, 0) + 1, max(s.id), known, present, change.next_sequence, change.newest_at, coalesce(change.provisional, false)
    FROM core.restore_step s;
END
$$;
