-- Drops what only processes of release 0.7.0 used. It follows the generated migration, because until then
-- core.partition_variants would install the appends again.
DROP PROCEDURE core.event_append(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[],
        text[], bigint[], uuid[], text[], text[], text[], bigint, boolean, boolean, boolean),
    core.event_append_one(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text,
        text, text, bigint, boolean, boolean, boolean),
    core.event_append_one_sealed(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid,
        text, text, text, text, bigint, boolean, boolean, boolean),
    core.event_append_sealed(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[],
        text[], bigint[], uuid[], text[], text[], text[], text[], bigint, boolean, boolean, boolean);
DROP FUNCTION core.kafka_advance(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, boolean, boolean,
        uuid[], boolean),
    core.lease_set_retry(text, text, bigint, text, bigint, bigint, bigint);

-- The archiver of 0.7.0 creates these functions again whenever they are missing, each with a statistics object.
-- Planning a query of either table calls its function, so no query may be planned meanwhile.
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
