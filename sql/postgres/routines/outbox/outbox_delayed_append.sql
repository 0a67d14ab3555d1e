-- Appends a delayed message to its aggregate as outbox_enqueue would. The caller has locked both.
CREATE OR REPLACE FUNCTION {{p}}outbox_delayed_append(p_message uuid) RETURNS void
    LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d {{p}}outbox_delayed%ROWTYPE;
    route record;
    a record;
BEGIN
    DELETE FROM {{p}}outbox_delayed o WHERE o.message_id = p_message RETURNING * INTO STRICT d;
    SELECT coalesce(r.destinations, d.destinations) AS targets, r.lane_keys, greatest(r.minimum_sequence, coalesce(nullif(
        current_setting('trilha.outbox_' || '{{p}}outbox_restore_step'::regclass::oid::text, true), '')::bigint, {{p}}outbox_identity_notice())) AS minimum
    INTO STRICT route FROM (SELECT * FROM {{p}}outbox_routing g WHERE g.lowest <= d.message_type COLLATE "C" ORDER BY g.lowest DESC LIMIT 1) r;
    UPDATE {{p}}outbox_aggregate k SET last_sequence = greatest(k.last_sequence + 1, route.minimum), last_created_at = greatest(k.last_created_at, clock_timestamp()),
        woken = route.targets & ~k.awake, awake = k.awake | route.targets
    WHERE k.tenant_id = d.tenant_id AND k.aggregate_type = d.aggregate_type AND k.aggregate_key = d.aggregate_key AND NOT k.deferred
    RETURNING k.aggregate_id AS aggregate, k.last_sequence AS sequence, k.last_created_at AS at, k.woken, k.lane_keys INTO a;
    SELECT x.* INTO a FROM {{p}}outbox_enqueue_special(d.tenant_id, d.aggregate_type, d.aggregate_key, route.targets, route.lane_keys, a.aggregate, a.sequence,
        a.at, a.woken, a.lane_keys) x;
    INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
    SELECT n, d.tenant_id, a.at, a.aggregate, d.aggregate_type, d.aggregate_key, a.sequence FROM generate_series(0, 62) n WHERE (a.woken >> n) & 1 = 1;
    INSERT INTO {{p}}outbox_message (aggregate_id, aggregate_sequence, destinations, created_at, message_id, tenant_id, company_id, aggregate_type, aggregate_key,
        message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at, payload, written_at)
    VALUES (a.aggregate, a.sequence, route.targets, a.at, d.message_id, d.tenant_id, d.company_id, d.aggregate_type, d.aggregate_key, d.message_type, d.version,
        d.origin, d.correlation_id, d.causation_id, d.traceparent, d.occurred_at, CASE WHEN d.revision = 1 THEN d.payload ELSE '{"trilha_apagado":{}}' END, d.written_at);
    IF d.revision > 1 THEN -- as outbox_subject_erase leaves a message
        INSERT INTO {{p}}outbox_revision (message_id, aggregate_id, aggregate_sequence, revision, user_name, reason, diff, payload)
        VALUES (d.message_id, a.aggregate, a.sequence, 2, 'trilha', 'erased while it was delayed', '[{"op":"replace","path":""}]', d.payload);
    END IF;
END
$$;
