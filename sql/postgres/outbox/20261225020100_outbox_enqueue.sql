-- Enqueue honours minimum_sequence, is never aborted by a worker, and takes linear time for many messages of one aggregate.

ALTER TABLE {{p}}outbox_aggregate
    ADD COLUMN lane_keys boolean NOT NULL DEFAULT false, -- outbox_lane_key, not `awake`, records which of its lanes exist
    ADD COLUMN deferred boolean NOT NULL DEFAULT false, -- true only inside a transaction that updates last_sequence at its commit
    SET (fillfactor = 50); -- one settle may update every row of a page, and an update that leaves its page writes both indexes

-- Under REPEATABLE READ or SERIALIZABLE, an enqueue fails with 40001 if anybody updated the aggregate's row after its snapshot. So for an aggregate with
-- lane_keys a worker only locks that row. A lane's existence is then recorded here: the producer inserts the key with the lane and the worker deletes it with
-- the lane, both under the aggregate's lock. Rows are never updated, and the unique index answers from current data whatever the producer's snapshot is.
CREATE TABLE {{p}}outbox_lane_key (
    aggregate_id bigint   NOT NULL,
    destination  smallint NOT NULL,
    CONSTRAINT outbox_lane_key_pkey PRIMARY KEY (aggregate_id, destination)
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0);

-- Each update of a row leaves a version that the same transaction must pass again, so n updates of one counter cost n squared. A transaction that enqueues many
-- messages of one aggregate therefore stops updating the counter and inserts a row here, whose trigger updates it once, at commit. No row is ever committed.
CREATE UNLOGGED TABLE {{p}}outbox_deferred_counter (
    aggregate_id   bigint NOT NULL,
    tenant_id      text   NOT NULL COLLATE "C",
    aggregate_type text   NOT NULL COLLATE "C",
    aggregate_key  text   NOT NULL COLLATE "C",
    CONSTRAINT outbox_deferred_counter_pkey PRIMARY KEY (aggregate_id)
);

CREATE FUNCTION {{p}}outbox_counter_catch_up() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_sort = off AS $$
BEGIN
    UPDATE {{p}}outbox_aggregate a SET deferred = false, last_sequence = greatest(a.last_sequence, m.aggregate_sequence),
        last_created_at = greatest(a.last_created_at, m.created_at)
    FROM (SELECT o.aggregate_sequence, o.created_at FROM {{p}}outbox_message o WHERE o.aggregate_id = NEW.aggregate_id
        ORDER BY o.aggregate_sequence DESC LIMIT 1) m
    WHERE a.tenant_id = NEW.tenant_id AND a.aggregate_type = NEW.aggregate_type AND a.aggregate_key = NEW.aggregate_key;
    DELETE FROM {{p}}outbox_deferred_counter c WHERE c.aggregate_id = NEW.aggregate_id;
    RETURN NULL;
END
$$;
CREATE CONSTRAINT TRIGGER outbox_counter_catches_up AFTER INSERT ON {{p}}outbox_deferred_counter DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION {{p}}outbox_counter_catch_up();
-- A producer may run with session_replication_role = replica. An unlogged table is not replicated, so no subscriber fires this.
ALTER TABLE {{p}}outbox_deferred_counter ENABLE ALWAYS TRIGGER outbox_counter_catches_up;

-- The less common cases of outbox_enqueue, which holds the aggregate's lock and has set the search path. The INOUT values are what its upsert returned: all NULL
-- while the counter is deferred. On return, `woken` has a bit for each lane that the caller must insert.
CREATE FUNCTION {{p}}outbox_enqueue_special(p_tenant text, p_type text, p_key text, p_targets bigint, p_wants_keys boolean,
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

-- Runs in the caller's transaction and locks the aggregate's row until its commit, so sequences follow the order of commits. No text here may hold a backslash,
-- and the caller's collation must not decide a comparison. PL/pgSQL prepares each expression once per transaction, so keep the common path short.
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
        ELSIF outbox_enqueue.company_id IS NOT NULL OR outbox_enqueue.traceparent IS NOT NULL OR outbox_enqueue.occurred_at IS NOT NULL THEN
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
    END;
    -- All columns in the table's order: the scan then needs no projection.
    SELECT r.lowest, r.destinations, r.minimum_sequence, r.lane_keys INTO range_start, targets, minimum, wants_keys
    FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;

    INSERT INTO {{p}}outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, minimum, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = greatest(k.last_sequence + 1, minimum),
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    WHERE NOT k.deferred
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken, k.lane_keys INTO aggregate, sequence, at, woken, has_keys;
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
