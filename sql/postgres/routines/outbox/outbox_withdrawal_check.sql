-- Trigger that lets a message lose only the destinations for which it was discarded, and gain only that of a backfill
-- or a debt.
CREATE OR REPLACE FUNCTION {{p}}outbox_withdrawal_check() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF OLD.destinations & ~NEW.destinations = 0 AND EXISTS (
            SELECT
            FROM (
                SELECT k.destination_name FROM {{p}}outbox_backfill k WHERE k.state = 'reading'
                UNION ALL
                SELECT k.destination_name FROM {{p}}outbox_debt k) b
            JOIN {{p}}outbox_destination d ON d.name = b.destination_name
            WHERE NEW.destinations & ~OLD.destinations = 1::bigint << d.destination) THEN
        RETURN NEW;
    END IF;
    IF NEW.destinations & ~OLD.destinations <> 0 OR OLD.destinations & ~NEW.destinations & ~(SELECT coalesce(bit_or(1::bigint << o.destination), 0)
            FROM {{p}}outbox_operation o WHERE o.aggregate_id = OLD.aggregate_id AND o.aggregate_sequence = OLD.aggregate_sequence
                AND o.action = 'trilha.outbox-message.discarded') <> 0 THEN
        RAISE EXCEPTION 'outbox_message is insert-only: UPDATE refused' USING ERRCODE = 'TL001';
    END IF;
    RETURN NEW;
END
$$;
