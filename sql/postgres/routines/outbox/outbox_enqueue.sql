-- Enqueues a message. Refuses the id of a delayed message.
-- Runs in the caller's transaction and locks the aggregate's row until its commit, so sequences follow the order of commits. No text here may hold a backslash,
-- and the caller's collation must not decide a comparison. PL/pgSQL prepares each expression once per transaction, so keep the common path short.
-- A transaction that writes to several aggregates takes them in the order of (tenant, type, key), or repeats on 40P01.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, message_id uuid DEFAULT NULL, company_id text DEFAULT NULL, causation_id uuid DEFAULT NULL,
    traceparent text DEFAULT NULL, occurred_at timestamptz DEFAULT NULL) RETURNS {{p}}outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    targets bigint; -- parameters are read as outbox_enqueue.NAME: bare names are columns
    aggregate bigint;
    sequence bigint;
    at timestamptz;
    woken bigint;
    range_start text;
    minimum bigint;
    highest_purged bigint;
    wants_keys boolean;
    has_keys boolean;
    enqueued {{p}}outbox_enqueued;
BEGIN
    BEGIN
        IF (pg_column_size(ARRAY[outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
                outbox_enqueue.origin, outbox_enqueue.origin]) <= 248 -- 48 bytes of headers and at most 200 of text, so origin has at most 100
            AND '' NOT IN (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type, outbox_enqueue.origin)
            AND outbox_enqueue.version COLLATE "C" ~ '^[1-9]?[0-9][.][1-9]?[0-9][.][1-9]?[0-9]$' AND outbox_enqueue.correlation_id IS NOT NULL
            AND octet_length(outbox_enqueue.payload) <= 1048576 AND json_typeof(outbox_enqueue.payload::json) = 'object') IS NOT TRUE THEN
            RAISE data_exception;
        ELSIF outbox_enqueue.company_id IS NOT NULL OR outbox_enqueue.traceparent IS NOT NULL OR outbox_enqueue.occurred_at IS NOT NULL
                OR outbox_enqueue.message_id IS NOT NULL THEN
            IF outbox_enqueue.message_id IS NOT NULL THEN PERFORM {{p}}outbox_delayed_check_id(outbox_enqueue.message_id); END IF;
            IF NOT (coalesce(octet_length(outbox_enqueue.company_id) BETWEEN 1 AND 255, true)
                AND coalesce(outbox_enqueue.traceparent COLLATE "C" LIKE '__-________________________________-________________-__'
                    AND outbox_enqueue.traceparent COLLATE "C" ~ '^[0-9a-f]+-[0-9a-f]+-[0-9a-f]+-[0-9a-f]+$', true) -- counted characters cost a state each
                AND coalesce(date_part('year', outbox_enqueue.occurred_at) BETWEEN 2 AND 9998, true)) THEN
                RAISE data_exception;
            END IF;
        END IF;
    EXCEPTION WHEN data_exception OR statement_too_complex THEN
        PERFORM {{p}}outbox_message_check(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key,
            outbox_enqueue.message_type, outbox_enqueue.version, outbox_enqueue.payload, outbox_enqueue.origin, outbox_enqueue.correlation_id,
            outbox_enqueue.company_id, outbox_enqueue.traceparent, outbox_enqueue.occurred_at);
        PERFORM {{p}}outbox_delayed_check_id(outbox_enqueue.message_id);
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys INTO range_start, targets, minimum, wants_keys
    FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;
    minimum := greatest(minimum, coalesce({{p}}outbox_identity_planned(),
        nullif(current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice()));

    INSERT INTO {{p}}outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, minimum, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys,
        CASE WHEN k.xmax = 0 THEN pg_sequence_last_value('{{p}}outbox_highest_purged') END -- only for a row that was inserted
    INTO aggregate, sequence, at, woken, has_keys, highest_purged;
    IF highest_purged >= sequence THEN -- a purge may have deleted an earlier row of this aggregate
        sequence := highest_purged + 1;
        UPDATE {{p}}outbox_aggregate k SET last_sequence = sequence WHERE k.aggregate_id = aggregate;
    END IF;
    IF (wants_keys OR has_keys OR sequence & 31 = 0 OR current_setting('transaction_isolation') <> 'read committed') IS NOT FALSE THEN -- NULL: deferred
        SELECT x.aggregate, x.sequence, x.at, x.woken INTO aggregate, sequence, at, woken
        FROM {{p}}outbox_enqueue_special(outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, targets, wants_keys,
            aggregate, sequence, at, woken, has_keys) x;
    END IF;
    IF woken <> 0 THEN
        IF woken = 1 THEN -- only the first destination, as in every outbox that has one: no need to read outbox_destination
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            VALUES (0, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence);
        ELSE
            INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
            SELECT d.destination, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence
            FROM {{p}}outbox_destination d WHERE (woken >> d.destination) & 1 = 1;
        END IF;
    END IF;
    INSERT INTO {{p}}outbox_message AS m (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type,
        aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload)
    VALUES (aggregate, sequence, targets, at, coalesce(outbox_enqueue.message_id, {{p}}outbox_message_id()), outbox_enqueue.tenant_id,
        outbox_enqueue.company_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, outbox_enqueue.message_type,
        outbox_enqueue.version, outbox_enqueue.origin, outbox_enqueue.correlation_id, outbox_enqueue.causation_id, outbox_enqueue.traceparent,
        coalesce(outbox_enqueue.occurred_at, at), outbox_enqueue.payload)
    RETURNING m.message_id, m.aggregate_sequence INTO enqueued;
    RETURN enqueued;
END
$$;
