-- Messages that were settled before this time may have been purged. NULL: none was. No locks. Index: outbox_upkeep_purges.
CREATE OR REPLACE FUNCTION {{p}}outbox_story_purged_before() RETURNS timestamptz LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(u.older_than) FROM {{p}}outbox_upkeep u WHERE u.action = 'trilha.outbox-message.purged'
$$;
