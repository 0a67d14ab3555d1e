-- Another name of core.event_append_one.
-- replaced in: 0.8.0
CREATE OR REPLACE PROCEDURE core.event_append_one_sealed(
    IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamptz, IN new_origem text,
    IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text,
    IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid,
    IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text,
    IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean,
    OUT stored_sequence bigint, OUT stored_criado_em timestamptz, OUT registry_revision bigint)
    LANGUAGE plpgsql AS $$
BEGIN
    CALL core.event_append_one(new_event_id, new_tipo, new_versao_schema, new_timestamp, new_origem, new_correlacao_id, new_payload, new_tenant_id,
        new_company_id, new_aggregate_type, new_aggregate_key, new_aggregate_sequence, new_causation_id, new_traceparent, new_tracestate, new_digest, new_sealed,
        lock_timeout_ms, durable, stay, flush_late, stored_sequence, stored_criado_em, registry_revision);
END
$$;
