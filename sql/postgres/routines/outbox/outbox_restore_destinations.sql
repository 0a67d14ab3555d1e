-- What each destination has yet to receive after a restore.
-- No locks. Counts every unsettled message, by outbox_message_pkey.
CREATE OR REPLACE FUNCTION {{p}}outbox_restore_destinations() RETURNS TABLE (destination text, unsettled bigint, reconciled_at timestamptz, missing bigint)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT d.name, (SELECT count(*) FROM {{p}}outbox_lane l JOIN {{p}}outbox_message m ON m.aggregate_id = l.aggregate_id
            AND m.aggregate_sequence >= l.head_sequence AND (m.destinations >> l.destination) & 1 = 1 WHERE l.destination = d.destination), r.at, r.missing
    FROM {{p}}outbox_destination d LEFT JOIN LATERAL (SELECT s.at, s.missing FROM {{p}}outbox_restore_step s, {{p}}outbox_restore_open o
        WHERE s.id > o.id AND s.destination = d.name ORDER BY s.id DESC LIMIT 1) r ON true
    ORDER BY d.name COLLATE "C"
$$;
