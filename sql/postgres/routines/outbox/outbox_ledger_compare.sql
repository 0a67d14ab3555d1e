-- Compares the outbox with a ledger, for a relay that cannot read the log. p_erasures is a JSON array of [subject id, time in microseconds, key store].
-- Installations may share a ledger, so if the outbox has `recorded` some of its erasures, only those of their key stores can be `pending`.
-- `unlisted` counts the outbox's erasures that the ledger lacks. No locks. Reads outbox_subject_erasure, and as outbox_subject_pending does.
CREATE OR REPLACE FUNCTION {{p}}outbox_ledger_compare(p_erasures jsonb, OUT recorded boolean, OUT pending bigint, OUT unlisted bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on SET jit = off AS $$
    WITH line AS MATERIALIZED (SELECT e, (e ->> 0) COLLATE "C" AS id, e ->> 2 AS store FROM jsonb_array_elements(p_erasures) e),
    own AS MATERIALIZED (SELECT DISTINCT l.store FROM line l JOIN {{p}}outbox_subject_erasure x ON x.subject_id = l.id)
    SELECT EXISTS (TABLE own),
        {{p}}outbox_subject_pending((SELECT jsonb_agg(l.e) FROM line l WHERE l.store IN (TABLE own) OR NOT EXISTS (TABLE own))),
        (SELECT count(*) FROM {{p}}outbox_subject_erasure x WHERE NOT EXISTS (SELECT FROM line l WHERE l.id = x.subject_id))
$$;
