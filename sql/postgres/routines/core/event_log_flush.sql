-- After the commit that gave the turn back: whoever commits next here returns with that commit on disk, whatever the role's
-- or the database's setting says. A transaction that wrote nothing would not wait; the message is the least one can write.
-- Every logical replication slot would decode it, so a server that can have one gets an empty large object instead.
-- The caller's statement ends this transaction.
CREATE OR REPLACE FUNCTION core.event_log_flush() RETURNS void
    LANGUAGE plpgsql AS $$
DECLARE
    unused text;
BEGIN
    IF pg_catalog.current_setting('synchronous_commit') = 'off' THEN
        unused := pg_catalog.set_config('synchronous_commit', 'on', true);
    END IF;
    IF pg_catalog.current_setting('wal_level') = 'logical' THEN
        unused := pg_catalog.lo_unlink(pg_catalog.lo_create(0));
    ELSE
        unused := pg_catalog.pg_logical_emit_message(true, 'trilha', '');
    END IF;
END
$$;
