-- Importing another outbox's table.

-- Copies the next p_batch rows, each by the rules of outbox_enqueue and in the order of positions, in one transaction
-- with the place it came to. When none is left, which is a transaction of its own, the foreign table is read once more,
-- its writers waited for: had it changed since the cut, the import is not finished.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_batch(p_name text, p_batch bigint, p_user text, p_reason text)
    RETURNS TABLE (copied bigint, ended boolean) LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    i {{p}}outbox_import%ROWTYPE;
    kind text;
    r record;
    put {{p}}outbox_enqueued;
    brought bigint;
    done bigint := 0;
    place text;
BEGIN
    SELECT * INTO STRICT i FROM {{p}}outbox_import o WHERE o.name = p_name FOR UPDATE; -- imports of one name take turns
    kind := {{p}}outbox_import_check(i.mapping);
    place := format('f.%I', i.mapping->>'position');
    UPDATE {{p}}outbox_path h SET importing = true WHERE h.holder = i.holder;
    FOR r IN EXECUTE format('SELECT %1$s::text AS position, %2$s AS tenant_id, %3$s AS aggregate_type, %4$s AS '
        'aggregate_key, %5$s AS message_type, '
        '%6$s AS version, %7$s AS payload, %8$s AS origin, %9$s AS correlation_id, %10$s AS message_id, %11$s AS '
        'company_id, '
        '%12$s AS causation_id, %13$s AS traceparent, %14$s AS occurred_at, %18$s AS hash FROM %15$s AND %1$s <= '
        '$1::%16$s%17$s ORDER BY %1$s LIMIT $3',
        place, {{p}}outbox_import_field(i.mapping, 'tenant_id'), {{p}}outbox_import_field(i.mapping, 'aggregate_type'),
        {{p}}outbox_import_field(i.mapping, 'aggregate_key'), {{p}}outbox_import_field(i.mapping, 'message_type'),
        {{p}}outbox_import_field(i.mapping, 'version'), {{p}}outbox_import_field(i.mapping, 'payload'),
        {{p}}outbox_import_field(i.mapping, 'origin'), {{p}}outbox_import_field(i.mapping, 'correlation_id'),
        {{p}}outbox_import_field(i.mapping, 'message_id'), {{p}}outbox_import_field(i.mapping, 'company_id'),
        {{p}}outbox_import_field(i.mapping, 'causation_id'), {{p}}outbox_import_field(i.mapping, 'traceparent'),
        {{p}}outbox_import_field(i.mapping, 'occurred_at'), {{p}}outbox_import_rows(i.mapping), kind,
        CASE WHEN i.position IS NOT NULL THEN format(' AND %s > $2::%s', place, kind) END,
        {{p}}outbox_import_hashing(i.mapping)) USING i.cut,
        i.position, p_batch LOOP
        IF r.message_id IS NULL THEN
            RAISE EXCEPTION 'the row at position % has no message_id', r.position USING ERRCODE = 'TL001';
        END IF;
        IF r.message_type IS NOT NULL
            AND NOT EXISTS (
                SELECT 1
                FROM {{p}}outbox_path h
                WHERE h.importing
                    AND (h.type_pattern = r.message_type COLLATE "C"
                        OR (right(h.type_pattern, 1) = '*'
                            -- taken meanwhile
                            AND starts_with(r.message_type COLLATE "C", left(h.type_pattern, -1))))) THEN
            RAISE EXCEPTION 'the row at position %: its path is not held any more', r.position USING ERRCODE = 'TL019';
        END IF;
        i.position := r.position; -- for the message when the row is refused, too
        put := {{p}}outbox_enqueue(tenant_id => r.tenant_id, aggregate_type => r.aggregate_type,
            aggregate_key => r.aggregate_key, message_type => r.message_type, version => r.version,
            payload => r.payload, origin => r.origin, correlation_id => coalesce(r.correlation_id, r.message_id)::uuid,
            message_id => r.message_id::uuid, company_id => r.company_id, causation_id => r.causation_id::uuid,
            traceparent => r.traceparent, occurred_at => r.occurred_at::timestamptz);
        INSERT INTO {{p}}outbox_import_aggregate AS b
        VALUES (r.tenant_id, r.aggregate_type, r.aggregate_key, p_name, 1) -- the enqueue has locked the aggregate
        ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE
        SET imported = b.imported + 1
        WHERE b.name = p_name
        RETURNING b.imported
        INTO brought;
        IF brought IS DISTINCT FROM put.aggregate_sequence THEN
            PERFORM {{p}}outbox_import_refuse_order(r.position);
        END IF;
        i.digest := i.digest + r.hash;
        done := done + 1;
    END LOOP;
    UPDATE {{p}}outbox_path h SET importing = false WHERE h.holder = i.holder;
    UPDATE {{p}}outbox_import o
    SET position = i.position, digest = i.digest, imported = o.imported + done
    WHERE o.name = p_name
    RETURNING *
    INTO i;
    IF done > 0 THEN
        INSERT INTO {{p}}outbox_upkeep (action, subject, row_count, user_name, reason)
        VALUES ('trilha.outbox-message.imported', p_name, done, p_user, p_reason);
    ELSE
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', {{p}}outbox_import_table(i.mapping));
        PERFORM {{p}}outbox_import_still(p_name);
        UPDATE {{p}}outbox_import o SET finished_at = clock_timestamp() WHERE o.name = p_name;
    END IF;
    RETURN QUERY SELECT done, done = 0;
EXCEPTION WHEN data_exception OR SQLSTATE 'TL001' OR SQLSTATE 'TL002' OR unique_violation THEN
    RAISE EXCEPTION 'the row at position %: %', i.position,
        CASE
            WHEN SQLSTATE LIKE 'TL%' THEN SQLERRM
            WHEN SQLSTATE = '23505' THEN 'its message_id is in the outbox already'
            ELSE 'an id or a time in it has not the form that is needed'
        END
        USING ERRCODE = CASE WHEN SQLSTATE = 'TL002' THEN 'TL002' ELSE 'TL001' END;
END
$$;

-- Decides what is to be copied, or says how far an import that was interrupted came; with p_dry_run nothing is kept.
-- Writers of the foreign table are waited
-- for: what they commit belongs to the cut. An import whose cut is copied gets a new one for the rows that came behind
-- it, until it is closed.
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
        SELECT CASE WHEN i.cut IS NULL THEN c.upto ELSE c.behind END, c.upto
        INTO came, kept
        FROM {{p}}outbox_import_count(i.mapping, i.cut) c;
    END IF;
    IF i.finished_at IS NOT NULL AND came = 0 THEN
        RAISE EXCEPTION 'this import was finished at %: a backlog comes over once', i.finished_at
            USING ERRCODE = 'TL018';
    END IF;
    IF i.mapping <> p_mapping THEN
        RAISE EXCEPTION 'this import was begun with another mapping: go on with that one' USING ERRCODE = 'TL018';
    END IF;
    kind := {{p}}outbox_import_check(p_mapping);
    rest := concat({{p}}outbox_import_rows(p_mapping),
        CASE
            WHEN i.position IS NOT NULL THEN format(' AND f.%I > %L::%s', p_mapping->>'position', i.position, kind)
        END);
    IF NOT p_dry_run THEN
        EXECUTE format('LOCK TABLE %s IN SHARE MODE', {{p}}outbox_import_table(p_mapping));
    END IF;
    SELECT * INTO n FROM {{p}}outbox_import_count(p_mapping, NULL);
    IF NOT n.is_ordered THEN
        RAISE EXCEPTION 'the column % has NULLs or repeats: positions must be unique', p_mapping->>'position'
            USING ERRCODE = 'TL017';
    END IF;
    EXECUTE format('SELECT x.t FROM (SELECT DISTINCT %s AS t FROM %s) x WHERE NOT EXISTS (SELECT 1 FROM '
        '{{p}}outbox_path h WHERE h.holder = $1 '
        'AND (h.type_pattern = x.t OR (right(h.type_pattern, 1) = ''*'' AND starts_with(x.t, left(h.type_pattern, '
        '-1))))) LIMIT 1',
        {{p}}outbox_import_field(p_mapping, 'message_type'), rest)
        INTO unheld USING p_mapping->>'holder';
    IF unheld IS NOT NULL THEN
        RAISE EXCEPTION '% does not hold the path of %: `trilha outbox hold` first, or it was taken',
            p_mapping->>'holder', unheld
            USING ERRCODE = 'TL019';
    END IF;
    -- Told before anything is copied; what holds against producers that go on meanwhile is the check of each row in its
    -- batch.
    EXECUTE format('SELECT f.%1$I::text FROM %2$s AND (SELECT a.last_sequence IS DISTINCT FROM b.imported OR b.name '
        '<> $1 FROM {{p}}outbox_aggregate a '
        'LEFT JOIN {{p}}outbox_import_aggregate b USING (tenant_id, aggregate_type, aggregate_key) WHERE a.tenant_id '
        '= %3$s COLLATE "C" '
        'AND a.aggregate_type = %4$s COLLATE "C" AND a.aggregate_key = %5$s COLLATE "C") ORDER BY f.%1$I LIMIT 1',
        p_mapping->>'position', rest, {{p}}outbox_import_field(p_mapping, 'tenant_id'),
        {{p}}outbox_import_field(p_mapping, 'aggregate_type'), {{p}}outbox_import_field(p_mapping, 'aggregate_key'))
        INTO overtaken USING p_mapping->>'name';
    IF overtaken IS NOT NULL THEN PERFORM {{p}}outbox_import_refuse_order(overtaken); END IF;
    IF i.name IS NULL AND NOT p_dry_run THEN
        INSERT INTO {{p}}outbox_import (name, holder, mapping, cut, total, user_name, reason)
        VALUES (p_mapping->>'name', p_mapping->>'holder', p_mapping, n.last_position, n.upto, p_user, p_reason);
    -- the cut's own row may be gone
    ELSIF i.finished_at IS NOT NULL OR i.cut IS NOT DISTINCT FROM i.position OR kept <= i.imported THEN
        UPDATE {{p}}outbox_import o
        SET cut = n.last_position, total = n.upto, finished_at = NULL
        WHERE o.name = i.name AND NOT p_dry_run;
    ELSIF i.name IS NOT NULL THEN
        n.upto := i.total;
    END IF;
    RETURN QUERY SELECT n.upto, coalesce(i.imported, 0);
END
$$;

-- The type of the position's column, and that every named column is there.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_check(p_mapping jsonb) RETURNS text
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    place regclass := to_regclass({{p}}outbox_import_table(p_mapping));
    missing text;
BEGIN
    IF place IS NULL THEN
        RAISE EXCEPTION 'there is no table %', {{p}}outbox_import_table(p_mapping) USING ERRCODE = 'TL017';
    END IF;
    IF row_security_active(place) THEN -- what a policy hides would be left behind, and every count would agree
        RAISE EXCEPTION 'row-level security may hide rows of % from this role: turn it off for the move', place
            USING ERRCODE = 'TL017';
    END IF;
    SELECT string_agg(n.name, ', ' ORDER BY n.name)
    INTO missing
    FROM (
        SELECT p_mapping->>'position' AS name
        UNION
        SELECT c.key
        FROM jsonb_object_keys(coalesce(p_mapping->'where', '{}')) c (key)
        UNION
        SELECT CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END
        FROM jsonb_each(p_mapping->'fields') f) n
    WHERE n.name IS NOT NULL
        AND NOT EXISTS (
            SELECT 1
            FROM pg_attribute a
            WHERE a.attrelid = place AND a.attname = n.name AND a.attnum > 0 AND NOT a.attisdropped);
    IF missing IS NOT NULL THEN
        RAISE EXCEPTION 'the table % has no column %', place, missing USING ERRCODE = 'TL017';
    END IF;
    RETURN (
        SELECT format_type(a.atttypid, a.atttypmod)
        FROM pg_attribute a
        WHERE a.attrelid = place AND a.attname = p_mapping->>'position');
END
$$;

-- How many rows of the backlog there are up to the cut and behind it; the position of the last one, and whether
-- positions are there and unique.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_count(p_mapping jsonb, p_cut text, OUT upto bigint, OUT behind bigint,
    OUT last_position text, OUT is_ordered boolean)
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    kind text := {{p}}outbox_import_check(p_mapping);
    rows_of text := {{p}}outbox_import_rows(p_mapping);
    place text := format('f.%I', p_mapping->>'position');
BEGIN
    EXECUTE format('SELECT count(*) FILTER (WHERE $1 IS NULL OR %1$s <= $1::%2$s), count(*) FILTER (WHERE %1$s > '
        '$1::%2$s OR %1$s IS NULL), '
        'count(*) = count(DISTINCT %1$s) FROM %3$s',
        place, kind, rows_of)
        INTO upto, behind, is_ordered USING p_cut;
    EXECUTE format('SELECT %1$s::text FROM %2$s AND %1$s IS NOT NULL ORDER BY %1$s DESC LIMIT 1', place, rows_of)
        INTO last_position;
END
$$;

-- The expression of one field: a column's text, a constant, or an id derived from a column. NULL: the mapping has no
-- such field.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_field(p_mapping jsonb, p_field text) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT CASE jsonb_typeof(f) WHEN 'string' THEN format('f.%I::text', f #>> '{}')
        WHEN 'object' THEN CASE WHEN f ? 'value' THEN format('%L::text', f->>'value')
            ELSE format('{{p}}outbox_import_id(%L, f.%I::text)::text', p_mapping->>'name', f->>'derive') END
        ELSE 'NULL::text' END
    FROM (SELECT p_mapping->'fields'->p_field AS f) x
$$;

-- An import compares this counter with the aggregate's last sequence, so the counter makes the same jump.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_follow_minimum() RETURNS trigger
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM {{p}}outbox_state s),
        coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true),
            '')::bigint,
            {{p}}outbox_identity_notice()));
    -- a new aggregate does not start at 1
    IF TG_OP = 'INSERT' AND (SELECT s.first_sequence > 1 FROM {{p}}outbox_state s WHERE s.id = 1) THEN
        NEW.imported := greatest(NEW.imported, (
            SELECT a.last_sequence
            FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) =
                    (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key)
                AND NOT EXISTS (
                    SELECT FROM {{p}}outbox_message m
                    WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence < a.last_sequence)
                AND NOT EXISTS (SELECT FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id)));
    END IF;
    RETURN NEW;
END
$$;

-- 64 bits of a row's SHA-256. The settings are those that change how a value is printed: who takes the path may have
-- others than who imported.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_hash(p_row record) RETURNS bigint
    LANGUAGE plpgsql STABLE SET search_path = pg_catalog, pg_temp SET TimeZone = 'UTC' SET DateStyle = 'ISO'
    SET IntervalStyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex' SET lc_monetary = 'C' AS $$
BEGIN
    RETURN ('x' || left(encode(sha256(convert_to(p_row::text, 'UTF8')), 'hex'), 16))::bit(64)::bigint;
END
$$;

-- The expression that hashes a row's position and mapped columns.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_hashing(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT format('{{p}}outbox_import_hash(ROW(f.%I%s))', p_mapping->>'position',
        string_agg(', f.'
            || quote_ident(CASE jsonb_typeof(f.value) WHEN 'string' THEN f.value #>> '{}' ELSE f.value->>'derive' END),
            ''
            ORDER BY f.key COLLATE "C"))
    FROM jsonb_each(p_mapping->'fields') f
$$;

-- A UUIDv8 of an import's name and a row's own key: the same each time.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_id(p_name text, p_key text) RETURNS uuid
    LANGUAGE sql IMMUTABLE STRICT SET search_path = pg_catalog, pg_temp AS $$
    SELECT encode(set_byte(set_byte(h, 6, (get_byte(h, 6) & 15) | 128), 8, (get_byte(h, 8) & 63) | 128), 'hex')::uuid
    FROM (SELECT substring(sha256(convert_to(p_name || ':' || p_key, 'UTF8')) FROM 1 FOR 16) AS h) x
$$;

-- Raises TL022: an imported row would follow messages that may be newer.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_refuse_order(p_position text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION
        'the row at position %: its aggregate has messages that this import did not bring, which may be newer: '
        'settle the aggregate''s remaining rows another way, take them out of the backlog, then import again',
        p_position
        USING ERRCODE = 'TL022';
END
$$;

-- `"schema"."table" AS f WHERE …`. Names are quoted, values are literals. Values are compared as text, except that true
-- and false also match 1, 0, 't' and 'f', and that 1 and 0 also match a column of type boolean.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_rows(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT {{p}}outbox_import_table(p_mapping) || ' AS f WHERE true'
        || coalesce((
            SELECT string_agg(format(CASE
                WHEN c.value = 'true' THEN ' AND lower(f.%1$I::text) IN (''true'', ''t'', ''1'')'
                WHEN c.value = 'false' THEN ' AND lower(f.%1$I::text) IN (''false'', ''f'', ''0'')'
                WHEN c.value IN ('0', '1')
                    THEN ' AND f.%1$I::text = CASE WHEN pg_typeof(f.%1$I) = ''boolean''::regtype THEN '
                        '%2$L::boolean::text ELSE %2$L END'
                ELSE ' AND f.%1$I::text IS NOT DISTINCT FROM %2$L'
            END,
                c.key, c.value),
                ''
                ORDER BY c.key)
            FROM jsonb_each_text(p_mapping->'where') c),
            '')
$$;

-- Refuses when the foreign table is no longer what was copied: somebody writes there.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_still(p_name text) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    i {{p}}outbox_import%ROWTYPE;
    came bigint;
    kept bigint;
    digest numeric;
BEGIN
    SELECT * INTO STRICT i FROM {{p}}outbox_import o WHERE o.name = p_name;
    EXECUTE format('SELECT count(*) FILTER (WHERE (%1$s) IS NOT TRUE), count(*) FILTER (WHERE %1$s), '
        'coalesce(sum(%2$s) FILTER (WHERE %1$s), 0) FROM %3$s',
        format('f.%I <= $1::%s', i.mapping->>'position', {{p}}outbox_import_check(i.mapping)),
        {{p}}outbox_import_hashing(i.mapping), {{p}}outbox_import_rows(i.mapping))
        INTO came, kept, digest USING i.cut;
    IF kept <> i.imported OR digest <> i.digest THEN
        RAISE EXCEPTION
            'up to the cut the table of % is no longer what was copied (% rows then, % now, compared by content): '
            'stop its writers and its dispatcher, then undo the change or take with override; % rows came behind the '
            'cut',
            i.holder, i.imported, kept, came
            USING ERRCODE = 'TL020';
    ELSIF came > 0 THEN
        RAISE EXCEPTION
            'since the cut % rows came into the table of %: stop its writers and its dispatcher, then import again',
            came, i.holder
            USING ERRCODE = 'TL020';
    END IF;
END
$$;

-- The quoted name of the table of a mapping, which the library has checked.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_table(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
    SELECT format('%I.%I', coalesce(p_mapping->>'schema', 'public'), p_mapping->>'table')
$$;
