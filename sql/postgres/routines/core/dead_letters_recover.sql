-- Ends the retries of dead letters whose lease has expired. Skips locked rows.
CREATE OR REPLACE FUNCTION core.dead_letters_recover() RETURNS bigint
    LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    WITH abandoned AS MATERIALIZED (
        SELECT d.id, l.last_attempt FROM core.dead_letter_queue d LEFT JOIN core.dead_letter_lease l ON l.dead_letter_id = d.id
        WHERE d.status = 'retrying' AND (l.dead_letter_id IS NULL OR l.expires_at <= clock_timestamp())
        FOR UPDATE OF d SKIP LOCKED),
    dropped AS (DELETE FROM core.dead_letter_lease l USING abandoned a WHERE l.dead_letter_id = a.id),
    back AS (UPDATE core.dead_letter_queue d SET status = CASE WHEN a.last_attempt THEN 'failed_permanent' ELSE 'pendente' END,
        resolvido_em = CASE WHEN a.last_attempt THEN clock_timestamp() END FROM abandoned a WHERE d.id = a.id RETURNING 1)
    SELECT count(*) FROM back
$$;
