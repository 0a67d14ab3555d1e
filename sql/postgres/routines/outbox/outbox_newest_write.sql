-- When the newest message was enqueued; NULL: none ever was. It runs in a producer's transaction, so its work is bounded: with more than 100,000 aggregates
-- and ids that are not of version 7, the answer may be too early. Index: outbox_message_message_id_key.
CREATE OR REPLACE FUNCTION {{p}}outbox_newest_write() RETURNS timestamptz LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT greatest((SELECT max(a.last_created_at) FROM (SELECT g.last_created_at FROM {{p}}outbox_aggregate g LIMIT 100000) a),
        (SELECT max(m.created_at) FROM (SELECT o.created_at FROM {{p}}outbox_message o WHERE o.message_id < (SELECT {{p}}outbox_message_id())
            ORDER BY o.message_id DESC LIMIT 100) m))
$$;
