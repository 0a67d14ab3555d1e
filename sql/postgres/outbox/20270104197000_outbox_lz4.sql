-- With the default method, compressing a payload of 100 KB takes four fifths of its enqueue. LZ4 takes a fifteenth of
-- that time. Stored rows stay as they are, and so does a method that an operator has chosen for the column.
DO $$
BEGIN
    IF EXISTS (
        SELECT FROM pg_catalog.pg_attribute a
        WHERE a.attrelid = '{{p}}outbox_message'::regclass AND a.attname = 'payload' AND a.attcompression = '') THEN
        ALTER TABLE {{p}}outbox_message ALTER COLUMN payload SET COMPRESSION lz4;
    END IF;
EXCEPTION WHEN feature_not_supported THEN
    NULL; -- the server was built without LZ4
END
$$;
