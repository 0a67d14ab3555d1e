-- How many of p_erasures, a JSON array of [subject id, time in microseconds], are not applied here and may concern a message or result. No locks. Reads all
-- messages if one is not applied.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET jit = off AS $$
    SELECT count(*) FROM jsonb_array_elements(p_erasures) e
    WHERE CASE WHEN NOT EXISTS (SELECT FROM {{p}}outbox_subject_erasure x WHERE x.subject_id = e ->> 0 AND x.erased_us >= (e ->> 1)::bigint)
        THEN (e ->> 1)::bigint >= (SELECT extract(epoch FROM least((SELECT min(coalesce(m.written_at, m.created_at)) FROM {{p}}outbox_message m),
            (SELECT min(d.written_at) FROM {{p}}outbox_delayed d),
            (SELECT min(i.accepted_at) FROM {{p}}inbox_message i WHERE i.result IS NOT NULL))) * 1000000) END
$$;
