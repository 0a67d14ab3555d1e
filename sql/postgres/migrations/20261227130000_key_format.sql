-- Release 0.2.0 cannot open keys and envelopes of format 2, and may still be running during an upgrade. So only a database
-- that nobody has used begins with that format; others switch with `trilha subject rotate --upgrade`.
INSERT INTO core.subject_key_state (name, value) SELECT 'first_format', '2'
WHERE NOT EXISTS (SELECT FROM core.event_type_version) AND NOT EXISTS (SELECT FROM core.subject_key)
    AND NOT EXISTS (SELECT FROM core.consumer_lease) AND NOT EXISTS (SELECT FROM core.kafka_position);

-- ANALYZE copies sample values into pg_statistic, where a destroyed key or a removed error text would stay. No query
-- needs statistics of these columns. Setting a column's type again rewrites nothing, and drops those that exist.
ALTER TABLE core.subject_key ALTER COLUMN wrapped SET STATISTICS 0;
ALTER TABLE core.dead_letter_queue ALTER COLUMN mensagem_erro SET STATISTICS 0, ALTER COLUMN pilha_erro SET STATISTICS 0;
DO $$
DECLARE
    c record;
BEGIN
    FOR c IN SELECT DISTINCT s.tablename, s.attname FROM pg_catalog.pg_stats s WHERE s.schemaname = 'core'
        AND (s.tablename::text, s.attname::text)
            IN (('subject_key', 'wrapped'), ('dead_letter_queue', 'mensagem_erro'), ('dead_letter_queue', 'pilha_erro'))
        ORDER BY 1, 2
    LOOP
        BEGIN
            EXECUTE pg_catalog.format('ALTER TABLE core.%I ALTER COLUMN %I TYPE text', c.tablename, c.attname);
        EXCEPTION WHEN feature_not_supported THEN
            -- A view, trigger or publication depends on the column. The next ANALYZE then replaces the sample instead.
            EXECUTE pg_catalog.format('ALTER TABLE core.%I ALTER COLUMN %I SET STATISTICS 1', c.tablename, c.attname);
            RAISE WARNING 'cannot drop the statistics of core.%.%, which keep sample values: %', c.tablename, c.attname, SQLERRM;
        END;
    END LOOP;
END
$$;
