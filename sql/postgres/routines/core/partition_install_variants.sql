-- Installs those variants of a layout that the database lacks, and returns whether there were any.
-- The caller has locked core.event_log_partition. tools/routines generates core.partition_variants().
CREATE OR REPLACE FUNCTION core.partition_install_variants(p_layout text) RETURNS boolean LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    missing text;
BEGIN
    FOR missing IN SELECT v.definition FROM core.partition_variants() v WHERE v.layout = p_layout AND NOT EXISTS (SELECT FROM pg_proc p
        WHERE p.proname = v.routine::name AND p.pronamespace = 'core'::regnamespace AND p.prosrc = split_part(v.definition, repeat('$', 2), 2))
    LOOP
        EXECUTE missing;
    END LOOP;
    RETURN FOUND;
END
$$;
