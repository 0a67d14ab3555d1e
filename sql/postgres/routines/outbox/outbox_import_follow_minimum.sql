-- An import compares this counter with the aggregate's last sequence, so the counter makes the same jump.
CREATE OR REPLACE FUNCTION {{p}}outbox_import_follow_minimum() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM {{p}}outbox_state s),
        coalesce(nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice()));
    IF TG_OP = 'INSERT' AND (SELECT s.first_sequence > 1 FROM {{p}}outbox_state s WHERE s.id = 1) THEN -- a new aggregate does not start at 1
        NEW.imported := greatest(NEW.imported, (SELECT a.last_sequence FROM {{p}}outbox_aggregate a
            WHERE (a.tenant_id, a.aggregate_type, a.aggregate_key) = (NEW.tenant_id, NEW.aggregate_type, NEW.aggregate_key)
                AND NOT EXISTS (SELECT FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id AND m.aggregate_sequence < a.last_sequence)
                AND NOT EXISTS (SELECT FROM {{p}}outbox_purged p WHERE p.aggregate_id = a.aggregate_id)));
    END IF;
    RETURN NEW;
END
$$;
