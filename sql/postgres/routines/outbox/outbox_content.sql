-- What outbox_fetch seldom needs, under its settings and in its snapshot. A subquery would open its table and index in every fetch, whether it is run or not.
-- The content of a message that was corrected or is large; NULL: it is not its run's first, and with it the run would have more than p_bytes.
CREATE OR REPLACE FUNCTION {{p}}outbox_content(p_destination smallint, p_aggregate bigint, p_head bigint, p_sequence bigint, p_revision bigint,
    p_payload text, p_small bigint, p_bytes bigint) RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
    content text := p_payload;
BEGIN
    IF p_revision IS NOT NULL THEN
        SELECT coalesce(r.payload, content) INTO STRICT content FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND r.revision = p_revision;
    END IF;
    IF octet_length(content) > p_small AND octet_length(content) + (SELECT sum(octet_length(e.payload)) FROM {{p}}outbox_message e
            WHERE e.aggregate_id = p_aggregate AND e.aggregate_sequence >= p_head AND e.aggregate_sequence < p_sequence
                AND (e.destinations >> p_destination) & 1 = 1) > p_bytes THEN
        RETURN NULL;
    END IF;
    RETURN content;
END
$$;
