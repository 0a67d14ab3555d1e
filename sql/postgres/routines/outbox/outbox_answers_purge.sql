-- A destination's answer may quote the payload, and a purged message can no longer be found by its subject. So a purge removes the answer, and the copy of it
-- that a discard made. Indexes: outbox_receipt_message, outbox_operation_discarded.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_purge() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM {{p}}outbox_receipt) THEN RETURN NULL; END IF;
    UPDATE {{p}}outbox_operation o SET reconciliation = '[removed]' FROM gone m JOIN {{p}}outbox_receipt f ON f.message_id = m.message_id
    WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence AND o.action = 'trilha.outbox-message.discarded'
        AND f.source IN ('query', 'callback') AND o.reconciliation = f.fact || ': ' || f.note;
    UPDATE {{p}}outbox_receipt f SET note = NULL FROM gone m WHERE f.message_id = m.message_id AND f.source IN ('query', 'callback') AND f.note IS NOT NULL;
    RETURN NULL;
END
$$;
