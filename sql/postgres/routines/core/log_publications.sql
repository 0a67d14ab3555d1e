-- The publications that send the rows of a table. `filter` is the row filter, and `whole` says that all rows and columns are sent.
CREATE OR REPLACE FUNCTION core.log_publications(p_table oid) RETURNS TABLE (publication oid, filter text, whole boolean)
    LANGUAGE sql STABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT p.oid, pg_get_expr(r.prqual, r.prrelid), r.prqual IS NULL AND r.prattrs IS NULL
    FROM pg_publication p LEFT JOIN pg_publication_rel r ON r.prpubid = p.oid AND r.prrelid = p_table
    WHERE p.puballtables OR r.oid IS NOT NULL
        OR EXISTS (SELECT FROM pg_publication_namespace n JOIN pg_class c ON c.relnamespace = n.pnnspid WHERE n.pnpubid = p.oid AND c.oid = p_table)
$$;
