-- Starts a search. Returns 1 if the outbox has messages, else 0. If it has this search already, returns -2 while a transaction that wrote messages
-- before the search began is open, else -1. No locks.
-- Delayed messages and their writers count too.
CREATE OR REPLACE FUNCTION {{p}}outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text) RETURNS integer
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH added AS (INSERT INTO {{p}}outbox_subject_search (id, subject_id, user_name, reason) VALUES (p_search, p_subject, p_user, p_reason)
        ON CONFLICT (id) DO NOTHING RETURNING id)
    SELECT CASE WHEN EXISTS (SELECT FROM added) THEN (EXISTS (SELECT FROM {{p}}outbox_message) OR EXISTS (SELECT FROM {{p}}outbox_delayed))::integer
        WHEN EXISTS (WITH held AS MATERIALIZED (SELECT * FROM pg_locks l WHERE l.granted)
            SELECT FROM held w JOIN held x USING (virtualtransaction), {{p}}outbox_subject_search s
            WHERE w.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                AND w.relation IN ('{{p}}outbox_message'::regclass, '{{p}}outbox_delayed'::regclass)
                AND w.mode = 'RowExclusiveLock' AND x.mode = 'ExclusiveLock' AND s.id = p_search AND age(x.transactionid) > age(s.xmin)) THEN -2
        ELSE -1 END
$$;
