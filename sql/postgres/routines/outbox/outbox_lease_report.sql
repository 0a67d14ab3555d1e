-- A lease that a save took, with its lane's head, as a JSON object that only the relay reads (src/store/postgres/outbox/saved_lane.c).
-- Relays of the previous release read it too, so members may only be added. Times are microseconds since 1970. A payload of more than p_bytes is null.
-- No locks. Indexes: those of outbox_fetch. The caller has set the search path and the planner's settings.
CREATE OR REPLACE FUNCTION {{p}}outbox_lease_report(p_destination smallint, p_tenant text, p_aggregate bigint, p_type text, p_key text, p_head bigint,
    p_token bigint, p_until timestamptz, p_place tid, p_is_free boolean, p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE AS $$
DECLARE
    state constant record := {{p}}outbox_fetch_state(p_destination, ARRAY[p_aggregate]);
    numbering constant bigint := state.numbering;
BEGIN
    RETURN (SELECT json_build_object(
            'tenant_id', p_tenant, 'aggregate_id', p_aggregate, 'aggregate_type', p_type, 'aggregate_key', p_key,
            'token', p_token, 'place', p_place, 'is_free', p_is_free,
            'until', extract(epoch FROM p_until) * 1000000,
            'server', extract(epoch FROM pg_postmaster_start_time()) * 1000000,
            'outbox_id', abs(numbering), 'sequence', f.aggregate_sequence, 'previous', f.previous_sequence,
            'sent_sequence', CASE WHEN numbering < 0 THEN {{p}}outbox_sent_sequence(p_destination, p_aggregate, f.aggregate_sequence) END,
            'sent_previous', CASE WHEN numbering < 0 THEN {{p}}outbox_sent_sequence(p_destination, p_aggregate, f.previous_sequence) END,
            'message_id', f.message_id, 'company_id', f.company_id, 'message_type', f.message_type, 'version', f.version, 'origin', f.origin,
            'correlation_id', f.correlation_id, 'causation_id', f.causation_id, 'traceparent', f.traceparent,
            'occurred_at', extract(epoch FROM f.occurred_at) * 1000000,
            'created_at', extract(epoch FROM f.created_at) * 1000000,
            'revision', f.revision, 'guarded', f.guarded, 'held_by', f.held_by, 'in_transition', state.in_transition,
            'payload', CASE WHEN octet_length(f.payload) <= p_bytes THEN f.payload END)::text
        FROM {{p}}outbox_fetch(p_destination, ARRAY[p_aggregate], ARRAY[p_head], 1, p_bytes, ARRAY[p_tenant], ARRAY[p_type], ARRAY[p_key],
            ARRAY[p_until], pg_postmaster_start_time()) f);
END
$$;
