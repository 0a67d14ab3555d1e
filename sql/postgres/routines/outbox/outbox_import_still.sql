-- Refuses when the foreign table is no longer what was copied: somebody writes there.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_still(p_name text) RETURNS void LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    i {{p}}outbox_import%ROWTYPE;
    came bigint;
    kept bigint;
    digest numeric;
BEGIN
    SELECT * INTO STRICT i FROM {{p}}outbox_import o WHERE o.name = p_name;
    EXECUTE format('SELECT count(*) FILTER (WHERE (%1$s) IS NOT TRUE), count(*) FILTER (WHERE %1$s), coalesce(sum(%2$s) FILTER (WHERE %1$s), 0) FROM %3$s',
        format('f.%I <= $1::%s', i.mapping->>'position', {{p}}outbox_import_check(i.mapping)), {{p}}outbox_import_hashing(i.mapping),
        {{p}}outbox_import_rows(i.mapping)) INTO came, kept, digest USING i.cut;
    IF kept <> i.imported OR digest <> i.digest THEN
        RAISE EXCEPTION 'up to the cut the table of % is no longer what was copied (% rows then, % now, compared by content): '
            'stop its writers and its dispatcher, then undo the change or take with override; % rows came behind the cut',
            i.holder, i.imported, kept, came USING ERRCODE = 'TL020';
    ELSIF came > 0 THEN
        RAISE EXCEPTION 'since the cut % rows came into the table of %: stop its writers and its dispatcher, then import again', came, i.holder
            USING ERRCODE = 'TL020';
    END IF;
END
$$;
