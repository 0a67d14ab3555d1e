-- p_answers is a JSON array of objects. A row is stored only under its lane's lease, so never after an erasure. One without a duration is the error text of a
-- failure that costs no attempt, and is stored if it is hidden. Locks: the lanes, in the order in which a settle takes them. Index: outbox_lane_leased.
-- `place` is optional: the address that the lane's row had at its claim, as block * 65536 + offset.
CREATE OR REPLACE FUNCTION {{p}}outbox_answers_store(p_destination text, p_answers jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    d CONSTANT smallint := {{p}}outbox_destination_number(p_destination);
    a record;
    row_at tid;
BEGIN
    FOR a IN SELECT * FROM jsonb_to_recordset(p_answers)
            x (tenant text, aggregate bigint, sequence bigint, token bigint, code text, status bigint, duration_ms bigint, body text,
                place bigint)
        WHERE x.duration_ms IS NOT NULL OR x.body <> {{p}}outbox_public_cause(x.code, x.body) ORDER BY x.aggregate
    LOOP
        row_at := ('(' || (a.place >> 16) || ',' || (a.place & 65535) || ')')::tid;
        PERFORM FROM {{p}}outbox_lane l -- the casts rule out the indexes
        WHERE l.ctid = row_at AND l.destination::text = d::text AND l.state::text = 'L'
            AND l.aggregate_id = a.aggregate AND l.lease_token = a.token
        FOR SHARE;
        IF NOT FOUND THEN
            PERFORM FROM {{p}}outbox_lane l
            WHERE l.destination = d AND l.tenant_id = a.tenant COLLATE "C" AND l.state = 'L'
                AND l.aggregate_id = a.aggregate AND l.lease_token = a.token
            FOR SHARE;
        END IF;
        CONTINUE WHEN NOT FOUND;
        INSERT INTO {{p}}outbox_answer VALUES (a.aggregate, a.sequence, d, clock_timestamp(), a.code, a.status, a.duration_ms, a.body)
        ON CONFLICT ON CONSTRAINT outbox_answer_pkey DO UPDATE SET at = excluded.at, error_code = excluded.error_code, status = excluded.status,
            duration_ms = excluded.duration_ms, body = excluded.body;
    END LOOP;
END
$$;
