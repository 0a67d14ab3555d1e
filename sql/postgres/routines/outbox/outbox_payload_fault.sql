-- What is wrong with a payload, or NULL. Called inside functions that have set their search path.
CREATE OR REPLACE FUNCTION {{p}}outbox_payload_fault(payload text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF payload IS NULL THEN RETURN 'payload is needed'; END IF;
    IF pg_catalog.octet_length(payload) > 1048576 THEN RETURN 'payload must have at most 1048576 bytes'; END IF;
    RETURN CASE WHEN pg_catalog.json_typeof(payload::pg_catalog.json) <> 'object' THEN 'payload must be a JSON object' END;
EXCEPTION
    WHEN data_exception THEN RETURN 'payload must be a JSON object';
    WHEN statement_too_complex THEN RETURN 'payload nests too deeply';
END
$$;
