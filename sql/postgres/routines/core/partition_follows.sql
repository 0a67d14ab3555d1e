-- Whether the partitions are the publisher's to maintain. A subscription that is disabled counts until a step of `trilha restore` is taken here.
CREATE OR REPLACE FUNCTION core.partition_follows() RETURNS boolean LANGUAGE sql SET search_path = pg_catalog, pg_temp AS $$
    SELECT EXISTS (SELECT FROM pg_subscription_rel r JOIN pg_subscription s ON s.oid = r.srsubid WHERE r.srrelid = 'core.event_log_partition'::regclass
        AND (s.subenabled OR NOT EXISTS (SELECT FROM core.restore_step t WHERE t.identity = core.restore_identity())))
$$;
