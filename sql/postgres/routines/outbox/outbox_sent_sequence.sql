-- NULL: the message goes under its own number. Index: outbox_renumbered_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_sent_sequence(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.sent_sequence FROM {{p}}outbox_renumbered r WHERE (r.aggregate_id, r.destination, r.aggregate_sequence) = (p_aggregate, p_destination, p_sequence)
$$;
