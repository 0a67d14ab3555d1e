-- Records that the colony reads the type from Kafka. p_complete: it has handled none there since its cursor, or since p_log_sequence.
-- New tokens refuse a consumer of the log whose lease has expired.
CREATE OR REPLACE FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    UPDATE core.consumer_lease l SET token = greatest(core.fencing_token_next(), l.token + 1)
    WHERE l.colonia = p_colonia AND l.grupo NOT LIKE 'live %' AND p_tipo = ANY (l.types) AND l.expires_at <= clock_timestamp();
    INSERT INTO core.kafka_feed AS f VALUES (p_colonia, p_tipo, p_log_sequence, p_deduplicate_s * p_complete::int)
    ON CONFLICT ON CONSTRAINT kafka_feed_pkey DO UPDATE SET ids_kept_s = p_deduplicate_s WHERE f.ids_kept_s > p_deduplicate_s;
$$;
