-- What changes when the data is served by another cluster, timeline or database, or was reloaded from a dump. A hosted server may refuse any of the control
-- and WAL functions, in any way: the part is then left out.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_identity() RETURNS text LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    cluster text;
    timeline bigint;
BEGIN
    BEGIN
        cluster := (pg_control_system()).system_identifier;
    EXCEPTION WHEN OTHERS THEN NULL;
    END;
    BEGIN
        timeline := ('x' || left(pg_walfile_name('0/1'), 8))::bit(32)::bigint; -- any position is named with the current timeline
    EXCEPTION WHEN OTHERS THEN
        -- From a promotion until its first checkpoint, only the recovery record has the new timeline. That checkpoint clears it, so it is read first.
        BEGIN
            timeline := nullif((pg_control_recovery()).min_recovery_end_timeline, 0);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
        BEGIN
            timeline := greatest(timeline, (pg_control_checkpoint()).timeline_id);
        EXCEPTION WHEN OTHERS THEN NULL;
        END;
    END;
    RETURN concat_ws(', ', 'system ' || cluster, 'timeline ' || timeline,
        'database ' || (SELECT d.oid FROM pg_database d WHERE d.datname = current_database()), 'table ' || '{{p}}outbox_restore_step'::regclass::oid);
END
$$;
