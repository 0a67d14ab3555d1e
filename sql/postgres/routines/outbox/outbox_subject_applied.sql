-- Records erasures as applied to this outbox. Locks their rows, in order.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_applied(p_erasures jsonb) RETURNS void LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    INSERT INTO {{p}}outbox_subject_erasure AS x SELECT e ->> 0, (e ->> 1)::bigint FROM jsonb_array_elements(p_erasures) e ORDER BY 1
    ON CONFLICT (subject_id) DO UPDATE SET erased_us = excluded.erased_us WHERE x.erased_us < excluded.erased_us
$$;
