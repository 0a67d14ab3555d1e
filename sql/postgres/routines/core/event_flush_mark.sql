-- The value of core.event_log_flushed that stands for one stored event. It has 56 bits, so that monitoring never sees a sequence near its limit.
CREATE OR REPLACE FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamptz) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT pg_catalog.hashint8extended(p_sequence, (extract(epoch FROM p_stored_at) * 1000000)::int8) & 72057594037927935
$$;
