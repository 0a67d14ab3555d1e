-- Another name of core.event_append.
-- replaced in: 0.8.0
CREATE OR REPLACE PROCEDURE core.event_append_sealed(
    IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamptz[], IN origens text[],
    IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[],
    IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[],
    IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[],
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
BEGIN
    CALL core.event_append(event_ids, tipos, versoes_schema, timestamps, origens, correlacao_ids, payloads, tenant_ids, company_ids,
        aggregate_types, aggregate_keys, aggregate_sequences, causation_ids, traceparents, tracestates, digests, sealed_values,
        lock_timeout_ms, durable, stay, flush_late, stored_ids, stored_sequences, stored_criado_em, registry_revision);
END
$$;
