-- Decides what is to be copied, or says how far an import that was interrupted came; with p_dry_run nothing is kept. Writers of the foreign table are waited
-- for: what they commit belongs to the cut. An import whose cut is copied gets a new one for the rows that came behind it, until it is closed.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_begin(p_mapping jsonb, p_dry_run boolean, p_user text, p_reason text)
    RETURNS TABLE (total bigint, imported bigint) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    i {{p}}outbox_import%ROWTYPE;
    n record;
    unheld text;
    overtaken text;
    kind text;
    rest text; -- the rows that are not copied yet
    came bigint := 0;
    kept bigint := 0;
BEGIN
    SELECT * INTO i FROM {{p}}outbox_import o WHERE o.name = p_mapping->>'name' FOR UPDATE;
    IF NOT i.closed THEN
        SELECT CASE WHEN i.cut IS NULL THEN c.upto ELSE c.behind END, c.upto INTO came, kept FROM {{p}}outbox_import_count(i.mapping, i.cut) c;
    END IF;
    IF i.finished_at IS NOT NULL AND came = 0 THEN
        RAISE EXCEPTION 'this import was finished at %: a backlog comes over once', i.finished_at USING ERRCODE = 'TL018';
    END IF;
    IF i.mapping <> p_mapping THEN
        RAISE EXCEPTION 'this import was begun with another mapping: go on with that one' USING ERRCODE = 'TL018';
    END IF;
    kind := {{p}}outbox_import_check(p_mapping);
    rest := concat({{p}}outbox_import_rows(p_mapping),
        CASE WHEN i.position IS NOT NULL THEN format(' AND f.%I > %L::%s', p_mapping->>'position', i.position, kind) END);
    IF NOT p_dry_run THEN
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', {{p}}outbox_import_table(p_mapping));
    END IF;
    SELECT * INTO n FROM {{p}}outbox_import_count(p_mapping, NULL);
    IF NOT n.is_ordered THEN
        RAISE EXCEPTION 'the column % has NULLs or repeats: positions must be unique', p_mapping->>'position' USING ERRCODE = 'TL017';
    END IF;
    EXECUTE format('SELECT x.t FROM (SELECT DISTINCT %s AS t FROM %s) x WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_path h WHERE h.holder = $1 '
            'AND (h.type_pattern = x.t OR (right(h.type_pattern, 1) = ''*'' AND starts_with(x.t, left(h.type_pattern, -1))))) LIMIT 1',
        {{p}}outbox_import_field(p_mapping, 'message_type'), rest) INTO unheld USING p_mapping->>'holder';
    IF unheld IS NOT NULL THEN
        RAISE EXCEPTION '% does not hold the path of %: `trilha outbox hold` first, or it was taken', p_mapping->>'holder', unheld USING ERRCODE = 'TL019';
    END IF;
    -- Told before anything is copied; what holds against producers that go on meanwhile is the check of each row in its batch.
    EXECUTE format('SELECT f.%1$I::text FROM %2$s AND (SELECT a.last_sequence IS DISTINCT FROM b.imported OR b.name <> $1 FROM {{p}}outbox_aggregate a '
            'LEFT JOIN {{p}}outbox_import_aggregate b USING (tenant_id, aggregate_type, aggregate_key) WHERE a.tenant_id = %3$s COLLATE "C" '
            'AND a.aggregate_type = %4$s COLLATE "C" AND a.aggregate_key = %5$s COLLATE "C") ORDER BY f.%1$I LIMIT 1',
        p_mapping->>'position', rest, {{p}}outbox_import_field(p_mapping, 'tenant_id'), {{p}}outbox_import_field(p_mapping, 'aggregate_type'),
        {{p}}outbox_import_field(p_mapping, 'aggregate_key')) INTO overtaken USING p_mapping->>'name';
    IF overtaken IS NOT NULL THEN PERFORM {{p}}outbox_import_refuse_order(overtaken); END IF;
    IF i.name IS NULL AND NOT p_dry_run THEN
        INSERT INTO {{p}}outbox_import (name, holder, mapping, cut, total, user_name, reason)
        VALUES (p_mapping->>'name', p_mapping->>'holder', p_mapping, n.last_position, n.upto, p_user, p_reason);
    ELSIF i.finished_at IS NOT NULL OR i.cut IS NOT DISTINCT FROM i.position OR kept <= i.imported THEN -- the cut's own row may be gone
        UPDATE {{p}}outbox_import o SET cut = n.last_position, total = n.upto, finished_at = NULL WHERE o.name = i.name AND NOT p_dry_run;
    ELSIF i.name IS NOT NULL THEN
        n.upto := i.total;
    END IF;
    RETURN QUERY SELECT n.upto, coalesce(i.imported, 0);
END
$$;
