-- A message's last correction before which the destination had refused every attempt; NULL: there is none. No locks. Index: outbox_revision_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_id_revision(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT max(r.revision) FROM {{p}}outbox_revision r
    WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND (r.refused_by >> p_destination) & 1 = 1
$$;
