-- Appending to the log.

-- Appends a batch of events and commits. The whole transaction runs on the server, so a client that stalls never holds
-- the append lock. The look-up of known ids is a statement after the lock, so it sees the batch that this one waited
-- for.
--
-- With flush_late the append lock is released before the WAL flush (ADR 0018): the first transaction commits
-- asynchronously, and a second one waits for the flush. That one runs for a repeated id too, whose row may be just as
-- new. With synchronous standbys the commit waits under the lock.
--
-- lock_timeout_ms NULL: the session already has its settings. A procedure that commits can have neither SECURITY
-- DEFINER nor SET, so all names are qualified.
--
-- What was stored comes back as parallel arrays in the order of the batch; ids missing there were in the log before.
CREATE OR REPLACE PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[],
    IN timestamps timestamptz[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[],
    IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[],
    IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[],
    OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order

    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() keeps a list for each array,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number
    )
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number)
    INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;

    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;

-- layout: converting
-- Locks the log before the append lock; core.partition_order_locks says why.
CREATE OR REPLACE PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[],
    IN timestamps timestamptz[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[],
    IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[],
    IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[],
    OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order

    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() keeps a list for each array,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_log e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number
    )
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number)
    INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;

    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;

-- layout: partitioned
-- Looks for known ids in core.event_key.
CREATE OR REPLACE PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[],
    IN timestamps timestamptz[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[],
    IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[],
    IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[],
    OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   CONSTANT boolean := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
    unused text;
BEGIN
    IF lock_timeout_ms IS NOT NULL THEN
        -- In a stricter isolation level the look-up would see the log as it was before the wait for the turn.
        IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
            COMMIT;
            SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
        END IF;
        PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
    END IF;
    IF late THEN
        unused := pg_catalog.set_config('synchronous_commit', 'off', true);
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- under the turn, so that criado_em never runs against the order

    -- Elements by their number, from arrays that PL/pgSQL has taken apart once: unnest() keeps a list for each array,
    -- a quarter of the whole call. The look-up is a value and not a join, so the rows keep the batch's order.
    WITH fresh AS (
        INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
            tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent,
            tracestate, digest, sealed)
        SELECT event_ids[n], tipos[n], versoes_schema[n], timestamps[n], origens[n], correlacao_ids[n], payloads[n],
            stored_criado_em, tenant_ids[n], company_ids[n], aggregate_types[n], aggregate_keys[n],
            aggregate_sequences[n], causation_ids[n], traceparents[n], tracestates[n], digests[n], sealed_values[n]
        FROM pg_catalog.generate_series(1, pg_catalog.cardinality(event_ids)) AS n
        WHERE (SELECT true FROM core.event_key e WHERE e.event_id = event_ids[n]) IS NULL
        RETURNING event_log.event_id, event_log.sequence_number
    )
    SELECT pg_catalog.array_agg(f.event_id), pg_catalog.array_agg(f.sequence_number)
    INTO stored_ids, stored_sequences
    FROM fresh f;
    COMMIT;

    SELECT r.revision INTO registry_revision FROM core.registry_revision r;
    stored_criado_em := stored_criado_em::timestamptz(2); -- as the column rounds it
    IF late THEN
        PERFORM core.event_log_flush();
    END IF;
END
$$;

-- As core.event_append for one event, without the arrays: they cost a lone publisher more than the row itself (ADR
-- 0018). No number: the id was in the log before.
CREATE OR REPLACE PROCEDURE core.event_append_one(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan

    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;

    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            PERFORM core.event_log_flush();
        END IF;
    END IF;
END
$$;

-- layout: converting
-- Locks the log before the append lock; core.partition_order_locks says why.
CREATE OR REPLACE PROCEDURE core.event_append_one(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    PERFORM FROM ONLY core.event_log WHERE false; LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan

    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_log e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;

    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            PERFORM core.event_log_flush();
        END IF;
    END IF;
END
$$;

-- layout: partitioned
-- Looks for known ids in core.event_key.
CREATE OR REPLACE PROCEDURE core.event_append_one(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
DECLARE
    late   boolean := false;
    unused text;
BEGIN
    IF flush_late OR lock_timeout_ms IS NOT NULL THEN
        IF lock_timeout_ms IS NOT NULL THEN
            IF pg_catalog.current_setting('transaction_isolation') <> 'read committed' THEN
                COMMIT;
                SET TRANSACTION ISOLATION LEVEL READ COMMITTED;
            END IF;
            PERFORM core.event_log_settle(lock_timeout_ms, durable, stay);
        END IF;
        late := flush_late AND pg_catalog.current_setting('synchronous_standby_names') = '';
        IF late THEN
            unused := pg_catalog.set_config('synchronous_commit', 'off', true);
        END IF;
    END IF;
    LOCK TABLE core.event_log_turn IN SHARE UPDATE EXCLUSIVE MODE;
    stored_criado_em := pg_catalog.clock_timestamp(); -- as above; inside the INSERT it would cost a layer of its plan

    INSERT INTO core.event_log (event_id, tipo, versao_schema, timestamp, origem, correlacao_id, payload, criado_em,
        tenant_id, company_id, aggregate_type, aggregate_key, aggregate_sequence, causation_id, traceparent, tracestate,
        digest, sealed)
    SELECT new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload,
        stored_criado_em, new_tenant_id, new_company_id, new_aggregate_type, new_aggregate_key,
        new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed
    WHERE NOT EXISTS (SELECT FROM core.event_key e WHERE e.event_id = new_event_id)
    RETURNING event_log.sequence_number, event_log.criado_em, (SELECT r.revision FROM core.registry_revision r)
        INTO stored_sequence, stored_criado_em, registry_revision;
    COMMIT;

    IF late OR stored_sequence IS NULL THEN
        IF stored_sequence IS NULL THEN
            SELECT r.revision INTO registry_revision FROM core.registry_revision r;
        END IF;
        IF late THEN
            PERFORM core.event_log_flush();
        END IF;
    END IF;
END
$$;
