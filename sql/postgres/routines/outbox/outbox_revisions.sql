-- Every revision of a message, the enqueued one first; never a payload.
CREATE OR REPLACE FUNCTION {{p}}outbox_revisions(p_message uuid)
    RETURNS TABLE (revision bigint, at timestamptz, user_name text, reason text, payload_bytes bigint, payload_sha256 text, diff text, accepted text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT 1, m.created_at, NULL, NULL, octet_length(m.payload)::bigint, encode(sha256(convert_to(m.payload, 'UTF8')), 'hex'), NULL, NULL
    FROM {{p}}outbox_message m WHERE m.message_id = p_message
    UNION ALL
    SELECT r.revision, r.at, r.user_name, r.reason, octet_length(r.payload)::bigint, encode(sha256(convert_to(r.payload, 'UTF8')), 'hex'), r.diff,
        r.accepted
    FROM {{p}}outbox_revision r WHERE r.message_id = p_message
        AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m WHERE m.message_id = p_message
            AND (m.aggregate_id, m.aggregate_sequence) <> (r.aggregate_id, r.aggregate_sequence))
    ORDER BY 1
$$;
