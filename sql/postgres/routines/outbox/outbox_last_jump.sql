-- Where the last jump led, whether a restore or a writer made it; 1: there was none. Below this number, an aggregate's sequences may have gaps,
-- so messages must be counted instead of subtracting their numbers. No locks. Reads two small tables.
CREATE OR REPLACE FUNCTION {{p}}outbox_last_jump() RETURNS bigint LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp SET enable_seqscan = on AS $$
    SELECT greatest(s.minimum_sequence, (SELECT max(c.next_sequence) FROM {{p}}outbox_identity_change c)) FROM {{p}}outbox_state s
$$;
