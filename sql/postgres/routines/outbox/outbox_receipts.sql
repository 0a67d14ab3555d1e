-- What destinations stated about a message, in the order in which it became known.
CREATE OR REPLACE FUNCTION {{p}}outbox_receipts(p_message uuid)
    RETURNS TABLE (destination text, fact text, revision bigint, operation_id text, stated_at timestamptz, recorded_at timestamptz, source text,
        user_name text, note text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT d.name, f.fact, f.revision, f.operation_id, f.stated_at, f.recorded_at, f.source, f.user_name, f.note
    FROM {{p}}outbox_receipt f CROSS JOIN {{p}}outbox_destination_name(f.destination, f.recorded_at) d (name) WHERE f.message_id = p_message
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.message_id = p_message
            AND (m.aggregate_id, m.aggregate_sequence) <> (f.aggregate_id, f.aggregate_sequence))
    ORDER BY f.id
$$;
