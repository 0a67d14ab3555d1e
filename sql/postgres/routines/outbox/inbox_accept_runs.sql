-- As inbox_accept_all, in order. The messages are runs without gaps; each run is given by its aggregate, the sequence before it, its first and its last.
-- Also false when a run is not the next of its aggregate; inbox_accept_ordered then reports why. Locks: inbox_order, then inbox_message.
CREATE OR REPLACE FUNCTION {{p}}inbox_accept_runs(p_tenant text, p_consumer text, p_messages uuid[], p_digests text[], p_types text[], p_keys text[],
    p_previous bigint[], p_firsts bigint[], p_lasts bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET plan_cache_mode = force_generic_plan SET jit = off AS $$
DECLARE
    run record;
    reached bigint;
    total bigint := 0;
    at timestamptz;
BEGIN
    FOR run IN SELECT * FROM unnest(p_types, p_keys, p_previous, p_firsts, p_lasts) u (type, key, previous, first, last) LOOP
        IF (char_length(run.type) BETWEEN 1 AND 255 AND char_length(run.key) BETWEEN 1 AND 255 AND octet_length(p_tenant || p_consumer || run.type || run.key) <= 2640
                AND run.previous >= 0 AND run.previous < run.first AND run.first <= run.last) IS NOT TRUE THEN
            RAISE no_data_found;
        END IF;
        INSERT INTO {{p}}inbox_order AS o (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
        VALUES (p_tenant, p_consumer, run.type, run.key, CASE WHEN run.previous = 0 THEN run.last ELSE 0 END)
        ON CONFLICT (tenant_id, consumer, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = run.last
            WHERE o.last_sequence >= run.previous AND o.last_sequence < run.first
        RETURNING o.last_sequence INTO reached;
        IF reached IS DISTINCT FROM run.last THEN RAISE no_data_found; END IF;
        total := total + least(run.last - run.first, 2147483647) + 1;
    END LOOP;
    IF reached IS NULL THEN RAISE no_data_found; END IF;
    IF (array_dims(p_messages) = '[1:' || total::text || ']' AND array_dims(p_messages) = array_dims(p_digests)
            AND {{p}}inbox_fault(p_tenant, p_consumer, p_messages[1], p_digests[1]) IS NULL) IS NOT TRUE THEN
        total := NULL;
    ELSIF array_position(p_messages, NULL) IS NOT NULL OR array_to_string(p_digests, '') COLLATE "C" ~ '[^0-9a-f]'
            OR EXISTS (SELECT FROM (SELECT unnest(p_digests)) d (digest) WHERE octet_length(d.digest) IS DISTINCT FROM 64) THEN
        total := NULL;
    END IF;
    IF total IS NULL THEN -- inbox_accept_all reports invalid arguments, and accepts messages that do not line up with their runs
        IF NOT {{p}}inbox_accept_all(p_tenant, p_consumer, p_messages, p_digests) THEN RAISE no_data_found; END IF;
        RETURN true;
    END IF;
    at := clock_timestamp();
    INSERT INTO {{p}}inbox_message (tenant_id, consumer, message_id, payload_sha256, accepted_at, aggregate_type, aggregate_key, aggregate_sequence)
    SELECT p_tenant, p_consumer, p_messages[m.n], p_digests[m.n], at, m.type, m.key, m.sequence
    FROM (SELECT s.*, row_number() OVER ()::integer AS n FROM (SELECT r.type, r.key, generate_series(r.first, r.last) AS sequence
        FROM (SELECT unnest(p_types), unnest(p_keys), unnest(p_firsts), unnest(p_lasts)) r (type, key, first, last)) s) m;
    RETURN true;
EXCEPTION WHEN no_data_found OR unique_violation THEN -- which undoes the runs before
    RETURN false;
END
$$;
