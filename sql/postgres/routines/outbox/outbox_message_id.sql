-- UUIDv7: the version's two bits are set in a random id whose first 48 bits are the time in milliseconds. Without a search path of its own and
-- so part of the caller's plan: a call costs as much as the whole INSERT of a message.
CREATE OR REPLACE FUNCTION {{p}}outbox_message_id() RETURNS uuid LANGUAGE sql VOLATILE AS $$
    SELECT pg_catalog.encode(pg_catalog.set_bit(pg_catalog.set_bit(pg_catalog.overlay(pg_catalog.uuid_send(pg_catalog.gen_random_uuid()),
        pg_catalog.substring(pg_catalog.int8send((pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000)::pg_catalog.int8), 3),
        1, 6), 52, 1), 53, 1), 'hex')::pg_catalog.uuid
$$;
