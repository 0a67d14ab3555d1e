-- One message; a row for each of its destinations. Of the payload only size and digest: it is the producer's own data. dispatched_revision
-- is the revision that was current when the destination acknowledged: a correction is refused while a lease on the message lives.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_get(p_message uuid)
    RETURNS TABLE (tenant_id text, company_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, created_at timestamptz,
        payload_bytes bigint, payload_sha256 text, revision bigint, destination text, status text, attempts bigint,
        next_attempt_at timestamptz, lease_until timestamptz, dispatched_at timestamptz, dispatched_revision bigint, received_at timestamptz,
        applied_at timestamptz, said text, said_at timestamptz, held text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT m.tenant_id, m.company_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_type, m.version, m.origin,
        m.correlation_id, m.causation_id, m.traceparent, m.occurred_at, m.created_at, octet_length(coalesce(c.payload, m.payload))::bigint,
        encode(sha256(convert_to(coalesce(c.payload, m.payload), 'UTF8')), 'hex'), coalesce(c.revision, 1),
        v.destination, v.status, v.attempts, CASE WHEN v.next_attempt_at < '9999-12-31 00:00:00+00' THEN v.next_attempt_at END, v.lease_until, a.delivered_at,
        CASE WHEN a.delivered_at IS NOT NULL THEN coalesce((SELECT max(r.revision) FROM {{p}}outbox_revision r
            WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence AND r.at <= a.delivered_at), 1) END,
        (SELECT min(f.stated_at) FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Received'),
        (SELECT min(f.stated_at) FROM {{p}}outbox_receipt f WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id
            AND f.aggregate_sequence = m.aggregate_sequence AND f.destination = d.destination AND f.fact = 'Applied'),
        s.fact, s.recorded_at,
        CASE WHEN v.next_attempt_at >= '9999-12-31 00:00:00+00' THEN (SELECT l.error_code FROM {{p}}outbox_lane l
                WHERE l.destination = d.destination AND l.tenant_id = m.tenant_id AND l.state <> 'X' AND l.due_at = v.next_attempt_at AND l.aggregate_id = m.aggregate_id)
            WHEN v.next_attempt_at IS NOT NULL OR v.lease_until <= statement_timestamp()
                THEN coalesce({{p}}outbox_tenant_holds(d.name) ->> m.tenant_id, {{p}}outbox_hold(d.name)) END
    FROM {{p}}outbox_message m
    JOIN {{p}}producer_outbox v ON v.message_id = m.message_id
    JOIN {{p}}outbox_destination d ON d.name = v.destination
    LEFT JOIN LATERAL (SELECT r.payload, r.revision FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = m.aggregate_id AND r.aggregate_sequence = m.aggregate_sequence
        ORDER BY r.revision DESC LIMIT 1) c ON true
    LEFT JOIN LATERAL (SELECT x.delivered_at FROM {{p}}outbox_delivery x WHERE x.aggregate_id = m.aggregate_id AND x.destination = d.destination
        AND m.aggregate_sequence BETWEEN x.sequence_from AND x.sequence_to ORDER BY x.sequence_from DESC LIMIT 1) a ON true
    LEFT JOIN LATERAL (SELECT f.fact, f.recorded_at FROM {{p}}outbox_receipt f
        WHERE f.message_id = m.message_id AND f.aggregate_id = m.aggregate_id AND f.aggregate_sequence = m.aggregate_sequence
        AND f.destination = d.destination ORDER BY f.id DESC LIMIT 1) s ON true
    WHERE m.message_id = p_message ORDER BY v.destination
$$;
