-- The first text, in byte order, behind all that begin with this one; NULL: there is none.
CREATE OR REPLACE FUNCTION {{p}}outbox_text_behind(beginning text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    last_character integer;
BEGIN
    WHILE beginning <> '' LOOP
        last_character := ascii(right(beginning, 1));
        beginning := left(beginning, -1);
        IF last_character < 1114111 THEN -- U+10FFFF; behind U+D7FF come halves of characters, which no text has
            RETURN beginning || chr(CASE last_character WHEN 55295 THEN 57344 ELSE last_character + 1 END);
        END IF;
    END LOOP;
    RETURN NULL;
END
$$;
