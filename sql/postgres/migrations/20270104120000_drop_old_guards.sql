-- Drops what only processes of release 0.6.0 and earlier used.
DROP TRIGGER progress_for_older_holder ON core.consumer_lease;
DROP FUNCTION core.progress_for_older_holder();
DROP FUNCTION core.consumers_list(text);
DROP FUNCTION core.cursor_step(text, text, bigint, bigint, text, bigint, uuid, bigint);
DROP FUNCTION core.cursors_read(text, text[]);
DROP FUNCTION core.kafka_note_end(text, bigint, bigint);
DROP FUNCTION core.kafka_seed(text, text, text, bigint[]);
DROP FUNCTION core.kafka_seen(text, text, uuid[], bigint[]);
DROP FUNCTION core.lease_extend(text, text, bigint, bigint);

-- The trigger copied finished events into resolved dead letters, for a consumer of release 0.2.0. They would make a
-- replay skip those events. OFFSET 0 makes it one look-up for each row of core.consumer_progress.
DELETE FROM core.dead_letter_queue
WHERE id = ANY (ARRAY(
    SELECT d.id
    FROM core.consumer_progress p,
        LATERAL (
            SELECT d.id
            FROM core.dead_letter_queue d
            WHERE d.event_id = p.event_id
                AND d.colonia = p.colonia
                AND d.status = 'resolved'
                AND d.tentativas = 0 OFFSET 0) d));

-- The archiver created these functions, each with a statistics object that made the reads of release 0.1.0 or 0.2.0
-- fail. Planning a query of either table calls its function, so no query may be planned meanwhile.
DO $$
BEGIN
    IF pg_catalog.to_regprocedure('core.refuse_older_reader()') IS NOT NULL THEN
        LOCK TABLE ONLY core.event_log;
        DROP FUNCTION core.refuse_older_reader() CASCADE;
    END IF;
    IF pg_catalog.to_regprocedure('core.refuse_key_reader()') IS NOT NULL THEN
        LOCK TABLE core.archive_part;
        DROP FUNCTION core.refuse_key_reader() CASCADE;
    END IF;
EXCEPTION WHEN insufficient_privilege THEN
    RAISE WARNING 'core.refuse_older_reader and core.refuse_key_reader are unused; their owner may drop them with '
        'CASCADE: %', SQLERRM;
END
$$;
