-- The first half of a checkpoint, and one of the holder's writes. p_cursors: [[type, sequence]], as stored. p_rows: [[type, sequence, event id,
-- finished, crashes]]. p_committed: [[type, sequence]] of events that their handlers' transactions finished. False, and nothing was changed: the token is
-- not the current one, or the database lacks an earlier write or one of p_committed. Locks: the lease's row FOR KEY SHARE, then the anchors.
CREATE OR REPLACE FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb)
    RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
DECLARE
    c record;
BEGIN
    PERFORM 1 FROM core.consumer_lease l WHERE l.colonia = p_colonia AND l.grupo = p_grupo AND l.token = p_token FOR KEY SHARE;
    IF NOT FOUND OR p_writes > 0 AND NOT EXISTS (SELECT FROM core.cursor_anchor a WHERE a.colonia = p_colonia AND a.token = p_token AND a.writes >= p_writes)
        OR EXISTS (SELECT FROM jsonb_array_elements(p_committed) j WHERE (SELECT p.finished FROM core.consumer_progress p
            WHERE p.colonia = p_colonia AND p.tipo = j ->> 0 AND p.sequence_number = (j ->> 1)::bigint) IS NOT TRUE) THEN
        RETURN false;
    END IF;
    FOR c IN SELECT a.tipo, a.progress_after, (j.item ->> 1)::bigint AS at FROM jsonb_array_elements(p_cursors) WITH ORDINALITY j (item, n)
        JOIN core.cursor_anchor a ON a.colonia = p_colonia AND a.tipo = j.item ->> 0
        WHERE j.n = 1 OR a.progress_after IS DISTINCT FROM (j.item ->> 1)::bigint
    LOOP
        UPDATE core.cursor_anchor a SET progress_after = c.at, token = p_token, writes = p_writes + 1 WHERE a.colonia = p_colonia AND a.tipo = c.tipo;
        DELETE FROM core.consumer_progress p
        WHERE p.colonia = p_colonia AND p.tipo = c.tipo AND p.sequence_number > c.progress_after AND p.sequence_number <= c.at AND p.fences = 0;
    END LOOP;
    INSERT INTO core.consumer_progress AS p (colonia, tipo, sequence_number, event_id, finished, crashes)
    SELECT p_colonia, j ->> 0, (j ->> 1)::bigint, (j ->> 2)::uuid, j ->> 3 = '1', (j ->> 4)::bigint FROM jsonb_array_elements(p_rows) j
    ON CONFLICT (colonia, tipo, sequence_number) DO UPDATE SET finished = p.finished OR excluded.finished, crashes = excluded.crashes;
    RETURN true;
END
$$;
