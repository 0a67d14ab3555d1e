-- The hash by which an archived event's aggregate sequence is recognised.
CREATE OR REPLACE FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE AS $$
    SELECT pg_catalog.hashtextextended(pg_catalog.json_build_array(p_origin, p_tenant, p_type, p_key)::pg_catalog.text, p_sequence)
$$;
