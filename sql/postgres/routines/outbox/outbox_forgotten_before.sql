-- Deliveries before this time may have left no trace, not even a mark. NULL: no purge has deleted a mark or an aggregate. Index: outbox_upkeep_purges.
CREATE OR REPLACE FUNCTION {{p}}outbox_forgotten_before() RETURNS timestamptz LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-aggregate.purged'
$$;
