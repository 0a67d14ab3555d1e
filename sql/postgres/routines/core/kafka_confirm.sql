-- The part of core.delivery_confirm for a delivery from Kafka.
CREATE OR REPLACE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    r record;
BEGIN
    SELECT * INTO r FROM jsonb_to_record(p_receipt) j (colonia text, grupo text, topic text, part bigint, token bigint, from_offset bigint, next_offset bigint,
        end_offset bigint, record_us bigint, in_kafka boolean, anchors bigint[], events uuid[], sequences bigint[],
        record_offset bigint, event_id uuid, tipo text, call_number bigint, deduplicate boolean);
    IF r.call_number IS NOT NULL THEN
        RETURN core.kafka_finish(r.colonia, r.grupo, r.topic, r.part, r.token, r.record_offset, r.event_id, r.tipo, r.call_number, r.deduplicate);
    END IF;
    RETURN core.kafka_step(r.colonia, r.grupo, r.topic, r.part, r.token, r.from_offset, r.next_offset, r.end_offset, r.record_us, 0, r.in_kafka, false, r.anchors,
        r.events, r.sequences, true);
END
$$;
