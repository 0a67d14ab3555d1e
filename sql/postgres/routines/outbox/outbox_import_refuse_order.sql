-- Raises TL022: an imported row would follow messages that may be newer.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_refuse_order(p_position text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION 'the row at position %: its aggregate has messages that this import did not bring, which may be newer: '
        'settle the aggregate''s remaining rows another way, take them out of the backlog, then import again', p_position USING ERRCODE = 'TL022';
END
$$;
