-- Stores the answers of a comparison: a JSON array of [aggregate, sequence, 1 if lost]. A message that is newly lost gets the receipt Unknown. Finding an
-- aggregate's last purged message clears the purged ones before it. Locks only the rows that it writes. Indexes: the primary keys.
CREATE OR REPLACE FUNCTION {{p}}outbox_lost_set(p_destination text, p_answers jsonb, p_user text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off SET enable_seqscan = off AS $$
DECLARE
    d smallint := {{p}}outbox_destination_number(p_destination);
    a record;
BEGIN
    FOR a IN SELECT (e ->> 0)::bigint AS id, (e ->> 1)::bigint AS sequence, e ->> 2 = '1' AS lost FROM jsonb_array_elements(p_answers) e LOOP
        IF a.lost THEN
            INSERT INTO {{p}}outbox_lost VALUES (d, a.id, a.sequence) ON CONFLICT DO NOTHING;
            PERFORM {{p}}outbox_receipt_add(m.message_id, p_destination, 'Unknown', NULL, NULL, NULL, 'query', p_user, 'lost by the destination')
            FROM {{p}}outbox_message m WHERE m.aggregate_id = a.id AND m.aggregate_sequence = a.sequence;
        ELSE
            DELETE FROM {{p}}outbox_lost x WHERE x.destination = d AND x.aggregate_id = a.id AND x.aggregate_sequence <= a.sequence
                AND (x.aggregate_sequence = a.sequence OR a.sequence = (SELECT {{p}}outbox_last_purged(d, a.id)));
        END IF;
    END LOOP;
END
$$;
