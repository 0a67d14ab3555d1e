-- An INSERT into this view adds a row to the audit trail in the caller's transaction, with the checks of PostgreSQL's core.audit_write.
CREATE VIEW core_audit_write (entity, entity_id, change_type, action, user_name, metadata) AS SELECT NULL, NULL, NULL, NULL, NULL, NULL WHERE 0;

CREATE TRIGGER core_audit_write_insert INSTEAD OF INSERT ON core_audit_write BEGIN
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: an action must have the form {module}.{aggregate}.{past-verb}: at most 80 characters of a-z, 0-9 and hyphens, each segment starting with a letter')
    WHERE typeof(NEW.action) <> 'text' OR length(NEW.action) > 80 OR instr(NEW.action, char(0)) OR NEW.action NOT GLOB '[a-z]*.[a-z]*.[a-z]*'
        OR NEW.action GLOB '*.*.*.*' OR NEW.action GLOB '*[^a-z0-9.-]*';
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: the module trilha is reserved: begin the action with the name of your own module') WHERE NEW.action GLOB 'trilha.*';
    SELECT RAISE(ABORT, 'AUDIT_ACTION_INVALID: the verb of an action must be in the past tense, as in shop.order.approved')
    WHERE NOT EXISTS (SELECT 1 FROM json_each('[["' || replace(replace(NEW.action, '-', '","'), '.', '"],["') || '"]]', '$[2]') w
        WHERE (w.value LIKE '%__ed' AND w.value NOT IN (
            'bed', 'bleed', 'breed', 'embed', 'exceed', 'feed', 'heed', 'need', 'proceed', 'reed', 'red', 'seed', 'shred', 'speed', 'succeed', 'weed'))
        OR w.value IN (
            'arisen', 'awoken', 'beaten', 'became', 'become', 'befallen', 'begun', 'bent', 'beset', 'bet', 'bid', 'bitten', 'bled', 'blown', 'born',
            'borne', 'bought', 'bound', 'bred', 'broadcast', 'broken', 'brought', 'built', 'burnt', 'burst', 'cast', 'caught', 'chosen', 'clung', 'come',
            'cost', 'crept', 'cut', 'dealt', 'done', 'drawn', 'driven', 'drunk', 'dug', 'dwelt', 'eaten', 'fallen', 'fed', 'felt', 'fled', 'flown', 'flung',
            'forbidden', 'foregone', 'foreseen', 'forgiven', 'forgotten', 'forsaken', 'fought', 'found', 'frozen', 'given', 'gone', 'got', 'gotten',
            'ground', 'grown', 'heard', 'held', 'hidden', 'hit', 'hung', 'hurt', 'inset', 'kept', 'kneelt', 'known', 'laid', 'lain', 'leant', 'learnt',
            'led', 'left', 'lent', 'let', 'lit', 'lost', 'made', 'meant', 'met', 'misled', 'misread', 'mistaken', 'mown', 'offset', 'outdone', 'output',
            'outrun', 'overcome', 'overdone', 'overdrawn', 'overheard', 'overlaid', 'overridden', 'overrun', 'overseen', 'overtaken', 'overthrown',
            'overwritten', 'paid', 'proven', 'put', 'quit', 'read', 'rebound', 'rebuilt', 'recast', 'redone', 'redrawn', 'regrown', 'remade', 'repaid',
            'reran', 'rerun', 'resent', 'reset', 'resold', 'retaken', 'rethought', 'retold', 'rewound', 'rewritten', 'ridden', 'risen', 'run', 'rung',
            'said', 'sawn', 'seen', 'sent', 'set', 'sewn', 'shaken', 'shed', 'shone', 'shot', 'shown', 'shrunk', 'shut', 'slain', 'slept', 'slid', 'slit',
            'slung', 'smelt', 'sold', 'sought', 'sown', 'sped', 'spelt', 'spent', 'spilt', 'split', 'spoilt', 'spoken', 'spread', 'sprung', 'spun',
            'stolen', 'stood', 'strewn', 'struck', 'strung', 'stuck', 'stung', 'sublet', 'sung', 'sunk', 'swept', 'swollen', 'sworn', 'swum', 'swung',
            'taken', 'taught', 'thought', 'thrown', 'thrust', 'told', 'torn', 'trodden', 'unbound', 'undergone', 'underpaid', 'understood', 'undertaken',
            'underwritten', 'undone', 'undrawn', 'unsent', 'unset', 'unwound', 'upheld', 'upset', 'wed', 'wept', 'withdrawn', 'withheld', 'withstood',
            'woken', 'won', 'worn', 'wound', 'woven', 'written', 'wrung'));
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: an audit entry requires an entity, an id and a change type (Created, Updated, Deleted, Accessed)')
    WHERE NOT coalesce(NEW.entity <> '' AND NEW.entity_id <> '' AND NEW.change_type IN ('Created', 'Updated', 'Deleted', 'Accessed'), 0);
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the texts of an audit entry must not contain U+0000')
    WHERE instr(NEW.entity, char(0)) OR instr(NEW.entity_id, char(0)) OR instr(NEW.user_name, char(0)) OR instr(NEW.metadata, char(0));
    SELECT RAISE(ABORT, 'AUDIT_ENTRY_INVALID: the metadata of an audit entry must be a JSON object')
    WHERE NEW.metadata IS NOT NULL AND CASE WHEN json_valid(NEW.metadata) THEN json_type(NEW.metadata) <> 'object' ELSE 1 END;
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES (NEW.entity, NEW.entity_id, NEW.change_type, NEW.action, coalesce(NEW.user_name, 'unknown'), coalesce(NEW.metadata, '{}'));
END;
