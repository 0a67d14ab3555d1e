-- Moves the sequence of a table's column past the column's largest value, unless p_move is false. Returns whether it was behind. The table is read before
-- the sequence, so a concurrent insert cannot make it look behind. Index: the column's unique index, its right end.
CREATE OR REPLACE FUNCTION {{p}}outbox_sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    counter regclass := pg_get_serial_sequence(p_table::text, p_column);
    largest bigint;
BEGIN
    EXECUTE format('SELECT max(%I) FROM %s', p_column, p_table) INTO largest;
    IF (largest > coalesce(pg_sequence_last_value(counter), 0)) IS NOT TRUE THEN RETURN false; END IF;
    IF p_move THEN PERFORM setval(counter, largest); END IF;
    RETURN true;
END
$$;
