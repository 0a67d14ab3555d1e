-- What a destination states about a message. p_revision NULL: the one it had acknowledged when the message was corrected, else the last; p_stated_at NULL: now. False: that was known.
CREATE OR REPLACE FUNCTION {{p}}outbox_receipt_add(p_message uuid, p_destination text, p_fact text, p_revision bigint, p_operation text,
    p_stated_at timestamptz, p_source text, p_user text, p_note text)
    RETURNS boolean LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    m record;
    last bigint;
BEGIN
    SELECT o.aggregate_id, o.aggregate_sequence INTO m FROM {{p}}outbox_message o WHERE o.message_id = p_message AND (o.destinations >> d) & 1 = 1;
    IF NOT FOUND THEN RAISE EXCEPTION 'this outbox has no message with this id for this destination' USING ERRCODE = 'TL006'; END IF;
    SELECT coalesce(max(r.revision), 1) INTO last FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence;
    IF p_revision NOT BETWEEN 1 AND last THEN RAISE EXCEPTION 'the message has no such revision' USING ERRCODE = 'TL006'; END IF;
    SELECT coalesce(min(f.revision), last) INTO last FROM {{p}}outbox_receipt f
    WHERE f.message_id = p_message AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d
        AND f.source = 'correction';
    INSERT INTO {{p}}outbox_receipt (message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_at,
        source, user_name, note)
    VALUES (p_message, m.aggregate_id, m.aggregate_sequence, d, coalesce(p_revision, last), p_fact, p_operation, coalesce(p_stated_at,
        clock_timestamp()), p_source, p_user, p_note)
    ON CONFLICT DO NOTHING;
    RETURN FOUND;
END
$$;
