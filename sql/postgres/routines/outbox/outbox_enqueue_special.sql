-- The less common cases of outbox_enqueue, which holds the aggregate's lock and has set the search path. The INOUT values are what its upsert returned: all NULL
-- while the counter is deferred. On return, `woken` has a bit for each lane that the caller must insert.
CREATE OR REPLACE FUNCTION {{p}}outbox_enqueue_special(p_tenant text, p_type text, p_key text, p_targets bigint, p_wants_keys boolean,
    INOUT aggregate bigint, INOUT sequence bigint, INOUT at timestamptz, INOUT woken bigint, p_has_keys boolean)
    LANGUAGE plpgsql SET enable_seqscan = off SET enable_bitmapscan = off SET jit = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    has_keys boolean := p_has_keys;
    lanes bigint;
BEGIN
    IF aggregate IS NULL THEN
        SELECT a.aggregate_id, a.lane_keys, p_targets & ~a.awake, m.aggregate_sequence + 1, greatest(m.created_at, clock_timestamp())
        INTO STRICT aggregate, has_keys, woken, sequence, at FROM {{p}}outbox_aggregate a
        CROSS JOIN LATERAL (SELECT o.aggregate_sequence, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = a.aggregate_id
            ORDER BY o.aggregate_sequence DESC LIMIT 1) m
        WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
        IF woken <> 0 THEN
            UPDATE {{p}}outbox_aggregate a SET awake = a.awake | p_targets
            WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
        END IF;
    ELSIF sequence & 31 = 0 THEN
        -- Deferring is always correct. It pays when the last 16 messages were enqueued since this transaction began.
        IF EXISTS (SELECT FROM {{p}}outbox_message o WHERE o.aggregate_id = aggregate AND o.aggregate_sequence = sequence - 16
                AND o.created_at >= transaction_timestamp()) THEN
            UPDATE {{p}}outbox_aggregate a SET deferred = true
            WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C";
            INSERT INTO {{p}}outbox_deferred_counter VALUES (aggregate, p_tenant, p_type, p_key);
        END IF;
    END IF;
    IF has_keys THEN
        WITH added AS (INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination)
            SELECT aggregate, d.destination FROM {{p}}outbox_destination d WHERE (p_targets >> d.destination) & 1 = 1
            ON CONFLICT DO NOTHING RETURNING destination)
        SELECT coalesce(bit_or(1::bigint << k.destination), 0) INTO woken FROM added k;
    ELSIF p_wants_keys OR current_setting('transaction_isolation') <> 'read committed' THEN
        -- `awake` is still exact: it names the lanes that exist and those that the caller is about to insert
        UPDATE {{p}}outbox_aggregate a SET lane_keys = true
        WHERE a.tenant_id = p_tenant COLLATE "C" AND a.aggregate_type = p_type COLLATE "C" AND a.aggregate_key = p_key COLLATE "C" RETURNING a.awake INTO lanes;
        INSERT INTO {{p}}outbox_lane_key (aggregate_id, destination) SELECT aggregate, n FROM generate_series(0, 62) n WHERE (lanes >> n) & 1 = 1;
    END IF;
END
$$;
