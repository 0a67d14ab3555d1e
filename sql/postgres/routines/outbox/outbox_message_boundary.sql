-- The id that comes p_offset entries below p_high in outbox_message_message_id_key. NULL: the range ends before.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_boundary(p_low uuid, p_high uuid, p_offset bigint) RETURNS uuid
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off SET jit = off AS $$
    SELECT m.message_id FROM {{p}}outbox_message m WHERE m.message_id BETWEEN p_low AND p_high ORDER BY m.message_id DESC OFFSET p_offset LIMIT 1
$$;
