-- The audit trail.

-- Adds a row to the audit trail in the caller's transaction.
-- The verbs are those of src/log/audit/action.c and of SQLite's core_audit_write; the test audit-sql compares them.
CREATE OR REPLACE FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text,
    user_name text DEFAULT NULL, metadata jsonb DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF action IS NULL
        OR length(action) > 80
        OR action COLLATE "C" !~ '^[a-z][a-z0-9-]*[.][a-z][a-z0-9-]*[.][a-z][a-z0-9-]*$' THEN
        RAISE EXCEPTION 'an action must have the form {module}.{aggregate}.{past-verb}: at most 80 characters of a-z, '
            '0-9 and hyphens, each segment starting with a letter'
            USING ERRCODE = 'TL070';
    ELSIF action LIKE 'trilha.%' THEN
        RAISE EXCEPTION 'the module trilha is reserved: begin the action with the name of your own module'
            USING ERRCODE = 'TL070';
    ELSIF NOT EXISTS (
        SELECT FROM unnest(string_to_array(split_part(action, '.', 3), '-')) w (value)
        WHERE (w.value LIKE '%__ed'
                AND w.value NOT IN ('bed', 'bleed', 'breed', 'embed', 'exceed', 'feed', 'heed', 'need', 'proceed',
                    'reed', 'red', 'seed', 'shred', 'speed', 'succeed', 'weed'))
            OR w.value IN ('arisen', 'awoken', 'beaten', 'became', 'become', 'befallen', 'begun', 'bent', 'beset',
                'bet', 'bid', 'bitten', 'bled', 'blown', 'born', 'borne', 'bought', 'bound', 'bred', 'broadcast',
                'broken', 'brought', 'built', 'burnt', 'burst', 'cast', 'caught', 'chosen', 'clung', 'come', 'cost',
                'crept', 'cut', 'dealt', 'done', 'drawn', 'driven', 'drunk', 'dug', 'dwelt', 'eaten', 'fallen', 'fed',
                'felt', 'fled', 'flown', 'flung', 'forbidden', 'foregone', 'foreseen', 'forgiven', 'forgotten',
                'forsaken', 'fought', 'found', 'frozen', 'given', 'gone', 'got', 'gotten', 'ground', 'grown', 'heard',
                'held', 'hidden', 'hit', 'hung', 'hurt', 'inset', 'kept', 'kneelt', 'known', 'laid', 'lain', 'leant',
                'learnt', 'led', 'left', 'lent', 'let', 'lit', 'lost', 'made', 'meant', 'met', 'misled', 'misread',
                'mistaken', 'mown', 'offset', 'outdone', 'output', 'outrun', 'overcome', 'overdone', 'overdrawn',
                'overheard', 'overlaid', 'overridden', 'overrun', 'overseen', 'overtaken', 'overthrown', 'overwritten',
                'paid', 'proven', 'put', 'quit', 'read', 'rebound', 'rebuilt', 'recast', 'redone', 'redrawn', 'regrown',
                'remade', 'repaid', 'reran', 'rerun', 'resent', 'reset', 'resold', 'retaken', 'rethought', 'retold',
                'rewound', 'rewritten', 'ridden', 'risen', 'run', 'rung', 'said', 'sawn', 'seen', 'sent', 'set', 'sewn',
                'shaken', 'shed', 'shone', 'shot', 'shown', 'shrunk', 'shut', 'slain', 'slept', 'slid', 'slit', 'slung',
                'smelt', 'sold', 'sought', 'sown', 'sped', 'spelt', 'spent', 'spilt', 'split', 'spoilt', 'spoken',
                'spread', 'sprung', 'spun', 'stolen', 'stood', 'strewn', 'struck', 'strung', 'stuck', 'stung', 'sublet',
                'sung', 'sunk', 'swept', 'swollen', 'sworn', 'swum', 'swung', 'taken', 'taught', 'thought', 'thrown',
                'thrust', 'told', 'torn', 'trodden', 'unbound', 'undergone', 'underpaid', 'understood', 'undertaken',
                'underwritten', 'undone', 'undrawn', 'unsent', 'unset', 'unwound', 'upheld', 'upset', 'wed', 'wept',
                'withdrawn', 'withheld', 'withstood', 'woken', 'won', 'worn', 'wound', 'woven', 'written',
                'wrung')) THEN
        RAISE EXCEPTION 'the verb of an action must be in the past tense, as in shop.order.approved'
            USING ERRCODE = 'TL070';
    ELSIF (entity <> '' AND entity_id <> '' AND change_type IN ('Created', 'Updated', 'Deleted', 'Accessed'))
        IS NOT TRUE THEN
        RAISE EXCEPTION
            'an audit entry requires an entity, an id and a change type (Created, Updated, Deleted, Accessed)'
            USING ERRCODE = 'TL071';
    ELSIF jsonb_typeof(metadata) <> 'object' THEN
        RAISE EXCEPTION 'the metadata of an audit entry must be a JSON object' USING ERRCODE = 'TL071';
    END IF;
    INSERT INTO core.audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (entity, entity_id, change_type, action, coalesce(user_name, 'unknown'), coalesce(metadata, '{}'));
END
$$;

-- Adds a row to the audit trail in the caller's transaction, and records its tenant.
CREATE OR REPLACE FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text,
    action text, user_name text DEFAULT NULL, metadata jsonb DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    IF coalesce(length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'the tenant of an audit entry must have 1 to 255 characters' USING ERRCODE = 'TL071';
    END IF;
    PERFORM core.audit_write(entity, entity_id, change_type, action, user_name, metadata);
    INSERT INTO core.audit_tenant (tenant_id, audit_id)
    VALUES (tenant_id, currval('core.audit_log_id_seq'));
END
$$;
