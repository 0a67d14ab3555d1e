-- Writes a message that is not sent before due_at. It replaces the tenant's waiting message with the same delay_key, and `replaced` says whether there was one.
-- Runs in the caller's transaction, and locks only its own row. No text here may hold a backslash, and the caller's collation must not decide a comparison.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue_delayed(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, due_at timestamptz, delay_key text DEFAULT NULL, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL,
    causation_id uuid DEFAULT NULL, traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_delayed_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET jit = off AS $$
#variable_conflict use_column
DECLARE
    id CONSTANT uuid := coalesce(outbox_enqueue_delayed.message_id, {{p}}outbox_message_id());
    at timestamptz := clock_timestamp();
    targets bigint; -- parameters are read as outbox_enqueue_delayed.NAME: bare names are columns
    enqueued {{p}}outbox_delayed_enqueued;
BEGIN
    PERFORM {{p}}outbox_message_check(outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.aggregate_type, outbox_enqueue_delayed.aggregate_key,
        outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version, outbox_enqueue_delayed.payload, outbox_enqueue_delayed.origin,
        outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.company_id, outbox_enqueue_delayed.traceparent, outbox_enqueue_delayed.occurred_at);
    IF (outbox_enqueue_delayed.due_at BETWEEN '1970-01-01 00:00:00+00' AND at + interval '876600 hours') IS NOT TRUE THEN
        RAISE EXCEPTION 'due_at must be a time from 1970 to 100 years from now' USING ERRCODE = 'TL001';
    ELSIF char_length(outbox_enqueue_delayed.delay_key) NOT BETWEEN 1 AND 255 THEN
        RAISE EXCEPTION 'delay_key must have 1 to 255 characters or be NULL' USING ERRCODE = 'TL001';
    END IF;
    SELECT r.destinations INTO targets FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue_delayed.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue_delayed.message_type COLLATE "C"); END IF;
    -- It needs no sequence, but it may be the first write since the database's identity changed.
    IF coalesce(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '') = '' THEN
        PERFORM {{p}}outbox_identity_notice();
        at := clock_timestamp(); -- a copy takes a message from before that record for its original's
    END IF;
    INSERT INTO {{p}}outbox_delayed AS d (message_id, due_at, written_at, destinations, tenant_id, delay_key, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (id, outbox_enqueue_delayed.due_at, at, targets, outbox_enqueue_delayed.tenant_id, outbox_enqueue_delayed.delay_key, outbox_enqueue_delayed.company_id,
        outbox_enqueue_delayed.aggregate_type, outbox_enqueue_delayed.aggregate_key, outbox_enqueue_delayed.message_type, outbox_enqueue_delayed.version,
        outbox_enqueue_delayed.origin, outbox_enqueue_delayed.correlation_id, outbox_enqueue_delayed.causation_id, outbox_enqueue_delayed.traceparent,
        coalesce(outbox_enqueue_delayed.occurred_at, greatest(outbox_enqueue_delayed.due_at, at)), outbox_enqueue_delayed.payload)
    ON CONFLICT (tenant_id, delay_key) WHERE delay_key IS NOT NULL DO UPDATE SET message_id = id, due_at = excluded.due_at, written_at = at,
        destinations = targets, replacements = d.replacements + 1, revision = 1, id_taken = false, company_id = excluded.company_id,
        aggregate_type = excluded.aggregate_type, aggregate_key = excluded.aggregate_key, message_type = excluded.message_type, version = excluded.version,
        origin = excluded.origin, correlation_id = excluded.correlation_id, causation_id = excluded.causation_id, traceparent = excluded.traceparent,
        occurred_at = excluded.occurred_at, payload = excluded.payload
    RETURNING d.message_id, d.due_at, d.replacements > 0 INTO enqueued;
    -- After the insert, which has waited for a promotion of the same id.
    IF outbox_enqueue_delayed.message_id IS NOT NULL THEN
        PERFORM {{p}}outbox_refuse_message_id() FROM {{p}}outbox_message m WHERE m.message_id = id;
    END IF;
    RETURN enqueued;
END
$$;
