-- What the migrations make of an outbox `billing`, for review; a test compares it with a fresh one.
-- The omitted bodies of routines are in routines/outbox.
CREATE SCHEMA billing;
CREATE TYPE billing.outbox_delayed_enqueued AS (
	message_id uuid,
	due_at timestamp with time zone,
	replaced boolean
);
CREATE TYPE billing.outbox_enqueued AS (
	message_id uuid,
	aggregate_sequence bigint
);
CREATE TYPE billing.outbox_purge_batch AS (
	purged bigint,
	oldest_us bigint,
	newest_us bigint,
	next_major bigint,
	next_minor bigint,
	ended boolean
);
CREATE FUNCTION billing.inbox_accept(tenant_id text, consumer text, message_id uuid, payload_sha256 text, OUT outcome text, OUT result text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_accept_all(tenant_id text, consumer text, message_ids uuid[], payload_sha256s text[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION billing.inbox_accept_ordered(tenant_id text, consumer text, message_id uuid, payload_sha256 text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, previous_sequence bigint, OUT outcome text, OUT result text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_accept_runs(p_tenant text, p_consumer text, p_messages uuid[], p_digests text[], p_types text[], p_keys text[], p_previous bigint[], p_firsts bigint[], p_lasts bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_check_source(p_tenant text, p_consumer text, p_message uuid, p_source text) RETURNS uuid
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_conflicts(p_tenant text, p_consumer text, p_message uuid, p_limit bigint, p_below bigint DEFAULT '9223372036854775807'::bigint) RETURNS TABLE(tenant_id text, consumer text, message_id uuid, accepted_sha256 text, accepted_at timestamp with time zone, received_sha256 text, received_at timestamp with time zone, place bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_fault(tenant_id text, consumer text, message_id uuid, payload_sha256 text) RETURNS text
    LANGUAGE sql IMMUTABLE;
CREATE FUNCTION billing.inbox_finish(tenant_id text, consumer text, message_id uuid, result text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_history() RETURNS TABLE(went_back_at timestamp with time zone, receives boolean, purged_before timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_keep_lanes(p_message_id uuid) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_lacks(p_tenants text[], p_consumer text, p_messages uuid[]) RETURNS uuid[]
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_list(p_tenant text, p_consumer text, p_message uuid, p_limit bigint, p_after_at timestamp with time zone DEFAULT 'infinity'::timestamp with time zone, p_after_tenant text DEFAULT NULL::text, p_after_consumer text DEFAULT NULL::text, p_after_message uuid DEFAULT NULL::uuid) RETURNS TABLE(tenant_id text, consumer text, message_id uuid, payload_sha256 text, accepted_at timestamp with time zone, result_bytes bigint, duplicates bigint, conflicts bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_lock_pattern() RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_mark_purged() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_plan_marks(p_older_ms bigint) RETURNS billing.outbox_purge_batch
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_position(p_tenant text, p_consumer text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_purge(p_older_ms bigint, p_batch bigint, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(purged bigint, oldest timestamp with time zone, newest timestamp with time zone, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_purge_marks(p_older_ms bigint, p_major bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.inbox_subject_rows(p_search uuid, p_tenant text, p_messages jsonb) RETURNS TABLE(message_id uuid, consumer text, result text)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.inbox_take(p_tenant text, p_consumer text, p_message uuid, p_digest text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.inbox_was_purged(p_tenant text, p_consumer text, p_message uuid, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_address_confirm(p_addresses jsonb, p_by_operator boolean) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_address_is_new(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_address_is_unrecorded(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_aggregate_id(p_tenant text, p_type text, p_key text) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_aggregate_try_lock(p_tenant text, p_type text, p_key text, p_wait text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '0';
CREATE FUNCTION billing.outbox_aggregates_of_key(p_key text, p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, aggregate_type text, aggregate_key text, last_sequence bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_answers_erase() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_answers_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_answers_store(p_destination text, p_answers jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamp with time zone, p_worker text, p_code text, p_text text) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_attempt_add(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamp with time zone, p_worker text, p_code text, p_text text, p_cause text[]) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_attempts(p_message uuid, p_destination text DEFAULT NULL::text) RETURNS TABLE(destination text, attempt bigint, at timestamp with time zone, worker text, error_code text, error_text text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_attempts_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_attempts_reveal(p_message uuid, p_user text, p_reason text) RETURNS TABLE(destination text, attempt bigint, at timestamp with time zone, worker text, error_code text, content text, status bigint, duration_ms bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_audit_write(entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_await(p_among text[]) RETURNS text[]
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE TABLE billing.outbox_backfill (
    destination_name text NOT NULL,
    state text DEFAULT 'requested'::text NOT NULL,
    requested_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    awaited text[],
    after_aggregate bigint DEFAULT 0 NOT NULL,
    after_sequence bigint DEFAULT 0 NOT NULL,
    last_aggregate bigint,
    added bigint DEFAULT 0 NOT NULL,
    erased bigint DEFAULT 0 NOT NULL,
    overtaken bigint DEFAULT 0 NOT NULL,
    purged_before timestamp with time zone,
    worker text,
    stepped_at timestamp with time zone,
    CONSTRAINT outbox_backfill_state_known CHECK ((state = ANY (ARRAY['requested'::text, 'waiting'::text, 'reading'::text, 'ended'::text])))
);
CREATE FUNCTION billing.outbox_backfill_batch(p_destination text, p_limit bigint) RETURNS billing.outbox_backfill
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_backfill_forget() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_hold(p_destination text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_is_due() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_lane(p_destination smallint, p_tenant text, p_aggregate bigint, p_head bigint, p_due timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_plan(p_destination text, p_pattern text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_backfill_request(p_types jsonb) RETURNS TABLE(target text, pattern text)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_route(p_types jsonb, p_adds_routes boolean) RETURNS TABLE(target text, pattern text)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backfill_step(p_worker text, p_limit bigint, p_takeover_ms bigint) RETURNS TABLE(target text, advanced boolean, began boolean, ended boolean, is_others boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_backfills() RETURNS TABLE(destination text, state text, percent bigint, added bigint, erased bigint, overtaken bigint, purged_before timestamp with time zone, requested_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_backlog_types(p_all_delayed boolean) RETURNS TABLE(destination text, message_type text, version text, routed boolean, waiting bigint, delayed bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_backlogs(p_counts_messages boolean) RETURNS TABLE(destination text, number smallint, ready bigint, waiting bigint, held bigint, leased bigint, expired bigint, expired_held bigint, dead bigint, held_because text, failing_since timestamp with time zone, head_at timestamp with time zone, backlog bigint, behind_dead bigint, tenants jsonb)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_blocked(p_tenant text, p_limit bigint, p_by_cause boolean DEFAULT false, p_heads_max bigint DEFAULT NULL::bigint) RETURNS TABLE(destination text, state text, code text, lanes bigint, since timestamp with time zone, error_text text, tenants bigint, tenant_id text, message_type text, failing_since timestamp with time zone, next_at timestamp with time zone, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_breaker_forget_lane() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_breakers() RETURNS TABLE(destination text, version bigint, failing_since timestamp with time zone, failures bigint, lanes bigint, opened_at timestamp with time zone, probes bigint, probe_at timestamp with time zone, retry_at timestamp with time zone, requested boolean, error_code text, error_text text, read_at timestamp with time zone)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_sort TO 'on';
CREATE FUNCTION billing.outbox_breakers_read(p_destination smallint, p_tenants text[]) RETURNS TABLE(item bigint, version bigint, state text, failing_since timestamp with time zone, failures bigint, lanes bigint, opened_at timestamp with time zone, probes bigint, probe_at timestamp with time zone, retry_at timestamp with time zone, throttled_until timestamp with time zone, slow_until timestamp with time zone, read_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_breakers_write(p_destination smallint, p_rows jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_builds_gone(p_steady boolean) RETURNS SETOF text
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_cancel_delayed(tenant_id text, delay_key text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_cancel_delayed_outcome(tenant_id text, delay_key text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_claim(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_after text, p_limit bigint, p_tenants text[], p_since timestamp with time zone[], p_leased_since timestamp with time zone[], p_share bigint, p_share_tenants text[], p_shares bigint[], p_known_only boolean DEFAULT false) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_claim(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_after text, p_limit bigint, p_tenants text[], p_since timestamp with time zone[], p_leased_since timestamp with time zone[], p_share bigint, p_share_tenants text[], p_shares bigint[], p_known_only boolean, p_limits jsonb) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_claim_gate(p_destination smallint, p_started timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_claim_granted(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_grants jsonb, p_probe_ms bigint) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_claim_granted(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_grants jsonb, p_probe_ms bigint, p_limits jsonb) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_claim_probed(p_destination smallint, p_lease_end timestamp with time zone) RETURNS void
    LANGUAGE sql;
CREATE FUNCTION billing.outbox_claim_room(p_destination smallint, p_max_in_flight bigint, p_throttled boolean) RETURNS bigint
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_claim_skip(p_destination smallint, p_from text, p_before text, p_limit bigint, p_at timestamp with time zone, OUT last_tenant text, OUT skipped bigint) RETURNS record
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_claim_suspect(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_aggregate bigint) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_claim_suspect(p_destination smallint, p_owner text, p_quota bigint, p_lease_ms bigint, p_failed_before timestamp with time zone, p_started timestamp with time zone, p_max_in_flight bigint, p_aggregate bigint, p_limits jsonb) RETURNS TABLE(kind text, tenant_id text, aggregate_id bigint, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint, lease_token bigint, lease_until timestamp with time zone, place tid, failed_at timestamp with time zone, failing_since timestamp with time zone, expired_leases bigint, error_code text, has_breaker boolean, due_from timestamp with time zone, leased_from timestamp with time zone, taken bigint, more_due boolean, next_after text, gate text, destination_failing boolean, outage_since timestamp with time zone, any_throttled boolean, server_started_at timestamp with time zone)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_content(p_destination smallint, p_aggregate bigint, p_head bigint, p_sequence bigint, p_revision bigint, p_payload text, p_small bigint, p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_copy_detach(p_dry_run boolean, p_user text, p_reason text, OUT messages bigint, OUT unsettled bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_correct(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text, OUT revision bigint, OUT revived bigint, OUT accepted text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_count_crashes(p_rows tid[], p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS tid[]
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_counter_catch_up() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_debts_follow() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_declarations(p_settled_ms bigint) RETURNS TABLE(kind text, type_pattern text, name text, place text, move text, step bigint, is_active boolean, is_shared boolean, has_work boolean, lineage text, inbox text, digests text, is_newest boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_declare(p_build text, p_declaration jsonb, p_steps bigint, p_start_ms bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_declare_build(p_build text, p_declaration jsonb, p_steps bigint, p_start_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_declare_routes(p_build text, p_changes boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_declared_handlers() RETURNS TABLE(name text, type_pattern text, place text, is_retired boolean, destination_name text, workers text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_advance(p_ms bigint) RETURNS void
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_delayed_append(p_message uuid) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_delayed_check_id(p_message uuid) RETURNS void
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_count(p_late_ms bigint) RETURNS TABLE(waiting bigint, overdue bigint, id_taken bigint, next_due_at timestamp with time zone, late_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_list(p_taken boolean, p_due timestamp with time zone, p_written timestamp with time zone, p_id uuid, p_limit bigint, p_late_ms bigint, p_overdue boolean, p_tenant text, p_key text, p_type text, p_aggregate_key text, p_message uuid) RETURNS TABLE(message_id uuid, tenant_id text, delay_key text, aggregate_type text, aggregate_key text, message_type text, version text, correlation_id uuid, due_at timestamp with time zone, written_at timestamp with time zone, overdue boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_next() RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_promote(p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_delayed_reveal(p_message uuid, p_user text, p_reason text) RETURNS text
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_delayed_withdraw(p_message uuid, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_delivered_page(p_destination text, p_since timestamp with time zone, p_aggregate bigint, p_from bigint, p_sequence bigint, p_high bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, sequence_from bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_destination_name(p_destination smallint, p_at timestamp with time zone) RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_destination_number(p_name text) RETURNS smallint
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_destination_take_over(p_name text) RETURNS smallint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_destinations() RETURNS TABLE(destination text, paused_at timestamp with time zone, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_end_expired_leases(p_destination text, p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, message_id uuid DEFAULT NULL::uuid, company_id text DEFAULT NULL::text, causation_id uuid DEFAULT NULL::uuid, traceparent text DEFAULT NULL::text, occurred_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS billing.outbox_enqueued
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_enqueue_delayed(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, due_at timestamp with time zone, delay_key text DEFAULT NULL::text, message_id uuid DEFAULT NULL::uuid, company_id text DEFAULT NULL::text, causation_id uuid DEFAULT NULL::uuid, traceparent text DEFAULT NULL::text, occurred_at timestamp with time zone DEFAULT NULL::timestamp with time zone) RETURNS billing.outbox_delayed_enqueued
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_enqueue_special(p_tenant text, p_type text, p_key text, p_targets bigint, p_wants_keys boolean, INOUT aggregate bigint, INOUT sequence bigint, INOUT at timestamp with time zone, INOUT woken bigint, p_has_keys boolean) RETURNS record
    LANGUAGE plpgsql
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan';
CREATE TABLE billing.outbox_tenant_breaker (
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    changed_at timestamp with time zone NOT NULL,
    state text NOT NULL,
    failing_since timestamp with time zone,
    failures bigint NOT NULL,
    lanes bigint NOT NULL,
    opened_at timestamp with time zone,
    probe_at timestamp with time zone,
    retry_at timestamp with time zone,
    throttled_until timestamp with time zone,
    slow_until timestamp with time zone,
    served_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    error_code text,
    CONSTRAINT outbox_tenant_breaker_state_known CHECK ((state = ANY (ARRAY['passing'::text, 'failing'::text, 'open'::text, 'held'::text])))
)
WITH (fillfactor='50');
CREATE FUNCTION billing.outbox_failing_tenants() RETURNS SETOF billing.outbox_tenant_breaker
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint, p_tenants text[], p_types text[], p_keys text[], p_dues timestamp with time zone[], p_server timestamp with time zone) RETURNS TABLE(lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamp with time zone, payload text, revision bigint, guarded boolean, held_by text, created_at timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_fetch_state(p_destination smallint, p_aggregates bigint[], OUT numbering bigint, OUT in_transition boolean) RETURNS record
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_find_delivery(p_outbox bigint, p_destination text, p_message uuid, OUT is_lost boolean, OUT previous uuid) RETURNS record
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_find_ids(p_kind text, p_low uuid, p_high uuid, p_tail text, p_limit bigint, p_tenants jsonb) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_follow_builds(p_steady boolean, p_waits boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_forgotten_before() RETURNS timestamp with time zone
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_gauges() RETURNS TABLE(name text, label text, value bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_grant(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty IS NULL OR duty NOT IN ('producer', 'relay', 'consumer', 'operator', 'reader') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'producer', 'relay', 'consumer', 'operator', 'reader') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    IF role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    INSERT INTO "billing".outbox_duty VALUES ($1, $2, true) ON CONFLICT ON CONSTRAINT outbox_duty_pkey DO UPDATE SET granted = true;
    PERFORM "billing".outbox_rights_repair(role_name, NULL);
END
$_$;
CREATE FUNCTION billing.outbox_handler_declare(p_destination text, p_guarantee text, p_because text, p_worker text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_handler_places() RETURNS TABLE(module text, message_type text, handler text, destination text, moving_from text, fault text, fault_age_s bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_handlers() RETURNS TABLE(destination text, guarantee text, because text, worker text, declared_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_head_cause(p_destination smallint, p_aggregate bigint, p_head bigint, p_failed_at timestamp with time zone) RETURNS TABLE(cause text, error_class text, error_location text)
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_head_was_refused(p_destination smallint, p_aggregate bigint, p_head bigint, p_attempts bigint) RETURNS boolean
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_hide_error_text() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_hint() RETURNS void
    LANGUAGE sql;
CREATE FUNCTION billing.outbox_history(OUT epoch text, OUT restoring boolean, OUT unchecked boolean, OUT has_messages boolean, OUT erases boolean, OUT has_log boolean, OUT inherited_until_us bigint, OUT unrecorded_move boolean, OUT server_us bigint, OUT workers_without_ledger bigint) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_history(p_addresses jsonb, OUT epoch text, OUT restoring boolean, OUT unchecked boolean, OUT has_messages boolean, OUT erases boolean, OUT has_log boolean, OUT inherited_until_us bigint, OUT unrecorded_move boolean, OUT server_us bigint, OUT workers_without_ledger bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_hold(p_destination text) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_hold_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_hung_workers() RETURNS TABLE(worker text, destination text, blocked boolean, calls bigint, seconds bigint, message_id text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_id_revision(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_identity_known() RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_identity_notice() RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_identity_planned() RETURNS bigint
    LANGUAGE plpgsql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_identity_unanswered(p_current text) RETURNS TABLE(previous text, newest_at timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_batch(p_name text, p_batch bigint, p_user text, p_reason text) RETURNS TABLE(copied bigint, ended boolean)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_begin(p_mapping jsonb, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(total bigint, imported bigint)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_check(p_mapping jsonb) RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_count(p_mapping jsonb, p_cut text, OUT upto bigint, OUT behind bigint, OUT last_position text, OUT is_ordered boolean) RETURNS record
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_field(p_mapping jsonb, p_field text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_follow_minimum() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_hash(p_row record) RETURNS bigint
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET "TimeZone" TO 'UTC'
    SET "DateStyle" TO 'ISO'
    SET "IntervalStyle" TO 'postgres'
    SET extra_float_digits TO '1'
    SET bytea_output TO 'hex'
    SET lc_monetary TO 'C';
CREATE FUNCTION billing.outbox_import_hashing(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_id(p_name text, p_key text) RETURNS uuid
    LANGUAGE sql IMMUTABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_refuse_order(p_position text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_rows(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_still(p_name text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_import_table(p_mapping jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_inherited_until(p_addresses jsonb) RETURNS timestamp with time zone
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_is_conflict(p_code text, p_text text) RETURNS boolean
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_is_reload(p_difference text) RETURNS boolean
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_is_usual(p_company text, p_trace text, p_occurred timestamp with time zone) RETURNS boolean
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_is_usual(p_tenant text, p_type text, p_key text, p_name text, p_version text, p_payload text, p_origin text, p_correlation uuid) RETURNS boolean
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_lane_groups(p_tenant text, p_with_plain boolean) RETURNS TABLE(destination smallint, tenant_id text, state "char", attempts integer, due_at timestamp with time zone, failed_at timestamp with time zone, failing_since timestamp with time zone, error_code text, error_text text, lanes bigint)
    LANGUAGE sql STABLE
    SET enable_seqscan TO 'on'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_lane_park(p_destination smallint, p_tenant text, p_type text, p_key text, p_head bigint, p_due timestamp with time zone) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_lanes(p_tenant text, p_destination text, p_state text, p_code text, p_before timestamp with time zone, p_limit bigint, p_after bigint, p_cause text DEFAULT NULL::text) RETURNS TABLE(destination text, tenant_id text, aggregate_type text, aggregate_key text, status text, head_sequence bigint, message_id uuid, message_type text, attempts bigint, due_at timestamp with time zone, owner text, error_code text, error_text text, behind bigint, head_at timestamp with time zone, failed_at timestamp with time zone, place bigint, held text, cause text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_lanes_wake(p_destination smallint) RETURNS void
    LANGUAGE sql;
CREATE FUNCTION billing.outbox_last_answered() RETURNS TABLE(destination text, message_id uuid)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_last_jump() RETURNS bigint
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_last_purged(p_destination smallint, p_aggregate bigint) RETURNS bigint
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_lease_expired(p_destination smallint, p_aggregate bigint, p_head bigint, p_at timestamp with time zone, p_worker text, p_attempts integer) RETURNS integer
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_lease_report(p_destination smallint, p_tenant text, p_aggregate bigint, p_type text, p_key text, p_head bigint, p_token bigint, p_until timestamp with time zone, p_place tid, p_is_free boolean, p_bytes bigint) RETURNS text
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_lease_state(p_destination smallint, p_tenant text, p_at timestamp with time zone) RETURNS TABLE(paused boolean, probe_at timestamp with time zone, failing boolean, outage_since timestamp with time zone, tenant_paused boolean, has_breaker boolean, throttled boolean, attended boolean, is_free boolean)
    LANGUAGE sql STABLE;
CREATE FUNCTION billing.outbox_ledger_checked(p_epoch text, p_erases boolean, p_user text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_ledger_compare(p_erasures jsonb, OUT recorded boolean, OUT pending bigint, OUT unlisted bigint) RETURNS record
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_limits() RETURNS TABLE(destination text, workers text, limits jsonb, is_waiting boolean)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_limits_room(p_limits jsonb, p_throttled boolean) RETURNS bigint
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_log_erases(p_versions bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_losses() RETURNS TABLE(destination text, messages bigint, purged_aggregates bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_lost_set(p_destination text, p_answers jsonb, p_user text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off';
CREATE FUNCTION billing.outbox_may_lease(p_destination smallint, p_name text, p_tenant text, p_owner text, p_at timestamp with time zone) RETURNS boolean
    LANGUAGE plpgsql
    SET lock_timeout TO '1'
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION billing.outbox_message_boundary(p_low uuid, p_high uuid, p_offset bigint) RETURNS uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_message_check(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text, origin text, correlation_id uuid, company_id text, traceparent text, occurred_at timestamp with time zone) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_message_get(p_message uuid) RETURNS TABLE(tenant_id text, company_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamp with time zone, created_at timestamp with time zone, payload_bytes bigint, payload_sha256 text, revision bigint, destination text, status text, attempts bigint, next_attempt_at timestamp with time zone, lease_until timestamp with time zone, dispatched_at timestamp with time zone, dispatched_revision bigint, received_at timestamp with time zone, applied_at timestamp with time zone, said text, said_at timestamp with time zone, held text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_message_id() RETURNS uuid
    LANGUAGE sql;
CREATE FUNCTION billing.outbox_messages(p_low uuid, p_high uuid, p_limit bigint, p_tenant text, p_type text, p_key text, p_message_type text, p_correlation uuid, p_destination text, p_aggregate bigint, p_after bigint, p_status text DEFAULT NULL::text, p_from bigint DEFAULT NULL::bigint, p_to bigint DEFAULT NULL::bigint, p_ids jsonb DEFAULT NULL::jsonb) RETURNS TABLE(message_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, correlation_id uuid, created_at timestamp with time zone, deliveries text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_messages_in_state(p_status text, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_minimum_sequence(p_minimum bigint, p_steps regclass) RETURNS bigint
    LANGUAGE sql;
CREATE FUNCTION billing.outbox_move_record() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_move_record(p_addresses jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_never_purged(p_older_ms bigint) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off';
CREATE FUNCTION billing.outbox_newest_write() RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_next_suspect(p_destination text, p_failed_before_us bigint, p_owner text, p_quota bigint) RETURNS TABLE(aggregate_id bigint, crashes bigint, due_us bigint, was_accompanied boolean, any_blamed boolean, any_expired boolean)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_next_suspect(p_destination text, p_failed_before_us bigint, p_owner text, p_quota bigint, p_limits jsonb) RETURNS TABLE(aggregate_id bigint, crashes bigint, due_us bigint, was_accompanied boolean, any_blamed boolean, any_expired boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_occurrence_runs(p_message uuid) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_occurrences(p_name text) RETURNS TABLE(message_id uuid, tenant_id text, aggregate_id bigint, destinations bigint, succeeded_at timestamp with time zone)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_only_refused(p_destination text, p_messages jsonb) RETURNS SETOF uuid
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_operate(p_message uuid, p_destination text, p_discard boolean, p_user text, p_reason text, p_reconciliation text, p_override boolean, p_due timestamp with time zone) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_outages() RETURNS TABLE(destination text, holds_all boolean, only_tenant text, probe_at timestamp with time zone, retry_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_pass_erased(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_path_hold(p_pattern text, p_holder text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_path_holder(p_type text) RETURNS text
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_path_take(p_pattern text, p_override boolean, p_user text, p_reason text) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_paths() RETURNS TABLE(type_pattern text, holder text, held_at timestamp with time zone, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_pattern_takes(p_pattern text, p_type text) RETURNS boolean
    LANGUAGE sql IMMUTABLE;
CREATE FUNCTION billing.outbox_payload_fault(payload text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE;
CREATE FUNCTION billing.outbox_plan_aggregates(p_older_ms bigint, p_major bigint, p_batch bigint) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_probe(p_destination text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_public_cause(p_code text, p_text text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_aggregates(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_purge_claim(p_interval_ms bigint, p_settings text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_date_marks(p_batch bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_purge_due_messages(p_older_ms bigint, p_major bigint, p_minor bigint, p_batch bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_purge_is_due(p_older_ms bigint, p_aggregates boolean) RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off';
CREATE FUNCTION billing.outbox_purge_messages(p_older_ms bigint, p_aggregate bigint, p_sequence bigint, p_batch bigint, p_dry_run boolean, p_user text, p_reason text) RETURNS TABLE(purged bigint, oldest timestamp with time zone, newest timestamp with time zone, next_aggregate bigint, next_sequence bigint, ended boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_periods(p_within_ms bigint) RETURNS text
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_prefixes(p_aggregates bigint[], p_older timestamp with time zone, p_limit bigint) RETURNS TABLE(aggregate bigint, last bigint)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off'
    SET enable_hashjoin TO 'on';
CREATE FUNCTION billing.outbox_purge_queue_add() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_queue_all() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purge_receipts(p_older_ms bigint, p_major bigint, p_batch bigint, p_messages_ms bigint, p_user text, p_reason text) RETURNS billing.outbox_purge_batch
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off';
CREATE FUNCTION billing.outbox_purged_date() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_purged_page(p_destination text, p_since timestamp with time zone, p_low bigint, p_high bigint) RETURNS TABLE(aggregate_id bigint, last_sequence bigint, sent_sequence bigint, tenant_id text, aggregate_type text, aggregate_key text, lost bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_quotas() RETURNS TABLE(destination text, quota bigint, tenants bigint, tenant_id text, leases bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_rate_charge(p_destination smallint, p_limits jsonb, p_tenant text, p_throttled boolean, p_lanes bigint) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_rate_refund(p_destination text, p_tenant text, p_claimed timestamp with time zone) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_rate_room(p_limits jsonb, p_tenant text, p_throttled boolean, p_at timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_receipt_add(p_message uuid, p_destination text, p_fact text, p_revision bigint, p_operation text, p_stated_at timestamp with time zone, p_source text, p_user text, p_note text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_receipts(p_message uuid) RETURNS TABLE(destination text, fact text, revision bigint, operation_id text, stated_at timestamp with time zone, recorded_at timestamp with time zone, source text, user_name text, note text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_refuse_change() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_refuse_message_id() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_renew(p_destination smallint, p_tenant text, p_due timestamp with time zone, p_aggregate bigint, p_token bigint, p_lease_ms bigint) RETURNS timestamp with time zone
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_renumber(p_destination smallint, p_aggregate bigint, p_head bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_renumber_attempted() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_renumber_refused() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_renumber_undo() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE PROCEDURE billing.outbox_report_transaction()
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_require_rows() RETURNS void
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_require_standby() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_resend(p_destination text, p_lanes jsonb, p_user text, p_reason text) RETURNS TABLE(aggregate bigint, head bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_resend_former(p_former text, p_low bigint, p_high bigint, p_tenant text, p_since timestamp with time zone, p_until timestamp with time zone, p_lost boolean, p_abandons boolean, p_pattern text, p_move text) RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_resend_former_state(p_destination text, p_former text, p_pattern text, p_move text) RETURNS TABLE(resent_at timestamp with time zone, is_forgotten boolean, is_declared boolean, are_paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_resend_plan(p_destination text, p_low bigint, p_high bigint, p_tenant text, p_since timestamp with time zone, p_lost boolean, p_message uuid) RETURNS TABLE(aggregate_id bigint, first_sequence bigint, selected bigint, messages bigint, corrected bigint, dead bigint, leased bigint, purged bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_resend_range(p_destination text, p_after bigint, p_limit bigint, p_lost boolean, p_message uuid, OUT low bigint, OUT high bigint) RETURNS record
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_resend_risks(p_destination text, p_lanes jsonb, p_before timestamp with time zone) RETURNS TABLE(too_old bigint, erased bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_reset(confirmation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_restore_apply(p_action text, p_user text, p_reason text, p_next bigint, p_grants text, p_destination text, p_unsettled bigint, p_missing bigint, p_highest bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_restore_destinations() RETURNS TABLE(destination text, unsettled bigint, reconciled_at timestamp with time zone, missing bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_restore_identity() RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_restore_refuse_purge() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_restore_state() RETURNS TABLE(started_at timestamp with time zone, started_by text, newest_at timestamp with time zone, recorded_identity text, current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_restore_unsettled(p_destination text, p_aggregate bigint, p_sequence bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, aggregate_sequence bigint, message_id uuid)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_retry_window() RETURNS TABLE(retry_ms bigint, forgotten_us bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_retry_window_store(p_retry_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_reveal(p_message uuid, p_revision bigint, p_user text, p_reason text) RETURNS TABLE(revision bigint, payload text)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_revisions(p_message uuid) RETURNS TABLE(revision bigint, at timestamp with time zone, user_name text, reason text, payload_bytes bigint, payload_sha256 text, diff text, accepted text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty NOT IN ('producer', 'relay', 'consumer', 'operator', 'reader', 'extra') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'producer', 'relay', 'consumer', 'operator', 'reader', 'extra') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    DELETE FROM "billing".outbox_duty d WHERE d.role_name = $1 AND d.duty = coalesce($2, d.duty);
    IF NOT FOUND AND role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        -- One script can then close the databases of a server to these roles, whether or not the server has them.
        IF role_name IN ('trilha_reader', 'trilha_writer', 'trilha_operator') THEN RETURN; END IF;
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    IF false AND duty IS NULL AND role_name <> 'public' AND EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name)
            AND role_name::name <> (SELECT pg_get_userbyid(c.relowner) FROM pg_class c WHERE c.oid = '"billing".outbox_duty'::regclass) THEN
        EXECUTE format('REVOKE ALL ON FUNCTION core.cursors_advance(text, text, bigint, text[], bigint[], uuid[]) FROM %I CASCADE', role_name);
    END IF;
    PERFORM "billing".outbox_rights_repair(NULL, role_name);
END
$_$;
CREATE FUNCTION billing.outbox_rights_differences(leaving text) RETURNS TABLE(stage integer, role_name text, object text, statement text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET quote_all_identifiers TO 'off'
    AS $_$
/* acknowledges nothing */
WITH RECURSIVE manifest(kind, name, duties, privilege, columns) AS (VALUES
    ('table', 'outbox_answer', '', 'SELECT', ''),
    ('function', 'outbox_public_cause(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_hide_error_text()', '', 'EXECUTE', ''),
    ('function', 'outbox_answers_erase()', '', 'EXECUTE', ''),
    ('function', 'outbox_answers_store(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_attempts_reveal(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_last_answered()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_unreconciled(text, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_only_refused(text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_only_refused(text, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_head_was_refused(smallint, bigint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_id_revision(smallint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_head_cause(smallint, bigint, bigint, timestamptz)', '', 'EXECUTE', ''),
    ('table', 'outbox_backfill', '', 'SELECT', ''),
    ('table', 'outbox_backfill_type', '', 'SELECT', ''),
    ('table', 'outbox_backfill_unrouted', '', 'SELECT', ''),
    ('table', 'outbox_backfill_running', '', 'SELECT', ''),
    ('function', 'outbox_backfill_plan(text, text)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_backfill_request(jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_backfill_is_due()', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_backfill_step(text, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_backfills()', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_backfill_route(jsonb, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_backfill_hold(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_backfill_forget()', '', 'EXECUTE', ''),
    ('function', 'outbox_backfill_await(text[])', '', 'EXECUTE', ''),
    ('function', 'outbox_backfill_batch(text, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_backfill_lane(smallint, text, bigint, bigint, timestamptz)', '', 'EXECUTE', ''),
    ('table', 'outbox_debt', '', 'SELECT', ''),
    ('table', 'outbox_ended_listener', '', 'SELECT', ''),
    ('table', 'outbox_runs_at', '', 'SELECT', ''),
    ('table', 'outbox_debt_due', '', 'SELECT', ''),
    ('table', 'outbox_debt_absent', '', 'SELECT', ''),
    ('table', 'outbox_build_heir', '', 'SELECT', ''),
    ('table', 'outbox_debt_paid', '', 'SELECT', ''),
    ('table', 'outbox_debt_obstacle', '', 'SELECT', ''),
    ('function', 'outbox_debts_follow()', '', 'EXECUTE', ''),
    ('function', 'outbox_transition_owe(jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_transition_withdraw(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('table', 'outbox_build', '', 'SELECT', ''),
    ('table', 'outbox_declared', '', 'SELECT', ''),
    ('table', 'outbox_move', '', 'SELECT', ''),
    ('table', 'outbox_known_handler', '', 'SELECT', ''),
    ('table', 'outbox_transition', '', 'SELECT', ''),
    ('table', 'outbox_move_current', '', 'SELECT', ''),
    ('table', 'outbox_declared_at', '', 'SELECT', ''),
    ('table', 'outbox_route_wanted', '', 'SELECT', ''),
    ('table', 'outbox_handler_count', '', 'SELECT', ''),
    ('table', 'outbox_route_named', '', 'SELECT', ''),
    ('table', 'outbox_known_as', '', 'SELECT', ''),
    ('table', 'outbox_handler_end_due', '', 'SELECT', ''),
    ('table', 'outbox_retiring', '', 'SELECT', ''),
    ('table', 'outbox_route_due', '', 'SELECT', ''),
    ('table', 'outbox_move_due', '', 'SELECT', ''),
    ('table', 'outbox_transition_due', '', 'SELECT', ''),
    ('function', 'outbox_declarations(bigint)', 'producer,relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_declare(text, jsonb, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_declare_build(text, jsonb, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_build(text, text, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_follow_builds(boolean, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_declare_routes(text, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_routes_add(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_builds_gone(boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_delete(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_fetch_state(smallint, bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_transition_rows(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_transition_wake(bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_pattern_takes(text, text)', '', 'EXECUTE', ''),
    ('table', 'outbox_delayed', '', 'SELECT', ''),
    ('function', 'outbox_refuse_message_id()', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_check_id(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_try_lock(text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_append(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_delayed_advance(bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_enqueue_delayed(text, text, text, text, text, text, text, uuid, timestamptz, text, uuid, text, uuid, text, timestamptz)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_cancel_delayed(text, text)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_cancel_delayed_outcome(text, text)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_delayed_next()', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_delayed_promote(bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_delayed_count(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_delayed_list(boolean, timestamptz, timestamptz, uuid, bigint, bigint, boolean, text, text, text, text, uuid)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_delayed_withdraw(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_delayed_reveal(uuid, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_delayed_page(uuid, text, uuid, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_delayed_erase(uuid, bigint, text, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_state', '', 'SELECT', ''),
    ('table', 'outbox_lane_key', '', 'SELECT', ''),
    ('table', 'outbox_deferred_counter', '', 'SELECT', ''),
    ('table', 'outbox_breaker', '', 'SELECT', ''),
    ('function', 'outbox_state_copy()', '', 'EXECUTE', ''),
    ('function', 'outbox_hold_copy()', '', 'EXECUTE', ''),
    ('function', 'outbox_import_follow_minimum()', '', 'EXECUTE', ''),
    ('function', 'outbox_counter_catch_up()', '', 'EXECUTE', ''),
    ('function', 'outbox_enqueue_special(text, text, text, bigint, boolean, bigint, bigint, timestamptz, bigint, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_lanes_wake(smallint)', '', 'EXECUTE', ''),
    ('function', 'outbox_lane_park(smallint, text, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_lane_park(smallint, text, text, text, bigint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_breaker_forget_lane()', '', 'EXECUTE', ''),
    ('function', 'outbox_breakers()', 'relay,operator', 'EXECUTE', ''),
    ('table', 'outbox_tenant_breaker', '', 'SELECT', ''),
    ('table', 'outbox_breaker_hold', '', 'SELECT', ''),
    ('table', 'outbox_tenant_pause', '', 'SELECT', ''),
    ('function', 'outbox_claim_gate(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_probed(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_room(smallint, bigint, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_claim_skip(smallint, text, text, bigint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_lease_state(smallint, text, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_lease_report(smallint, text, bigint, text, text, bigint, bigint, timestamptz, tid, boolean, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_saved_lease(text, uuid, text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_saved_give_back(uuid, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_granted(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_granted(smallint, text, jsonb, bigint, bigint, timestamptz, timestamptz, bigint, bigint, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_granted(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, jsonb, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_granted(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, jsonb, bigint, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_wake_failed_heads(text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_set_hung(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_throttled_tenants(smallint, bigint, boolean, timestamptz, timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_throttled_tenants(smallint, bigint, boolean, timestamptz, timestamptz, timestamptz, timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_breakers_read(smallint, text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_breakers_write(smallint, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_quota_scope(text, boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_watcher_answers(integer[], text[], text[], bigint[])', 'relay', 'EXECUTE', ''),
    ('table', 'outbox_duty', '', 'SELECT', ''),
    ('function', 'outbox_grant(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_revoke(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_rights_differences(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_rights_repair(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_find_ids(text, uuid, uuid, text, bigint, jsonb)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_accept(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_ordered(text, text, uuid, text, text, text, bigint, bigint)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_all(text, text, uuid[], text[])', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_accept_runs(text, text, uuid[], text[], text[], text[], bigint[], bigint[], bigint[])', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_check_source(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'outbox_find_delivery(bigint, text, uuid)', 'producer,relay,consumer', 'EXECUTE', ''),
    ('function', 'inbox_lacks(text[], text, uuid[])', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_lock_pattern()', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_take(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_finish(text, text, uuid, text)', 'consumer', 'EXECUTE', ''),
    ('function', 'inbox_list(text, text, uuid, bigint, timestamptz, text, text, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_conflicts(text, text, uuid, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_purge(bigint, bigint, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('table', 'inbox_message', '', 'SELECT', ''),
    ('table', 'inbox_repeat', '', 'SELECT', ''),
    ('table', 'inbox_order', '', 'SELECT', ''),
    ('function', 'inbox_fault(text, text, uuid, text)', '', 'EXECUTE', ''),
    ('function', 'inbox_keep_lanes(uuid)', '', 'EXECUTE', ''),
    ('table', 'outbox_rate', '', 'SELECT', ''),
    ('function', 'outbox_limits_room(jsonb, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_rate_room(jsonb, text, boolean, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_rate_charge(smallint, jsonb, text, boolean, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_rate_refund(text, text, timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_set_limits(text, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_limits()', 'relay,operator,reader', 'EXECUTE', ''),
    ('table', 'outbox_handler_place', '', 'SELECT', ''),
    ('function', 'outbox_handler_places()', 'relay', 'EXECUTE', ''),
    ('table', 'outbox_attempt', '', 'SELECT', ''),
    ('table', 'outbox_pause', '', 'SELECT', ''),
    ('function', 'outbox_attempt_add(smallint, bigint, bigint, timestamptz, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_attempt_add(smallint, bigint, bigint, timestamptz, text, text, text, text[])', '', 'EXECUTE', ''),
    ('function', 'outbox_lease_expired(smallint, bigint, bigint, timestamptz, text, integer)', '', 'EXECUTE', ''),
    ('function', 'outbox_attempts_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_set_paused(text, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_probe(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_destinations()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint, boolean, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_id(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_message_boundary(uuid, uuid, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint, text, bigint, bigint, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_trail(bigint, bigint, bigint, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_failing_tenants()', '', 'EXECUTE', ''),
    ('function', 'outbox_tenant_holds(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_lane_groups(text, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_backlogs(boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_outages()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_tenant_states(text, bigint)', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_set_tenant_paused(text, text, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_hung_workers()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_stalls()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_backlog_types(boolean)', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_waits(text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_enqueue(text, text, text, text, text, text, text, uuid, uuid, text, uuid, text, timestamptz)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_save(text, text, text, text, text, text, text, uuid, uuid, text, uuid, text, timestamptz, text[], bigint, text, bigint)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_save_all(text[], text[], text[], text[], text[], text[], text, uuid[], uuid[], text[], uuid[], text[], text[], text[])', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_destination_number(text)', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, text, bigint, bigint, bigint, text[], timestamptz[], timestamptz[], timestamptz, timestamptz, bigint, bigint, text[], bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, text, bigint, text[], timestamptz[], timestamptz[], bigint, text[], bigint[], boolean)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, text, bigint, text[], timestamptz[], timestamptz[], bigint, text[], bigint[], boolean, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_fetch(smallint, bigint[], bigint[], bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_fetch(smallint, bigint[], bigint[], bigint, bigint, text[], text[], text[], timestamptz[], timestamptz)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_renew(smallint, text, timestamptz, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_settle_lanes(smallint, tid[], text[], timestamptz[], bigint[], bigint[], bigint[], text[], bigint[], text[], text[], uuid[], timestamptz, text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_settle_saved(bigint[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_beat(text, text, bigint, bigint, bigint, bigint, bigint, bigint, text)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_beat(text, text, bigint, bigint, bigint, bigint, bigint, bigint, text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_end(text, bigint, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_service_may(text, smallint, text[], text[], text[])', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_handler_declare(text, text, text, text)', 'relay', 'EXECUTE', ''),
    ('table', 'producer_outbox', 'operator', 'SELECT', ''),
    ('function', 'outbox_route_states()', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_routes()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_revisions(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_receipts(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_reveal(uuid, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_operate(uuid, text, boolean, text, text, text, boolean)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_operate(uuid, text, boolean, text, text, text, boolean, timestamptz)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_correct(uuid, bigint, text, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_receipt_add(uuid, text, text, bigint, text, timestamptz, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_workers()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_worker_drain(text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_status()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_message_get(uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_messages(bigint, bigint, bigint, bigint, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_gauges()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_service_grants()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_paths()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_handlers()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_quotas()', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_migration', 'relay,operator', 'SELECT', ''),
    ('sequence', 'outbox_lease_token', '', 'USAGE', ''),
    ('table', 'outbox_destination', '', 'SELECT', ''),
    ('table', 'outbox_route', '', 'SELECT', ''),
    ('table', 'outbox_route_history', '', 'SELECT', ''),
    ('table', 'outbox_path', '', 'SELECT', ''),
    ('table', 'outbox_routing', '', 'SELECT', ''),
    ('table', 'outbox_aggregate', '', 'SELECT', ''),
    ('table', 'outbox_lane', '', 'SELECT', ''),
    ('table', 'outbox_message', '', 'SELECT', ''),
    ('table', 'outbox_revision', '', 'SELECT', ''),
    ('table', 'outbox_delivery', '', 'SELECT', ''),
    ('table', 'outbox_purged', '', 'SELECT', ''),
    ('table', 'outbox_operation', '', 'SELECT', ''),
    ('table', 'outbox_receipt', '', 'SELECT', ''),
    ('table', 'outbox_worker', '', 'SELECT', ''),
    ('table', 'outbox_upkeep', '', 'SELECT', ''),
    ('table', 'outbox_total', '', 'SELECT', ''),
    ('table', 'outbox_service_change', '', 'SELECT', ''),
    ('table', 'outbox_import', '', 'SELECT', ''),
    ('table', 'outbox_import_aggregate', '', 'SELECT', ''),
    ('table', 'outbox_handler', '', 'SELECT', ''),
    ('function', 'outbox_refuse_change()', '', 'EXECUTE', ''),
    ('function', 'outbox_message_id()', '', 'EXECUTE', ''),
    ('function', 'outbox_payload_fault(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_message_check(text, text, text, text, text, text, text, uuid, text, text, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_is_usual(text, text, text, text, text, text, text, uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_is_usual(text, text, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_minimum_sequence(bigint, regclass)', '', 'EXECUTE', ''),
    ('function', 'outbox_may_lease(smallint, text, text, text, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_save_each(text[], text[], text[], text[], text[], text[], text, uuid[], uuid[], text[], uuid[], text[], bigint[])', '', 'EXECUTE', ''),
    ('function', 'outbox_save_usual(text[], text[], text[], text[], text[], text[], text, uuid[], uuid[], text[], uuid[], text[])', '', 'EXECUTE', ''),
    ('function', 'outbox_route_state(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_require_rows()', '', 'EXECUTE', ''),
    ('function', 'outbox_route_search(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_add(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_route_remove(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_text_behind(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_routing_renew()', '', 'EXECUTE', ''),
    ('function', 'outbox_content(smallint, bigint, bigint, bigint, bigint, text, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_holder(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_last_purged(smallint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_hint()', '', 'EXECUTE', ''),
    ('function', 'outbox_hold(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_service_set(boolean, text, text, text, text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_hold(text, text, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_table(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_rows(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_field(jsonb, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_id(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_hash(record)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_hashing(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_check(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_count(jsonb, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_refuse_order(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_begin(jsonb, boolean, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_batch(text, bigint, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_import_still(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_path_take(text, boolean, text, text)', '', 'EXECUTE', ''),
    ('table', 'producer_outbox', 'reader', 'SELECT', ''),
    ('table', 'outbox_migration', 'reader', 'SELECT', ''),
    ('function', 'outbox_destination_number(text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_destinations()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_routes()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_paths()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_status()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_gauges()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_quotas()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenants(text, bigint, text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_lanes(text, text, text, text, timestamptz, bigint, bigint, text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_blocked(text, bigint, boolean, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_breakers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_outages()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_hung_workers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_stalls()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_tenant_states(text, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_workers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_handlers()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_service_grants()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_aggregate_id(text, text, text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_message_boundary(uuid, uuid, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_messages(uuid, uuid, bigint, text, text, text, text, uuid, text, bigint, bigint, text, bigint, bigint, jsonb)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_message_get(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_attempts(uuid, text)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_receipts(uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_restore_state()', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_restore_destinations()', 'reader', 'EXECUTE', ''),
    ('function', 'inbox_list(text, text, uuid, bigint, timestamptz, text, text, uuid)', 'reader', 'EXECUTE', ''),
    ('function', 'inbox_conflicts(text, text, uuid, bigint, bigint)', 'reader', 'EXECUTE', ''),
    ('function', 'outbox_waits(text, bigint)', 'reader', 'EXECUTE', ''),
    ('table', 'outbox_lost', '', 'SELECT', ''),
    ('table', 'outbox_delivered', '', 'SELECT', ''),
    ('table', 'outbox_purged_last', '', 'SELECT', ''),
    ('function', 'outbox_withdrawal_check()', '', 'EXECUTE', ''),
    ('function', 'outbox_purged_date()', '', 'EXECUTE', ''),
    ('function', 'outbox_resend_range(text, bigint, bigint, boolean, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend_plan(text, bigint, bigint, text, timestamptz, boolean, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend(text, jsonb, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_delivered_page(text, timestamptz, bigint, bigint, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purged_page(text, timestamptz, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_lost_set(text, jsonb, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_losses()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_position(text, text, text, text)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'inbox_history()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_copy_detach(boolean, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_resend_risks(text, jsonb, timestamptz)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend_former(text, bigint, bigint, text, timestamptz, timestamptz, boolean, boolean, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_resend_former_state(text, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_pass_erased(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('table', 'inbox_purged', '', 'SELECT', ''),
    ('table', 'inbox_last_purge', '', 'SELECT', ''),
    ('function', 'inbox_mark_purged()', '', 'EXECUTE', ''),
    ('function', 'inbox_was_purged(text, text, uuid, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_sequence_advance(regclass, text, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_sequence_guard()', '', 'EXECUTE', ''),
    ('table', 'outbox_restore_step', 'operator', 'SELECT', ''),
    ('table', 'outbox_restore_open', '', 'SELECT', ''),
    ('table', 'outbox_restore_grant', '', 'SELECT', ''),
    ('function', 'outbox_restore_identity()', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_sequences(boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_apply(text, text, text, bigint, text, text, bigint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_refuse_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_restore_state()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_restore_destinations()', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_restore_unsettled(text, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_identity_change', 'operator', 'SELECT', ''),
    ('function', 'outbox_identity_difference(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_known()', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_unanswered(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_notice()', '', 'EXECUTE', ''),
    ('function', 'outbox_identity_planned()', '', 'EXECUTE', ''),
    ('function', 'outbox_jump_target(bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_newest_write()', '', 'EXECUTE', ''),
    ('table', 'outbox_renumbered', 'operator', 'SELECT', ''),
    ('function', 'outbox_sent_sequence(smallint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_is_conflict(text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_attempted()', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_refused()', '', 'EXECUTE', ''),
    ('function', 'outbox_renumber_undo()', '', 'EXECUTE', ''),
    ('table', 'outbox_jump_rule', 'operator', 'SELECT', ''),
    ('function', 'outbox_jump_rule_get()', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_jump_rule_set(bigint, bigint, text, text)', '', 'EXECUTE', ''),
    ('function', 'outbox_last_jump()', '', 'EXECUTE', ''),
    ('table', 'outbox_ledger_check', 'operator', 'SELECT', ''),
    ('table', 'outbox_known_address', '', 'SELECT', ''),
    ('table', 'outbox_step_writer', '', 'SELECT', ''),
    ('function', 'outbox_address_confirm(jsonb, boolean)', '', 'EXECUTE', ''),
    ('function', 'outbox_server_followed_until()', '', 'EXECUTE', ''),
    ('function', 'outbox_address_is_new(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_address_is_unrecorded(jsonb)', '', 'EXECUTE', ''),
    ('function', 'outbox_is_reload(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_wake_inherited()', '', 'EXECUTE', ''),
    ('function', 'outbox_inherited_until()', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_inherited_until(jsonb)', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_history()', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_history(jsonb)', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_log_erases(bigint)', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_move_record()', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_move_record(jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_ledger_checked(text, boolean, text, text)', 'relay,operator', 'EXECUTE', ''),
    ('function', 'outbox_ledger_compare(jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_worker_set_ledger(text, boolean)', 'relay', 'EXECUTE', ''),
    ('sequence', 'outbox_highest_purged', '', 'USAGE', ''),
    ('table', 'outbox_purge_queue', '', 'SELECT', ''),
    ('table', 'outbox_purge_schedule', '', 'SELECT', ''),
    ('table', 'outbox_retention', '', 'SELECT', ''),
    ('table', 'outbox_message_settled', '', 'SELECT', ''),
    ('function', 'outbox_purge_queue_add()', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_queue_all()', '', 'EXECUTE', ''),
    ('function', 'outbox_forgotten_before()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_never_purged(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_purge_periods(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_retry_window()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_retry_window_store(bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_to_us(timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_prefixes(bigint[], timestamptz, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_purge_claim(bigint, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_is_due(bigint, boolean)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_due_messages(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_date_marks(bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_aggregates(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_plan_aggregates(bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_purge_receipts(bigint, bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_purge_marks(bigint, bigint, bigint, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_plan_marks(bigint)', 'operator', 'EXECUTE', ''),
    ('table', 'outbox_former_destination', '', 'SELECT', ''),
    ('table', 'outbox_destination_unused', '', 'SELECT', ''),
    ('function', 'outbox_destination_name(smallint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'outbox_destination_take_over(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_reset(text)', '', 'EXECUTE', ''),
    ('table', 'outbox_route_surplus', '', 'SELECT', ''),
    ('table', 'outbox_route_missing', '', 'SELECT', ''),
    ('table', 'outbox_move_obstacle', '', 'SELECT', ''),
    ('function', 'outbox_route_obstacles()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_declared_handlers()', 'operator,reader', 'EXECUTE', ''),
    ('table', 'outbox_declared_schedule', '', 'SELECT', ''),
    ('table', 'outbox_schedule', '', 'SELECT', ''),
    ('function', 'outbox_occurrence_runs(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_schedule_holds(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_schedule_read(text, text, text, uuid)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_schedule_advance(text, text, text, timestamptz, timestamptz, text, text, text, text, text, text, text, text)', 'producer', 'EXECUTE', ''),
    ('function', 'outbox_schedules(bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_occurrences(text)', '', 'EXECUTE', ''),
    ('function', 'outbox_schedule_outcome(text)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_aggregates_of_key(text, text, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_messages_in_state(text, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_story_messages(jsonb, jsonb)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_story_purged_before()', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_story_start(text, text, text, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_story_waiting(jsonb, jsonb, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_story_window(jsonb, jsonb, bigint, uuid, boolean, bigint)', 'operator,reader', 'EXECUTE', ''),
    ('table', 'outbox_subject_search', 'operator', 'SELECT', ''),
    ('table', 'outbox_subject_erasure', '', 'SELECT', ''),
    ('function', 'outbox_answers_purge()', '', 'EXECUTE', ''),
    ('function', 'outbox_subject_check(uuid)', '', 'EXECUTE', ''),
    ('function', 'outbox_subject_begin(uuid, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_page(uuid, text, bigint, bigint, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_message(uuid, uuid)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_erase(uuid, bigint, text, text, text, text)', 'operator', 'EXECUTE', ''),
    ('function', 'inbox_subject_rows(uuid, text, jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_subject_pending(jsonb)', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_subject_applied(jsonb)', 'operator', 'EXECUTE', ''),
    ('function', 'outbox_worker_died(text, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_end_expired_leases(text, bigint, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_count_crashes(tid[], bigint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_next_suspect(text, bigint, text, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_next_suspect(text, bigint, text, bigint, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_suspect(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_claim_suspect(smallint, text, bigint, bigint, timestamptz, timestamptz, bigint, bigint, jsonb)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_suspect_accompanied(text, bigint, bigint)', 'relay', 'EXECUTE', ''),
    ('function', 'outbox_space_crashes(smallint, bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'outbox_suspects()', 'relay,operator,reader', 'EXECUTE', ''),
    ('function', 'outbox_audit_write(text, text, text, text, text, jsonb)', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_require_standby()', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_report_transaction()', 'producer,consumer', 'EXECUTE', ''),
    ('function', 'outbox_tenant_audit_write(text, text, text, text, text, text, jsonb)', 'producer,consumer', 'EXECUTE', ''),
    ('sequence', 'outbox_wal_record', 'producer,relay,consumer,operator,reader', 'UPDATE', '')),
home AS (SELECT n.oid, n.nspowner, n.nspacl, coalesce(b.relowner, quote_ident(current_user)::regrole::oid) AS owner,
        false AND b.oid IS NOT NULL AND obj_description(b.oid, 'pg_class') IS NULL AS created_by_trilha
    FROM pg_namespace n LEFT JOIN pg_class b ON b.relnamespace = n.oid AND b.relname = 'outbox_migration' WHERE n.nspname = 'billing'),
last_step AS MATERIALIZED (SELECT s.* FROM jsonb_to_record(coalesce(nullif(current_setting('trilha.last_rights_step', true), '')::jsonb,
    jsonb_build_object('restored', coalesce(to_regclass('"billing".outbox_migration')::oid::bigint - to_regprocedure('"billing".outbox_rights_repair(text, text)')::oid::bigint BETWEEN 1 AND 100000000, false), 'manifest', (SELECT p.prosrc FROM pg_proc p
    WHERE p.oid = to_regprocedure('"billing".outbox_rights_differences(text)') AND strpos(p.prosrc, 'manifest(') > 0)))) s(restored boolean, manifest text)),
listed AS MATERIALIZED (SELECT m.*, k.was_listed, s.restored OR k.was_listed IS NOT TRUE AS is_new,
    CASE WHEN m.kind <> 'function' THEN to_regclass('"billing".' || m.name)::oid
        WHEN EXISTS (SELECT FROM pg_proc p WHERE p.proname = split_part(m.name, '(', 1)::name) THEN to_regprocedure('"billing".' || m.name)::oid END AS oid
    FROM manifest m, last_step s, LATERAL (SELECT strpos(s.manifest, format('(%L, %L,', m.kind, m.name)) > 0 OFFSET 0) k(was_listed)),
relation(oid, is_new) AS (SELECT l.oid, l.is_new FROM listed l WHERE l.kind <> 'function'
    UNION SELECT c.oid, r.is_new FROM relation r JOIN pg_depend d ON d.refclassid = 'pg_class'::regclass AND d.refobjid = r.oid
        AND d.classid = 'pg_class'::regclass AND d.deptype IN ('a', 'i')
    JOIN pg_class c ON c.oid = d.objid AND (c.relkind = 'S' OR (c.relispartition AND c.relkind IN ('r', 'p')))),
object(is_routine, oid, label, owner, acl, acl_kind, keeps_owner, is_new) AS MATERIALIZED (
    -- Adopted tables keep their owner, and a table's sequence follows the table.
    SELECT false, c.oid, CASE c.relkind WHEN 'S' THEN 'SEQUENCE ' ELSE 'TABLE ' END || c.oid::regclass, c.relowner, c.relacl,
        CASE c.relkind WHEN 'S' THEN 's' ELSE 'r' END::"char",
        c.relname IN ('event_log', 'dead_letter_queue') OR (c.relkind = 'S' AND EXISTS (SELECT FROM pg_depend d
            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype IN ('a', 'i'))),
        c.oid IN (SELECT r.oid FROM relation r WHERE r.is_new AND r.oid IS NOT NULL)
    FROM pg_class c WHERE c.oid = ANY (ARRAY(SELECT r.oid FROM relation r))
    UNION ALL
    SELECT true, p.oid, 'ROUTINE ' || p.oid::regprocedure, p.proowner, p.proacl, 'f', false,
        p.oid IN (SELECT l.oid FROM listed l WHERE l.is_new AND l.kind = 'function' AND l.oid IS NOT NULL)
    FROM pg_proc p WHERE p.oid = ANY (ARRAY(SELECT l.oid FROM listed l WHERE l.kind = 'function'))),
actual(label, owner, column_name, grantor, grantee, privilege, grantable) AS MATERIALIZED (
    SELECT o.label, o.owner, '', a.* FROM object o, aclexplode(coalesce(o.acl, acldefault(o.acl_kind, o.owner))) a
    UNION ALL
    SELECT o.label, o.owner, t.attname::text COLLATE "default", a.* FROM object o
    JOIN pg_attribute t ON t.attrelid = o.oid AND NOT o.is_routine AND NOT t.attisdropped, aclexplode(t.attacl) a),
recorded(role_name, duty, granted) AS (/* acknowledges nothing */
SELECT d.role_name, d.duty, d.granted FROM "billing".outbox_duty d),
holder(role, duty) AS MATERIALIZED (
    SELECT coalesce(r.oid, 0::oid), d.duty FROM recorded d LEFT JOIN pg_roles r ON r.rolname = d.role_name
    WHERE d.granted AND (r.oid IS NOT NULL OR d.role_name = 'public')
    -- A colony's own role is granted cursors_advance by hand. A role with lease_acquire too is a writer or got a schema-wide GRANT.
    UNION SELECT a.grantee, 'colony' FROM actual a WHERE a.grantee <> 0 AND a.grantee <> a.owner GROUP BY a.grantee
    HAVING bool_or(starts_with(a.label, 'ROUTINE core.cursors_advance(')) AND NOT bool_or(starts_with(a.label, 'ROUTINE core.lease_acquire('))),
earlier_table AS MATERIALIZED (SELECT c.relowner, c.relacl, c.relrowsecurity FROM pg_class c WHERE c.relkind IN ('r', 'p') AND c.oid = ANY (ARRAY(
    SELECT l.oid FROM listed l WHERE l.kind = 'table' AND coalesce(l.was_listed, l.oid < to_regclass('"billing".outbox_duty')::oid, true)))),
backup(role) AS MATERIALIZED (
    SELECT r.oid FROM earlier_table t, aclexplode(t.relacl) a, pg_roles r
    WHERE r.oid = a.grantee AND a.privilege_type = 'SELECT' AND a.grantor = t.relowner AND (r.rolbypassrls OR NOT t.relrowsecurity)
        AND r.rolname IS DISTINCT FROM $1::text GROUP BY r.oid HAVING count(*) = (SELECT count(*) FROM earlier_table)
    EXCEPT SELECT a.grantee FROM actual a WHERE starts_with(a.label, 'TABLE ') AND a.privilege IN ('INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER')),
wanted(label, column_name, grantee, privilege) AS MATERIALIZED (
    SELECT o.label, coalesce(c.name, ''), h.role, l.privilege
    FROM listed l JOIN object o ON o.oid = l.oid AND o.is_routine = (l.kind = 'function')
    JOIN holder h ON h.duty = ANY (string_to_array(l.duties, ',')) AND h.role <> o.owner
    LEFT JOIN unnest(string_to_array(l.columns, ',')) c(name) ON true
    UNION SELECT o.label, '', b.role, 'SELECT' FROM object o, backup b
    WHERE NOT o.is_routine AND (o.is_new OR o.acl @> makeaclitem(b.role, o.owner, 'SELECT', false))
    -- Many recipes for a backup role add this. Reporting it would advise the revocation that ends the backups.
    UNION SELECT o.label, '', b.role, 'USAGE' FROM object o, backup b WHERE NOT o.is_new AND o.acl @> makeaclitem(b.role, o.owner, 'USAGE', false)
    UNION SELECT o.label, '', o.owner, a.privilege_type FROM object o, aclexplode(acldefault(o.acl_kind, o.owner)) a WHERE a.grantee = o.owner),
needed(stage, grantee, label, column_name, privilege, grantor, pattern) AS (
    SELECT 1, h.owner, o.label, '', '', 0::oid, 'ALTER %2$s OWNER TO %3$s' FROM object o, home h WHERE o.owner <> h.owner AND NOT o.keeps_owner
    UNION ALL
    SELECT CASE WHEN a.grantor = a.owner THEN 2 ELSE 3 END, a.grantee, a.label, a.column_name, a.privilege, a.grantor,
        -- Only the grantor can revoke its grant, but the owner can make it fall with the grantor's grant option.
        CASE WHEN a.grantor <> a.owner THEN 'GRANT %1$s ON %2$s TO %4$s WITH GRANT OPTION; REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %4$s CASCADE'
            WHEN w.label IS NULL THEN 'REVOKE %1$s ON %2$s FROM %3$s CASCADE' ELSE 'REVOKE GRANT OPTION FOR %1$s ON %2$s FROM %3$s CASCADE' END
    FROM home h, actual a LEFT JOIN wanted w USING (label, column_name, grantee, privilege)
    WHERE a.grantee NOT IN (a.owner, h.owner) AND (w.label IS NULL OR a.grantable OR a.grantor <> a.owner)
    UNION ALL
    SELECT 4, m.grantee, m.label, m.column_name, m.privilege, 0, 'GRANT %1$s ON %2$s TO %3$s'
    FROM (SELECT * FROM wanted EXCEPT SELECT a.label, a.column_name, a.grantee, a.privilege FROM actual a WHERE a.grantor = a.owner) m
    UNION ALL
    -- The schema may be the application's. It loses a privilege only while it holds nothing but Trilha's objects.
    SELECT 2, a.grantee, 'SCHEMA ' || h.oid::regnamespace, '', a.privilege_type, 0, 'REVOKE %1$s ON %2$s FROM %3$s CASCADE'
    FROM home h, aclexplode(h.nspacl) a
    WHERE a.grantee NOT IN (h.nspowner, h.owner) AND a.grantor = h.nspowner AND pg_has_role(h.nspowner, 'USAGE')
        AND (h.created_by_trilha OR (a.privilege_type = 'USAGE' AND pg_get_userbyid(a.grantee) = $1::text))
        AND NOT (a.privilege_type = 'USAGE' AND a.grantee IN (SELECT d.role FROM holder d UNION SELECT b.role FROM backup b))
        AND NOT EXISTS (SELECT FROM pg_class c WHERE c.relnamespace = h.oid AND c.relkind NOT IN ('i', 'I', 'c')
            AND c.oid NOT IN (SELECT o.oid FROM object o WHERE NOT o.is_routine))
        AND NOT EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = h.oid AND p.oid NOT IN (SELECT o.oid FROM object o WHERE o.is_routine))
    UNION ALL
    SELECT DISTINCT 4, d.role, 'SCHEMA ' || h.oid::regnamespace, '', 'USAGE', 0::oid, 'GRANT %1$s ON %2$s TO %3$s' FROM home h, holder d
    WHERE d.role <> h.nspowner AND has_schema_privilege(h.oid, 'USAGE WITH GRANT OPTION')
        AND NOT EXISTS (SELECT FROM aclexplode(h.nspacl) a WHERE a.grantee = d.role AND a.privilege_type = 'USAGE')),
by_default(grantee, kind, privilege) AS MATERIALIZED (
    SELECT a.grantee, CASE d.defaclobjtype WHEN 'r' THEN 'TABLE' WHEN 'S' THEN 'SEQUENCE' WHEN 'f' THEN 'ROUTINE' WHEN 'n' THEN 'SCHEMA' END, a.privilege_type
    FROM home h, pg_default_acl d, aclexplode(d.defaclacl) a WHERE d.defaclnamespace IN (0, h.oid)
        AND (d.defaclrole IN (h.owner, quote_ident(current_user)::regrole::oid) OR d.defaclrole IN (SELECT o.owner FROM object o))),
new_object(label) AS MATERIALIZED (SELECT o.label FROM object o WHERE o.is_new
    UNION ALL SELECT 'SCHEMA ' || h.oid::regnamespace FROM home h, last_step s WHERE s.restored OR s.manifest IS NULL),
staged AS (SELECT CASE WHEN n.stage IN (1, 4) OR pg_get_userbyid(n.grantee) = $1::text
            OR (n.grantee = 0 AND ($1::text = 'public' OR EXISTS (SELECT FROM listed l WHERE l.is_new)))
            OR (n.stage = 2 AND n.column_name = '' AND n.label IN (SELECT * FROM new_object)
                AND (n.grantee, split_part(n.label, ' ', 1), n.privilege) IN (SELECT * FROM by_default)) THEN n.stage ELSE 5 END AS stage,
        n.grantee, n.label, n.column_name, n.privilege, n.grantor, n.pattern FROM needed n)
SELECT n.stage, CASE n.grantee WHEN 0 THEN 'public' ELSE pg_get_userbyid(n.grantee)::text END, n.label,
    format(n.pattern, string_agg(n.privilege || coalesce(' (' || quote_ident(nullif(n.column_name, '')) || ')', ''), ', ' ORDER BY n.privilege, n.column_name),
        n.label, CASE n.grantee WHEN 0 THEN 'PUBLIC' ELSE n.grantee::regrole::text END, n.grantor::regrole)
FROM staged n GROUP BY n.stage, n.grantee, n.label, n.grantor, n.pattern
UNION ALL SELECT 6, pg_get_userbyid(b.role)::text, 'SCHEMA billing', NULL FROM backup b ORDER BY 1, 2, 3
$_$;
CREATE FUNCTION billing.outbox_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    statements text[];
    one text;
BEGIN
    PERFORM pg_advisory_xact_lock(7526741208934106114);
    FOR pass IN 1..8 LOOP
        SELECT array_agg(d.statement ORDER BY d.stage, d.role_name, d.object) INTO statements FROM "billing".outbox_rights_differences(leaving) d
        WHERE (coalesce(joining, leaving) IS NULL AND d.stage < 5) OR (d.role_name = joining AND d.stage = 4) OR (d.role_name = leaving AND d.stage > 1);
        IF statements IS NULL THEN RETURN; END IF;
        BEGIN
            FOREACH one IN ARRAY statements LOOP EXECUTE one; END LOOP;
        EXCEPTION WHEN insufficient_privilege THEN
            RAISE EXCEPTION 'cannot repair the rights (%): have the object''s owner run: %', SQLERRM, one USING ERRCODE = 'insufficient_privilege';
        END;
    END LOOP;
    -- PostgreSQL answers some statements of a role that is not the owner with a warning and no effect.
    RAISE EXCEPTION 'cannot repair the rights: have the object''s owner run: %', one USING ERRCODE = 'insufficient_privilege';
END
$$;
CREATE FUNCTION billing.outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_route_delete(p_pattern text, p_destination text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_route_obstacles() RETURNS TABLE(worker text, kind text, type_pattern text, destination_name text, former_name text)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_route_search(message_type text) RETURNS bigint
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_route_state(p_type text, p_destination text) RETURNS text
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION billing.outbox_route_states() RETURNS TABLE(type_pattern text, destination text, installed boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_routes() RETURNS TABLE(type_pattern text, destination text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_routes_add(p_routes jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_routing_renew() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_save(p_tenant text, p_type text, p_key text, p_name text, p_version text, p_payload text, p_origin text, p_correlation uuid, p_message uuid, p_company text, p_causation uuid, p_trace text, p_occurred timestamp with time zone, p_destinations text[], p_leases bigint, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_save_all(p_tenants text[], p_types text[], p_keys text[], p_names text[], p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[], p_causations uuid[], p_traces text[], p_routed text[], p_destinations text[]) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_save_each(p_tenants text[], p_types text[], p_keys text[], p_names text[], p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[], p_causations uuid[], p_traces text[], p_places bigint[]) RETURNS void
    LANGUAGE plpgsql
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION billing.outbox_save_usual(p_tenants text[], p_types text[], p_keys text[], p_names text[], p_versions text[], p_payloads text[], p_origin text, p_correlations uuid[], p_messages uuid[], p_companies text[], p_causations uuid[], p_traces text[]) RETURNS bigint[]
    LANGUAGE plpgsql
    SET enable_nestloop TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_saved_give_back(p_message uuid, p_lease_ms bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_saved_lease(p_destination text, p_message uuid, p_owner text, p_lease_ms bigint) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_schedule_advance(p_name text, p_cron text, p_time_zone text, p_next timestamp with time zone, p_at timestamp with time zone, p_tenant text, p_company text, p_aggregate_type text, p_aggregate_key text, p_type text, p_version text, p_origin text, p_payload text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_schedule_holds(p_name text) RETURNS boolean
    LANGUAGE plpgsql STABLE STRICT
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_schedule_outcome(p_name text, OUT succeeded_at timestamp with time zone, OUT failed_message_id uuid, OUT awaited_message_id uuid) RETURNS record
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_schedule_read(p_name text, p_cron text, p_time_zone text, p_id_seed uuid, OUT is_in_force boolean, OUT now_us bigint, OUT done_us bigint, OUT next_us bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_schedules(p_late_ms bigint) RETURNS TABLE(name text, cron text, time_zone text, last_at timestamp with time zone, last_message_id uuid, next_at timestamp with time zone, is_waiting boolean, is_overdue boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_sent_sequence(p_destination smallint, p_aggregate bigint, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_server_followed_until() RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_service_grants() RETURNS TABLE(credential text, destination text, tenant_id text, company_id text, operation text, granted boolean, at timestamp with time zone, user_name text, reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_service_may(p_credential text, p_destination smallint, p_tenants text[], p_companies text[], p_operations text[]) RETURNS TABLE(credential text, proven boolean, granted boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_service_set(p_grant boolean, p_credential text, p_destination text, p_tenant text, p_company text, p_operation text, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_set_paused(p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_set_tenant_paused(p_tenant text, p_destination text, p_paused boolean, p_user text, p_reason text) RETURNS TABLE(changed bigint, known boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_settle_lanes(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamp with time zone[], p_aggregates bigint[], p_tokens bigint[], p_nexts bigint[], p_outcomes text[], p_delays bigint[], p_codes text[], p_errors text[], p_messages uuid[], p_server timestamp with time zone, p_causes text[] DEFAULT NULL::text[]) RETURNS TABLE(settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_hashjoin TO 'off'
    SET enable_mergejoin TO 'off'
    SET enable_memoize TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_settle_saved(p_lease bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_space_crashes(p_destination smallint, p_backoff_ms bigint, p_backoff_max_ms bigint) RETURNS void
    LANGUAGE plpgsql;
CREATE FUNCTION billing.outbox_stalls() RETURNS TABLE(destination text, lanes bigint, seconds bigint, locked_by bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_state_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_status() RETURNS TABLE(destination text, ready bigint, waiting bigint, leased bigint, dead bigint, head_at timestamp with time zone, held bigint, held_because text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_story_messages(p_ids jsonb, p_tenants jsonb) RETURNS TABLE(message_id uuid, correlation_id uuid, causation_id uuid, tenant_id text, aggregate_type text, aggregate_key text, aggregate_sequence bigint, message_type text, origin text, created_at timestamp with time zone, destination text, status text, head_id uuid, head_type text, head_status text, attempts bigint, due_at timestamp with time zone, failed_at timestamp with time zone, held text, error_code text, error_class text, error_location text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_story_purged_before() RETURNS timestamp with time zone
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_story_start(p_tenant text, p_type text, p_key text, p_limit bigint) RETURNS TABLE(message_id uuid, correlation_id uuid, created_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_story_waiting(p_correlations jsonb, p_tenants jsonb, p_limit bigint) RETURNS SETOF uuid
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_story_window(p_correlations jsonb, p_tenants jsonb, p_limit bigint, p_from uuid, p_upwards boolean, p_size bigint) RETURNS TABLE(message_id uuid, is_edge boolean)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off'
    SET max_parallel_workers_per_gather TO '0'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_subject_applied(p_erasures jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_subject_begin(p_search uuid, p_subject text, p_user text, p_reason text) RETURNS integer
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_subject_check(p_search uuid) RETURNS void
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_subject_delayed_erase(p_message uuid, p_revision bigint, p_payload text, p_written_us bigint, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_subject_delayed_page(p_search uuid, p_tenant text, p_after uuid, p_limit bigint) RETURNS TABLE(message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, written_us bigint, revision bigint, payload text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_subject_erase(p_message uuid, p_revision bigint, p_payload text, p_diff text, p_user text, p_reason text) RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_subject_message(p_search uuid, p_message uuid) RETURNS TABLE(kind text, destination text, content text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_subject_page(p_search uuid, p_tenant text, p_aggregate bigint, p_sequence bigint, p_limit bigint) RETURNS TABLE(aggregate_id bigint, aggregate_sequence bigint, message_id uuid, tenant_id text, message_type text, version text, origin text, aggregate_key text, created_us bigint, revision bigint, payload text, earlier text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_subject_pending(p_erasures jsonb) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_suspect_accompanied(p_destination text, p_aggregate bigint, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_suspects() RETURNS TABLE(destination text, message_id uuid, message_type text, crashes bigint, dead boolean, next_at timestamp with time zone, paused_until timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_tenant_holds(p_destination text) RETURNS jsonb
    LANGUAGE sql STABLE
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_tenant_states(p_tenant text, p_limit bigint) RETURNS TABLE(tenant_id text, destination text, breaker text, lanes bigint, failures bigint, failing_since timestamp with time zone, probe_at timestamp with time zone, retry_at timestamp with time zone, error_code text, error_text text, message_type text, paused_at timestamp with time zone, paused_by text, pause_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_tenants(p_tenant text, p_limit bigint, p_destination text DEFAULT NULL::text) RETURNS TABLE(tenant_id text, destination text, lanes bigint, dead bigint, leased bigint, backlog bigint, failing bigint, paused boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET enable_nestloop TO 'off'
    SET work_mem TO '16MB'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_text_behind(beginning text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_throttled_tenants(p_destination smallint, p_limit bigint, p_with_slow boolean, p_started timestamp with time zone, p_failed_before timestamp with time zone, p_recovering_from timestamp with time zone, p_failing_from timestamp with time zone) RETURNS TABLE(tenant_id text, version bigint, state text, failing_since timestamp with time zone, slow boolean, probe_due boolean, served_at timestamp with time zone, skipped bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET enable_sort TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_to_us(p_at timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_trail(p_operation bigint, p_upkeep bigint, p_limit bigint, p_message uuid) RETURNS TABLE(kind bigint, id bigint, at timestamp with time zone, action text, user_name text, reason text, message_id uuid, destination text, reconciliation text, subject text, row_count bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION billing.outbox_transition_owe(p_messages jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_transition_rows(p_destination text, p_runs jsonb) RETURNS TABLE(run bigint, sequence bigint, elsewhere text, waits boolean, is_awaited boolean, is_vacated boolean, owed_to bigint, message_type text, build text, handler text, move text, is_unaware boolean, ran_until bigint, place text, retired_at bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_transition_wake(p_aggregates bigint[]) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_transition_withdraw(p_destination text, p_messages jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_unreconciled(p_destination text, p_messages jsonb, OUT unknown bigint, OUT refused bigint) RETURNS record
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_waits(p_tenant text, p_heads_max bigint) RETURNS TABLE(destination text, tenant_id text, state text, held text, error_code text, cause text, error_class text, error_location text, message_type text, error_text text, lanes bigint, since timestamp with time zone, next_at timestamp with time zone, has_worker boolean, is_down boolean, only_probes boolean, used_attempts boolean, breaker_code text, breaker_since timestamp with time zone, probe_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_wake_failed_heads(p_destination text, p_limit bigint) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_wake_inherited() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION billing.outbox_watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_numbers bigint[]) RETURNS TABLE(question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_withdrawal_check() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET max_parallel_workers_per_gather TO '0';
CREATE FUNCTION billing.outbox_worker_beat(p_worker text, p_destinations text, p_threads bigint, p_expected_ms bigint, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint, p_holds text, p_quota bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_build(p_worker text, p_build text, p_steady boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_worker_died(p_worker text, p_backoff_ms bigint, p_backoff_max_ms bigint, p_crashes_max bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION billing.outbox_worker_drain(p_worker text, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_end(p_worker text, p_sent bigint, p_failed bigint, p_dead_letters bigint, p_fenced bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_quota_scope(p_worker text, p_per_thread boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_set_hung(p_worker text, p_calls jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_set_ledger(p_worker text, p_has_ledger boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_worker_set_limits(p_worker text, p_limits jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION billing.outbox_workers() RETURNS TABLE(worker text, status text, destinations text, threads bigint, leases bigint, started_at timestamp with time zone, seen_at timestamp with time zone, expected_by timestamp with time zone, drain_at timestamp with time zone, drain_user text, drain_reason text)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE TABLE billing.inbox_last_purge (
    id smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    untracked boolean NOT NULL,
    CONSTRAINT inbox_last_purge_one CHECK ((id = 1))
);
CREATE TABLE billing.inbox_message (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    message_id uuid NOT NULL,
    payload_sha256 text NOT NULL,
    accepted_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    result text,
    aggregate_type text COLLATE pg_catalog."C",
    aggregate_key text COLLATE pg_catalog."C",
    aggregate_sequence bigint
);
ALTER TABLE ONLY billing.inbox_message ALTER COLUMN result SET STATISTICS 0;
CREATE TABLE billing.inbox_order (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    last_sequence bigint NOT NULL
);
CREATE TABLE billing.inbox_purged (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    purged_sequence bigint DEFAULT 0 NOT NULL,
    untracked_sequence bigint DEFAULT 0 NOT NULL,
    accepted_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE billing.inbox_repeat (
    id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    consumer text NOT NULL COLLATE pg_catalog."C",
    message_id uuid NOT NULL,
    outcome text NOT NULL,
    payload_sha256 text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    CONSTRAINT inbox_repeat_outcome_known CHECK ((outcome = ANY (ARRAY['duplicate'::text, 'conflict'::text])))
);
ALTER TABLE billing.inbox_repeat ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.inbox_repeat_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_aggregate (
    aggregate_id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    last_sequence bigint NOT NULL,
    last_created_at timestamp with time zone NOT NULL,
    awake bigint NOT NULL,
    woken bigint NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL,
    deferred boolean DEFAULT false NOT NULL
)
WITH (fillfactor='50');
ALTER TABLE billing.outbox_aggregate ALTER COLUMN aggregate_id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_aggregate_aggregate_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_answer (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    error_code text,
    status bigint,
    duration_ms bigint,
    body text
);
ALTER TABLE ONLY billing.outbox_answer ALTER COLUMN body SET STATISTICS 0;
CREATE TABLE billing.outbox_attempt (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    attempt bigint NOT NULL,
    at timestamp with time zone NOT NULL,
    worker text,
    error_code text,
    error_text text,
    cause text,
    error_class text,
    error_location text
);
ALTER TABLE ONLY billing.outbox_attempt ALTER COLUMN error_text SET STATISTICS 0;
CREATE TABLE billing.outbox_backfill_type (
    destination_name text NOT NULL,
    type_pattern text NOT NULL,
    since timestamp with time zone
);
CREATE TABLE billing.outbox_destination (
    destination smallint NOT NULL,
    name text NOT NULL,
    CONSTRAINT outbox_destination_name_form CHECK ((name ~ '^[a-z][a-z0-9-]{0,62}$'::text)),
    CONSTRAINT outbox_destination_range CHECK (((destination >= 0) AND (destination <= 62)))
);
CREATE TABLE billing.outbox_route (
    type_pattern text NOT NULL,
    destination smallint NOT NULL,
    CONSTRAINT outbox_route_pattern_form CHECK (((type_pattern ~ '^[^*]{0,255}[*]?$'::text) AND (type_pattern <> ''::text)))
);
CREATE TABLE billing.outbox_route_history (
    type_pattern text NOT NULL,
    destination_name text NOT NULL,
    unwanted boolean DEFAULT false NOT NULL
);
CREATE VIEW billing.outbox_backfill_unrouted AS
 SELECT t.destination_name,
    t.type_pattern
   FROM billing.outbox_backfill_type t
  WHERE ((t.since IS NOT NULL) AND (NOT (EXISTS ( SELECT 1
           FROM (billing.outbox_route r
             JOIN billing.outbox_destination d ON ((d.destination = r.destination)))
          WHERE ((d.name = t.destination_name) AND ((r.type_pattern = t.type_pattern) OR (("right"(r.type_pattern, 1) = '*'::text) AND starts_with(t.type_pattern, "left"(r.type_pattern, '-1'::integer)))))))) AND ((NOT (EXISTS ( SELECT 1
           FROM (billing.outbox_route r
             JOIN billing.outbox_destination d ON ((d.destination = r.destination)))
          WHERE (d.name = t.destination_name)))) OR (EXISTS ( SELECT 1
           FROM billing.outbox_route_history h
          WHERE ((h.type_pattern = t.type_pattern) OR (("right"(h.type_pattern, 1) = '*'::text) AND starts_with(t.type_pattern, "left"(h.type_pattern, '-1'::integer))) OR (("right"(t.type_pattern, 1) = '*'::text) AND starts_with(h.type_pattern, "left"(t.type_pattern, '-1'::integer))))))));
CREATE VIEW billing.outbox_backfill_running AS
 SELECT b.destination_name,
    b.requested_at
   FROM billing.outbox_backfill b
  WHERE ((b.state = ANY (ARRAY['waiting'::text, 'reading'::text])) OR ((b.state = 'requested'::text) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_backfill_unrouted u
          WHERE (u.destination_name = b.destination_name))))));
CREATE TABLE billing.outbox_breaker (
    destination smallint NOT NULL,
    version bigint NOT NULL,
    failing_since timestamp with time zone,
    failures bigint DEFAULT 0 NOT NULL,
    lanes bigint DEFAULT 0 NOT NULL,
    opened_at timestamp with time zone,
    probes bigint DEFAULT 0 NOT NULL,
    probe_at timestamp with time zone,
    retry_at timestamp with time zone,
    requested boolean DEFAULT false NOT NULL,
    error_code text,
    error_text text,
    dispatch_held boolean DEFAULT false NOT NULL,
    crash_pause_until timestamp with time zone
)
WITH (fillfactor='50');
ALTER TABLE ONLY billing.outbox_breaker ALTER COLUMN error_text SET STATISTICS 0;
CREATE TABLE billing.outbox_breaker_hold (
    destination smallint NOT NULL,
    failing_since timestamp with time zone NOT NULL,
    probed_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE billing.outbox_build (
    build text NOT NULL,
    changes_routes boolean NOT NULL,
    starts_until timestamp with time zone,
    ended_at timestamp with time zone
);
CREATE TABLE billing.outbox_declared (
    build text NOT NULL,
    type_pattern text NOT NULL,
    name text NOT NULL,
    place text NOT NULL,
    lineage text NOT NULL,
    role text NOT NULL,
    move text,
    label text,
    inbox text DEFAULT ''::text NOT NULL,
    CONSTRAINT outbox_declared_role_known CHECK ((role = ANY (ARRAY['handler'::text, 'listener'::text, 'retired'::text, 'route'::text, 'owner'::text])))
);
CREATE TABLE billing.outbox_ended_listener (
    type_pattern text NOT NULL,
    destination_name text NOT NULL,
    build text NOT NULL,
    place text NOT NULL,
    lineage text NOT NULL,
    move text,
    label text NOT NULL,
    ended_at timestamp with time zone NOT NULL
);
CREATE TABLE billing.outbox_move (
    type_pattern text NOT NULL,
    move text NOT NULL,
    step bigint NOT NULL,
    destination_name text NOT NULL,
    places text NOT NULL,
    shared boolean NOT NULL,
    since timestamp with time zone
);
CREATE VIEW billing.outbox_runs_at AS
 SELECT DISTINCT d.build,
    d.type_pattern,
    COALESCE(m.destination_name, d.name) AS destination_name,
    d.place,
    d.role,
    d.lineage,
    d.move,
    d.label,
    d.name
   FROM (billing.outbox_declared d
     LEFT JOIN billing.outbox_move m ON (((m.type_pattern = d.type_pattern) AND (m.move = d.move) AND (m.since IS NOT NULL))))
  WHERE (d.role = ANY (ARRAY['handler'::text, 'listener'::text, 'retired'::text]));
CREATE VIEW billing.outbox_build_heir AS
 SELECT r.build,
    max(e.ended_at) AS ended_at
   FROM (billing.outbox_ended_listener e
     JOIN billing.outbox_runs_at r USING (type_pattern, destination_name, lineage))
  GROUP BY r.build;
CREATE TABLE billing.outbox_debt (
    type_pattern text NOT NULL,
    destination_name text NOT NULL,
    shared_name text NOT NULL,
    move text NOT NULL,
    place text NOT NULL,
    lineage text NOT NULL,
    owed_until timestamp with time zone NOT NULL
);
CREATE VIEW billing.outbox_debt_absent AS
 SELECT b.type_pattern,
    b.destination_name,
    b.shared_name,
    b.move,
    b.place,
    b.lineage,
    b.owed_until
   FROM billing.outbox_debt b
  WHERE (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_declared d
          WHERE ((d.type_pattern = b.type_pattern) AND ((d.move = b.move) OR ((d.move IS NULL) AND (d.name = b.shared_name) AND (d.lineage = b.lineage)))))));
CREATE TABLE billing.outbox_lane (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    head_sequence bigint NOT NULL,
    attempts integer DEFAULT 0 NOT NULL,
    empty_polls integer DEFAULT 0 NOT NULL,
    due_at timestamp with time zone NOT NULL,
    state "char" DEFAULT 'R'::"char" NOT NULL,
    lease_owner text,
    lease_token bigint DEFAULT 0 NOT NULL,
    error_code text,
    error_text text,
    failed_at timestamp with time zone,
    failing_since timestamp with time zone,
    spared boolean,
    expired_leases integer,
    accompanied_sequence bigint
)
WITH (fillfactor='80', autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
ALTER TABLE ONLY billing.outbox_lane ALTER COLUMN error_text SET STATISTICS 0;
ALTER TABLE ONLY billing.outbox_lane REPLICA IDENTITY FULL;
CREATE TABLE billing.outbox_message (
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destinations bigint NOT NULL,
    created_at timestamp with time zone NOT NULL,
    message_id uuid NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    company_id text,
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    message_type text NOT NULL,
    version text NOT NULL,
    origin text NOT NULL,
    correlation_id uuid NOT NULL,
    causation_id uuid,
    traceparent text,
    occurred_at timestamp with time zone NOT NULL,
    payload text NOT NULL,
    written_at timestamp with time zone
);
ALTER TABLE ONLY billing.outbox_message ALTER COLUMN payload SET STATISTICS 0;
ALTER TABLE ONLY billing.outbox_message ALTER COLUMN payload SET COMPRESSION lz4;
CREATE VIEW billing.outbox_debt_due AS
 WITH absent AS MATERIALIZED (
         SELECT e.type_pattern,
            e.destination_name,
            e.build,
            e.place,
            e.lineage,
            e.move,
            e.label,
            e.ended_at,
            ((substr(e.destination_name, 1, 24) || '-'::text) || e.label) AS own_name
           FROM billing.outbox_ended_listener e
          WHERE ((EXISTS ( SELECT 1
                   FROM billing.outbox_runs_at r
                  WHERE ((r.type_pattern = e.type_pattern) AND (r.destination_name = e.destination_name)))) AND (NOT (EXISTS ( SELECT 1
                   FROM billing.outbox_runs_at r
                  WHERE ((r.type_pattern = e.type_pattern) AND (r.destination_name = e.destination_name) AND ((r.lineage = e.lineage) OR (r.move = e.move)))))) AND (NOT (EXISTS ( SELECT 1
                   FROM billing.outbox_ended_listener o
                  WHERE ((o.type_pattern = e.type_pattern) AND (o.destination_name = e.destination_name) AND (o.lineage = e.lineage) AND (ROW(o.ended_at, o.build) > ROW(e.ended_at, e.build)))))))
        )
 SELECT a.type_pattern,
    a.own_name AS destination_name,
    a.destination_name AS shared_name,
    a.place,
    a.lineage,
    a.ended_at AS owed_until,
    COALESCE(( SELECT min(m.move) AS min
           FROM billing.outbox_move m
          WHERE ((m.type_pattern = a.type_pattern) AND ((m.move = a.move) OR ((a.move IS NULL) AND (m.destination_name = a.destination_name) AND (strpos((chr(10) || m.places), ((chr(10) || a.lineage) || chr(10))) > 0))))), ((a.own_name || '>'::text) || a.destination_name)) AS move
   FROM absent a
  WHERE (EXISTS ( SELECT 1
           FROM ((billing.outbox_destination t
             JOIN billing.outbox_lane l ON ((l.destination = t.destination)))
             JOIN billing.outbox_message g ON (((g.aggregate_id = l.aggregate_id) AND (g.aggregate_sequence >= l.head_sequence))))
          WHERE ((t.name = a.destination_name) AND (((g.destinations >> (t.destination)::integer) & (1)::bigint) = 1) AND (g.created_at <= a.ended_at) AND ((a.type_pattern = g.message_type) OR ((substr(a.type_pattern, length(a.type_pattern)) = '*'::text) AND ((substr(g.message_type, 1, (length(a.type_pattern) - 1)) || '*'::text) = a.type_pattern))))));
CREATE VIEW billing.outbox_debt_obstacle AS
 SELECT
        CASE
            WHEN (t.name IS NULL) THEN 'owed_unplaced'::text
            ELSE 'owed'::text
        END AS kind,
    b.type_pattern,
        CASE
            WHEN (t.name IS NULL) THEN b.shared_name
            ELSE t.name
        END AS destination_name,
    b.place
   FROM (billing.outbox_debt b
     LEFT JOIN billing.outbox_destination t ON ((t.name = b.destination_name)))
  WHERE ((NOT (EXISTS ( SELECT 1
           FROM billing.outbox_declared d
          WHERE ((d.type_pattern = b.type_pattern) AND (d.move = b.move))))) AND ((t.name IS NULL) OR (EXISTS ( SELECT 1
           FROM billing.outbox_lane l
          WHERE (l.destination = t.destination)))));
CREATE VIEW billing.outbox_debt_paid AS
 SELECT b.type_pattern,
    b.destination_name
   FROM billing.outbox_debt b
  WHERE
        CASE
            WHEN (EXISTS ( SELECT 1
               FROM billing.outbox_lane l
              WHERE (l.destination = ( SELECT t.destination
                       FROM billing.outbox_destination t
                      WHERE (t.name = b.destination_name))))) THEN false
            ELSE (NOT (EXISTS ( SELECT 1
               FROM ((billing.outbox_destination t
                 JOIN billing.outbox_lane l ON ((l.destination = t.destination)))
                 JOIN billing.outbox_message g ON (((g.aggregate_id = l.aggregate_id) AND (g.aggregate_sequence >= l.head_sequence))))
              WHERE ((t.name = b.shared_name) AND (((g.destinations >> (t.destination)::integer) & (1)::bigint) = 1) AND (g.created_at <= b.owed_until) AND ((b.type_pattern = g.message_type) OR ((substr(b.type_pattern, length(b.type_pattern)) = '*'::text) AND ((substr(g.message_type, 1, (length(b.type_pattern) - 1)) || '*'::text) = b.type_pattern)))))))
        END;
CREATE VIEW billing.outbox_move_current AS
 SELECT m.type_pattern,
    m.move,
    m.step,
    m.destination_name
   FROM billing.outbox_move m
  WHERE ((m.since IS NOT NULL) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_move n
          WHERE ((n.type_pattern = m.type_pattern) AND (n.move = m.move) AND (n.step > m.step) AND (n.since IS NOT NULL))))));
CREATE VIEW billing.outbox_declared_at AS
 SELECT d.build,
    d.type_pattern,
    d.name,
    d.place,
    d.role,
    d.move,
    COALESCE(c.destination_name, d.name) AS destination_name
   FROM (billing.outbox_declared d
     LEFT JOIN billing.outbox_move_current c ON (((c.type_pattern = d.type_pattern) AND (c.move = d.move))));
CREATE TABLE billing.outbox_declared_schedule (
    build text NOT NULL,
    name text NOT NULL,
    cron text NOT NULL,
    time_zone text NOT NULL,
    message_type text NOT NULL,
    destinations text NOT NULL,
    since timestamp with time zone NOT NULL
);
CREATE UNLOGGED TABLE billing.outbox_deferred_counter (
    aggregate_id bigint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE billing.outbox_delayed (
    message_id uuid NOT NULL,
    due_at timestamp with time zone NOT NULL,
    written_at timestamp with time zone NOT NULL,
    destinations bigint NOT NULL,
    replacements bigint DEFAULT 0 NOT NULL,
    revision bigint DEFAULT 1 NOT NULL,
    id_taken boolean DEFAULT false NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    delay_key text COLLATE pg_catalog."C",
    company_id text,
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    message_type text NOT NULL,
    version text NOT NULL,
    origin text NOT NULL,
    correlation_id uuid NOT NULL,
    causation_id uuid,
    traceparent text,
    occurred_at timestamp with time zone NOT NULL,
    payload text NOT NULL,
    schedule text
)
WITH (autovacuum_vacuum_scale_factor='0.02', autovacuum_vacuum_threshold='2000', autovacuum_analyze_scale_factor='0.02');
ALTER TABLE ONLY billing.outbox_delayed ALTER COLUMN payload SET STATISTICS 0;
CREATE TABLE billing.outbox_delivery (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    sequence_from bigint NOT NULL,
    sequence_to bigint NOT NULL,
    delivered_at timestamp with time zone NOT NULL
);
CREATE VIEW billing.outbox_delivered AS
 SELECT y.aggregate_id,
    y.destination,
    y.sequence_from,
    y.delivered_at,
    m.aggregate_sequence,
    m.message_id,
    m.tenant_id,
    m.aggregate_type,
    m.aggregate_key
   FROM (billing.outbox_delivery y
     JOIN billing.outbox_message m ON (((m.aggregate_id = y.aggregate_id) AND ((m.aggregate_sequence >= y.sequence_from) AND (m.aggregate_sequence <= y.sequence_to)))))
  WHERE (((m.destinations >> (y.destination)::integer) & (1)::bigint) = 1);
CREATE TABLE billing.outbox_lost (
    destination smallint NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL
);
CREATE TABLE billing.outbox_service_change (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    credential text NOT NULL,
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    company_id text NOT NULL COLLATE pg_catalog."C",
    operation text NOT NULL COLLATE pg_catalog."C",
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_service_change_action_known CHECK ((action = ANY (ARRAY['trilha.service-grant.granted'::text, 'trilha.service-grant.revoked'::text]))),
    CONSTRAINT outbox_service_change_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_worker (
    worker text NOT NULL,
    destinations text NOT NULL,
    threads bigint NOT NULL,
    started_at timestamp with time zone NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    expected_by timestamp with time zone NOT NULL,
    drain_at timestamp with time zone,
    drain_user text,
    drain_reason text,
    holds jsonb DEFAULT '{}'::jsonb NOT NULL,
    tenant_quota bigint,
    quota_per_thread boolean,
    hung_calls jsonb,
    has_ledger boolean,
    build text,
    limits jsonb
)
WITH (fillfactor='50');
CREATE VIEW billing.outbox_destination_unused AS
 SELECT d.destination
   FROM billing.outbox_destination d
  WHERE ((NOT (EXISTS ( SELECT
           FROM billing.outbox_route r
          WHERE (r.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_worker w
          WHERE ((d.name = ANY (string_to_array(w.destinations, ', '::text))) AND (w.expected_by >= (now() - '1 day'::interval)))))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_lane l
          WHERE (l.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_lost x
          WHERE (x.destination = d.destination)))) AND (NOT (EXISTS ( SELECT
           FROM billing.outbox_service_change c
          WHERE ((c.destination = d.destination) AND (c.action = 'trilha.service-grant.granted'::text) AND (NOT (EXISTS ( SELECT
                   FROM billing.outbox_service_change n
                  WHERE ((n.id > c.id) AND ((n.credential = c.credential) AND (n.destination = c.destination) AND (n.tenant_id = c.tenant_id) AND (n.company_id = c.company_id) AND (n.operation = c.operation)))))))))));
CREATE TABLE billing.outbox_duty (
    role_name text NOT NULL,
    duty text NOT NULL,
    granted boolean DEFAULT true NOT NULL
);
CREATE TABLE billing.outbox_former_destination (
    destination smallint NOT NULL,
    retired_at timestamp with time zone NOT NULL,
    name text NOT NULL
);
CREATE TABLE billing.outbox_handler (
    destination smallint NOT NULL,
    guarantee text NOT NULL,
    because text,
    worker text NOT NULL,
    declared_at timestamp with time zone NOT NULL,
    CONSTRAINT outbox_handler_guarantee_known CHECK ((guarantee = ANY (ARRAY['atomic'::text, 'durable'::text, 'best effort'::text]))),
    CONSTRAINT outbox_handler_reason_given CHECK (((guarantee <> 'best effort'::text) OR (because <> ''::text)))
);
CREATE VIEW billing.outbox_handler_count AS
 SELECT d.build,
    d.type_pattern,
    d.destination_name,
    count(*) AS handlers
   FROM billing.outbox_declared_at d
  WHERE (d.role = ANY (ARRAY['handler'::text, 'listener'::text]))
  GROUP BY d.build, d.type_pattern, d.destination_name;
CREATE TABLE billing.outbox_known_handler (
    type_pattern text NOT NULL,
    name text NOT NULL,
    place text NOT NULL,
    is_latest boolean NOT NULL,
    lineage text NOT NULL,
    inbox text DEFAULT ''::text NOT NULL,
    is_retired boolean DEFAULT false NOT NULL,
    is_newest boolean DEFAULT false NOT NULL,
    digests text DEFAULT ''::text NOT NULL,
    ended_at timestamp with time zone
);
CREATE VIEW billing.outbox_known_as AS
 SELECT d.build,
    d.type_pattern,
    d.name,
    d.place,
    d.role,
    k.name AS known_name,
    k.place AS known_place,
    k.ended_at
   FROM (billing.outbox_declared d
     JOIN billing.outbox_known_handler k ON (((k.type_pattern = d.type_pattern) AND (k.lineage = d.lineage))))
  WHERE ((k.name = d.name) OR (EXISTS ( SELECT 1
           FROM (billing.outbox_move own
             JOIN billing.outbox_move m ON (((m.type_pattern = own.type_pattern) AND (m.move = own.move))))
          WHERE ((own.type_pattern = d.type_pattern) AND (own.destination_name = d.name) AND (m.destination_name = k.name) AND (strpos((chr(10) || own.places), ((chr(10) || d.lineage) || chr(10))) > 0)))));
CREATE VIEW billing.outbox_handler_end_due AS
 SELECT k.type_pattern,
    k.name,
    k.place
   FROM billing.outbox_known_handler k
  WHERE ((k.ended_at IS NULL) AND (EXISTS ( SELECT 1
           FROM (billing.outbox_declared d
             LEFT JOIN billing.outbox_move m ON (((m.type_pattern = d.type_pattern) AND (m.move = d.move))))
          WHERE ((d.type_pattern = k.type_pattern) AND (COALESCE(m.destination_name, d.name) = k.name) AND (d.role = ANY (ARRAY['listener'::text, 'retired'::text]))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_known_as a
          WHERE ((a.type_pattern = k.type_pattern) AND (a.known_name = k.name) AND (a.known_place = k.place) AND (a.role = ANY (ARRAY['handler'::text, 'listener'::text])))))));
CREATE TABLE billing.outbox_handler_place (
    module text NOT NULL,
    message_type text NOT NULL,
    handler text NOT NULL,
    destination text NOT NULL,
    moving_from text NOT NULL,
    fault text,
    fault_at timestamp with time zone
);
CREATE SEQUENCE billing.outbox_highest_purged
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE billing.outbox_identity_change (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    generation bigint NOT NULL,
    after_step bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    previous text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone
);
CREATE TABLE billing.outbox_import (
    name text NOT NULL,
    holder text NOT NULL,
    mapping jsonb NOT NULL,
    cut text,
    "position" text,
    total bigint NOT NULL,
    imported bigint DEFAULT 0 NOT NULL,
    digest numeric DEFAULT 0 NOT NULL,
    started_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    finished_at timestamp with time zone,
    closed boolean DEFAULT false NOT NULL,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_import_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_import_aggregate (
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    aggregate_type text NOT NULL COLLATE pg_catalog."C",
    aggregate_key text NOT NULL COLLATE pg_catalog."C",
    name text NOT NULL,
    imported bigint NOT NULL
);
CREATE TABLE billing.outbox_jump_rule (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    distance bigint,
    announced_until timestamp with time zone,
    user_name text NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_jump_rule_distance CHECK ((distance > 0))
);
CREATE TABLE billing.outbox_known_address (
    database_id oid NOT NULL,
    address text NOT NULL COLLATE pg_catalog."C",
    server_started_at timestamp with time zone NOT NULL
);
CREATE TABLE billing.outbox_lane_key (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL
)
WITH (autovacuum_vacuum_scale_factor='0', autovacuum_vacuum_threshold='2000', autovacuum_vacuum_cost_delay='0');
CREATE SEQUENCE billing.outbox_lease_token
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE billing.outbox_ledger_check (
    id smallint NOT NULL,
    erases boolean NOT NULL,
    epoch text,
    at timestamp with time zone NOT NULL,
    loss_accepted_by text,
    reason text,
    CONSTRAINT outbox_ledger_check_one CHECK ((id = 1))
);
CREATE TABLE billing.outbox_operation (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    destination smallint,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    message_id uuid,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    reconciliation text,
    CONSTRAINT outbox_operation_destination_named CHECK (((destination IS NOT NULL) OR (action = ANY (ARRAY['trilha.outbox-message.corrected'::text, 'trilha.outbox-message.revealed'::text])))),
    CONSTRAINT outbox_operation_discard_reconciled CHECK (((action <> 'trilha.outbox-message.discarded'::text) OR (reconciliation <> ''::text))),
    CONSTRAINT outbox_operation_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
ALTER TABLE ONLY billing.outbox_operation ALTER COLUMN reconciliation SET STATISTICS 0;
CREATE VIEW billing.outbox_message_settled AS
 SELECT m.aggregate_id,
    m.aggregate_sequence,
    m.created_at,
    COALESCE(( SELECT max(COALESCE(( SELECT 'infinity'::timestamp with time zone AS timestamptz
                   FROM billing.outbox_lost x
                  WHERE ((x.destination = d.destination) AND (x.aggregate_id = m.aggregate_id) AND (x.aggregate_sequence = m.aggregate_sequence))), ( SELECT o.at
                   FROM billing.outbox_operation o
                  WHERE ((o.aggregate_id = m.aggregate_id) AND (o.aggregate_sequence = m.aggregate_sequence) AND (o.destination = d.destination) AND (o.action = 'trilha.outbox-message.discarded'::text))), ( SELECT y.delivered_at
                   FROM billing.outbox_delivery y
                  WHERE ((y.aggregate_id = m.aggregate_id) AND (y.destination = d.destination) AND (y.sequence_from <= m.aggregate_sequence) AND (y.sequence_to >= m.aggregate_sequence))
                  ORDER BY y.sequence_from DESC
                 LIMIT 1), m.created_at)) AS max
           FROM billing.outbox_destination d
          WHERE (((m.destinations >> (d.destination)::integer) & (1)::bigint) = 1)), '-infinity'::timestamp with time zone) AS settled_at
   FROM billing.outbox_message m;
CREATE TABLE billing.outbox_migration (
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
);
CREATE TABLE billing.outbox_pause (
    destination smallint NOT NULL,
    paused_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE VIEW billing.outbox_route_named AS
 SELECT r.type_pattern,
    r.destination,
    t.name AS destination_name
   FROM (billing.outbox_route r
     JOIN billing.outbox_destination t ON ((t.destination = r.destination)));
CREATE TABLE billing.outbox_tenant_pause (
    destination smallint NOT NULL,
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    paused_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL,
    everywhere boolean DEFAULT false NOT NULL
);
CREATE VIEW billing.outbox_move_due AS
 SELECT m.type_pattern,
    m.move,
    m.step,
    m.destination_name
   FROM ((billing.outbox_move m
     JOIN billing.outbox_move_current c ON (((c.type_pattern = m.type_pattern) AND (c.move = m.move) AND (c.step = (m.step - 1)))))
     LEFT JOIN billing.outbox_destination former ON ((former.name = c.destination_name)))
  WHERE ((m.since IS NULL) AND (EXISTS ( SELECT 1
           FROM (billing.outbox_declared d
             JOIN billing.outbox_build b ON ((b.build = d.build)))
          WHERE ((d.type_pattern = m.type_pattern) AND (d.move = m.move) AND (d.name = m.destination_name) AND (((d.role = 'handler'::text) AND b.changes_routes) OR (EXISTS ( SELECT 1
                   FROM billing.outbox_route_named r
                  WHERE ((r.type_pattern = m.type_pattern) AND (r.destination_name = m.destination_name)))))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_declared older
          WHERE ((older.type_pattern = m.type_pattern) AND (older.role = ANY (ARRAY['handler'::text, 'listener'::text, 'retired'::text])) AND ((older.name = c.destination_name) OR (older.move = m.move)) AND (NOT (EXISTS ( SELECT 1
                   FROM billing.outbox_declared d
                  WHERE ((d.build = older.build) AND (d.type_pattern = m.type_pattern) AND (d.move = m.move) AND (d.name = m.destination_name))))))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_pause p
          WHERE (p.destination = former.destination)))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_backfill k
          WHERE ((k.destination_name = c.destination_name) AND (k.state <> 'ended'::text))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_tenant_pause p
          WHERE ((p.destination = former.destination) AND (NOT p.everywhere))))) AND ((NOT (EXISTS ( SELECT 1
           FROM billing.outbox_service_change s
          WHERE (s.destination = former.destination)))) OR (EXISTS ( SELECT 1
           FROM (billing.outbox_service_change s
             JOIN billing.outbox_destination t ON ((t.destination = s.destination)))
          WHERE (t.name = m.destination_name)))));
CREATE VIEW billing.outbox_move_obstacle AS
 SELECT d.build,
    m.type_pattern,
    m.destination_name,
    c.destination_name AS former_name,
        CASE
            WHEN ((EXISTS ( SELECT 1
               FROM billing.outbox_pause p
              WHERE (p.destination = former.destination))) OR (EXISTS ( SELECT 1
               FROM billing.outbox_tenant_pause p
              WHERE ((p.destination = former.destination) AND (NOT p.everywhere))))) THEN 'move_paused'::text
            WHEN ((NOT ((d.role = 'handler'::text) AND b.changes_routes)) AND (NOT (EXISTS ( SELECT 1
               FROM billing.outbox_route_named r
              WHERE ((r.type_pattern = m.type_pattern) AND (r.destination_name = m.destination_name)))))) THEN 'move_unrouted'::text
            WHEN ((EXISTS ( SELECT 1
               FROM billing.outbox_service_change s
              WHERE (s.destination = former.destination))) AND (NOT (EXISTS ( SELECT 1
               FROM (billing.outbox_service_change s
                 JOIN billing.outbox_destination t ON ((t.destination = s.destination)))
              WHERE (t.name = m.destination_name))))) THEN 'move_ungranted'::text
            ELSE NULL::text
        END AS kind
   FROM ((((billing.outbox_move m
     JOIN billing.outbox_declared d ON (((d.type_pattern = m.type_pattern) AND (d.move = m.move) AND (d.name = m.destination_name))))
     JOIN billing.outbox_build b ON ((b.build = d.build)))
     JOIN billing.outbox_move_current c ON (((c.type_pattern = m.type_pattern) AND (c.move = m.move) AND (c.step = (m.step - 1)))))
     LEFT JOIN billing.outbox_destination former ON ((former.name = c.destination_name)))
  WHERE (m.since IS NULL);
ALTER TABLE billing.outbox_operation ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_operation_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_path (
    type_pattern text NOT NULL,
    holder text NOT NULL,
    held_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL,
    importing boolean DEFAULT false NOT NULL,
    CONSTRAINT outbox_path_holder_form CHECK (((char_length(holder) >= 1) AND (char_length(holder) <= 100))),
    CONSTRAINT outbox_path_pattern_form CHECK (((type_pattern ~ '^[^*]{0,255}[*]?$'::text) AND (type_pattern <> ''::text))),
    CONSTRAINT outbox_path_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_purge_queue (
    stage text NOT NULL,
    at timestamp with time zone NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL
);
CREATE TABLE billing.outbox_purge_schedule (
    id smallint NOT NULL,
    at timestamp with time zone NOT NULL,
    settings text NOT NULL,
    CONSTRAINT outbox_purge_schedule_id_check CHECK ((id = 1))
);
CREATE TABLE billing.outbox_purged (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    last_sequence bigint NOT NULL,
    delivered_at timestamp with time zone
);
CREATE TABLE billing.outbox_upkeep (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    subject text NOT NULL,
    older_than timestamp with time zone,
    row_count bigint,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_upkeep_action_known CHECK ((action = ANY (ARRAY['trilha.outbox-worker.drained'::text, 'trilha.outbox-message.purged'::text, 'trilha.inbox-message.purged'::text, 'trilha.outbox-path.held'::text, 'trilha.outbox-path.taken'::text, 'trilha.outbox-message.imported'::text, 'trilha.outbox-destination.paused'::text, 'trilha.outbox-destination.resumed'::text, 'trilha.outbox-destination.probed'::text, 'trilha.outbox-delayed.cancelled'::text, 'trilha.outbox-receipt.purged'::text, 'trilha.outbox-aggregate.purged'::text, 'trilha.inbox-mark.purged'::text]))),
    CONSTRAINT outbox_upkeep_purge_counted CHECK (((action !~~ '%.purged'::text) OR ((older_than IS NOT NULL) AND (row_count IS NOT NULL)))),
    CONSTRAINT outbox_upkeep_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE VIEW billing.outbox_purged_last AS
 SELECT p.aggregate_id,
    p.destination,
    p.last_sequence,
    COALESCE(( SELECT
                CASE
                    WHEN (y.sequence_to >= p.last_sequence) THEN y.delivered_at
                    ELSE NULL::timestamp with time zone
                END AS "case"
           FROM billing.outbox_delivery y
          WHERE ((y.aggregate_id = p.aggregate_id) AND (y.destination = p.destination) AND (y.sequence_from <= p.last_sequence))
          ORDER BY y.sequence_from DESC
         LIMIT 1), p.delivered_at, ( SELECT max(u.older_than) AS max
           FROM billing.outbox_upkeep u
          WHERE (u.action = 'trilha.outbox-message.purged'::text))) AS delivered_at,
    (EXISTS ( SELECT
           FROM billing.outbox_lost x
          WHERE ((x.destination = p.destination) AND (x.aggregate_id = p.aggregate_id) AND (x.aggregate_sequence <= p.last_sequence)))) AS lost
   FROM billing.outbox_purged p;
CREATE TABLE billing.outbox_rate (
    destination_name text NOT NULL COLLATE pg_catalog."C",
    tenant_id text NOT NULL COLLATE pg_catalog."C",
    expires_at timestamp with time zone NOT NULL,
    throttled boolean NOT NULL,
    claimed_at timestamp with time zone NOT NULL,
    messages bigint NOT NULL
);
CREATE TABLE billing.outbox_receipt (
    id bigint NOT NULL,
    message_id uuid NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    destination smallint NOT NULL,
    revision bigint NOT NULL,
    fact text NOT NULL,
    operation_id text,
    stated_at timestamp with time zone NOT NULL,
    recorded_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    source text NOT NULL,
    user_name text NOT NULL,
    note text,
    CONSTRAINT outbox_receipt_fact_known CHECK ((fact = ANY (ARRAY['Received'::text, 'Applied'::text, 'Refused'::text, 'Unknown'::text, 'Conflict'::text]))),
    CONSTRAINT outbox_receipt_source_known CHECK ((source = ANY (ARRAY['operator'::text, 'query'::text, 'callback'::text, 'correction'::text]))),
    CONSTRAINT outbox_receipt_user_given CHECK ((user_name <> ''::text))
);
ALTER TABLE ONLY billing.outbox_receipt ALTER COLUMN note SET STATISTICS 0;
ALTER TABLE billing.outbox_receipt ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_receipt_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_renumbered (
    aggregate_id bigint NOT NULL,
    destination smallint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    sent_sequence bigint NOT NULL,
    refused_sequence bigint NOT NULL,
    step bigint NOT NULL
);
CREATE TABLE billing.outbox_restore_step (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    last_grant bigint,
    destination text,
    unsettled bigint,
    missing bigint,
    highest_sequence bigint,
    grants text,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL
);
CREATE VIEW billing.outbox_restore_open AS
 SELECT s.id,
    s.at,
    s.user_name,
    s.newest_at,
    s.last_grant
   FROM billing.outbox_restore_step s
  WHERE ((s.action = 'started'::text) AND (s.id = ( SELECT max(x.id) AS max
           FROM billing.outbox_restore_step x
          WHERE (x.action = ANY (ARRAY['started'::text, 'finished'::text])))));
CREATE VIEW billing.outbox_restore_grant AS
 SELECT c.credential,
    c.destination,
    c.tenant_id,
    c.company_id,
    c.operation
   FROM (billing.outbox_restore_open o
     JOIN billing.outbox_service_change c ON (((c.id <= o.last_grant) AND (c.action = 'trilha.service-grant.granted'::text))))
  WHERE (NOT (EXISTS ( SELECT
           FROM billing.outbox_service_change n
          WHERE ((n.id > c.id) AND ((n.credential = c.credential) AND (n.destination = c.destination) AND (n.tenant_id = c.tenant_id) AND (n.company_id = c.company_id) AND (n.operation = c.operation))))));
CREATE TABLE billing.outbox_retention (
    id smallint NOT NULL,
    retry_ms bigint NOT NULL,
    CONSTRAINT outbox_retention_id_check CHECK ((id = 1)),
    CONSTRAINT outbox_retention_retry_ms_check CHECK ((retry_ms >= 0))
);
CREATE VIEW billing.outbox_retiring AS
 SELECT d.build,
    d.type_pattern,
    d.name,
    d.place,
    ( SELECT min(a.ended_at) AS min
           FROM billing.outbox_known_as a
          WHERE ((a.build = d.build) AND (a.type_pattern = d.type_pattern) AND (a.name = d.name) AND (a.place = d.place))) AS ended_at
   FROM billing.outbox_declared d
  WHERE ((d.role = 'retired'::text) AND ((d.label IS NOT NULL) OR (EXISTS ( SELECT 1
           FROM billing.outbox_declared other
          WHERE ((other.type_pattern = d.type_pattern) AND (other.name = d.name) AND (other.role = 'listener'::text) AND (other.lineage <> d.lineage))))));
CREATE TABLE billing.outbox_revision (
    message_id uuid NOT NULL,
    aggregate_id bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    revision bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    diff text NOT NULL,
    accepted text,
    payload text,
    refused_by bigint,
    CONSTRAINT outbox_revision_from_two CHECK ((revision >= 2)),
    CONSTRAINT outbox_revision_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
ALTER TABLE ONLY billing.outbox_revision ALTER COLUMN payload SET STATISTICS 0;
CREATE VIEW billing.outbox_route_wanted AS
 SELECT d.build,
    d.type_pattern,
    d.destination_name
   FROM billing.outbox_declared_at d
  WHERE (d.role = ANY (ARRAY['handler'::text, 'route'::text]));
CREATE VIEW billing.outbox_route_due AS
 SELECT r.type_pattern,
    r.destination,
    r.destination_name
   FROM (( SELECT h.type_pattern,
            h.destination_name,
            false AS every_type
           FROM billing.outbox_route_history h
          WHERE h.unwanted
        UNION ALL
         SELECT d.type_pattern,
            COALESCE(m.destination_name, d.name) AS "coalesce",
            (d.role = 'owner'::text)
           FROM ((billing.outbox_declared d
             JOIN billing.outbox_build b ON (((b.build = d.build) AND b.changes_routes)))
             LEFT JOIN billing.outbox_move m ON (((m.type_pattern = d.type_pattern) AND (m.move = d.move) AND (m.since IS NOT NULL))))
          WHERE (((d.role = ANY (ARRAY['retired'::text, 'owner'::text])) AND (d.label IS NULL)) OR ((d.role = 'handler'::text) AND (d.move IS NOT NULL)))) asked
     JOIN billing.outbox_route_named r ON (((r.destination_name = asked.destination_name) AND (asked.every_type OR (r.type_pattern = asked.type_pattern)))))
  WHERE (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_route_wanted w
          WHERE ((w.type_pattern = r.type_pattern) AND (w.destination_name = r.destination_name)))));
CREATE VIEW billing.outbox_route_missing AS
 SELECT w.build,
    w.type_pattern,
    w.destination_name,
        CASE
            WHEN (h.type_pattern IS NULL) THEN 'missing'::text
            ELSE 'removed'::text
        END AS kind
   FROM (billing.outbox_route_wanted w
     LEFT JOIN billing.outbox_route_history h ON (((h.type_pattern = w.type_pattern) AND (h.destination_name = w.destination_name))))
  WHERE ((NOT (EXISTS ( SELECT 1
           FROM billing.outbox_route_named r
          WHERE ((r.type_pattern = w.type_pattern) AND (r.destination_name = w.destination_name))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_route_named r
          WHERE ((r.destination_name = w.destination_name) AND (r.type_pattern ~~ '%*'::text) AND ((substr(w.type_pattern, 1, (length(r.type_pattern) - 1)) || '*'::text) = r.type_pattern) AND (NOT (EXISTS ( SELECT 1
                   FROM billing.outbox_declared o
                  WHERE ((o.build = w.build) AND (o.role = 'owner'::text) AND (o.name = r.destination_name) AND (NOT (r.type_pattern IN ( SELECT k.type_pattern
                           FROM billing.outbox_route_wanted k
                          WHERE (k.destination_name = r.destination_name)))))))))))));
CREATE VIEW billing.outbox_route_surplus AS
 SELECT d.build,
    r.type_pattern,
    r.destination_name
   FROM (((billing.outbox_build b
     JOIN billing.outbox_declared d ON ((d.build = b.build)))
     LEFT JOIN billing.outbox_move m ON (((m.type_pattern = d.type_pattern) AND (m.move = d.move) AND (m.since IS NOT NULL))))
     JOIN billing.outbox_route_named r ON (((r.destination_name = COALESCE(m.destination_name, d.name)) AND ((d.role = 'owner'::text) OR (r.type_pattern = d.type_pattern)))))
  WHERE ((NOT b.changes_routes) AND ((d.role = ANY (ARRAY['retired'::text, 'owner'::text])) OR ((d.role = 'handler'::text) AND (d.move IS NOT NULL))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_route_wanted w
          WHERE ((w.type_pattern = r.type_pattern) AND (w.destination_name = r.destination_name))))) AND (NOT (EXISTS ( SELECT 1
           FROM billing.outbox_move n
          WHERE ((n.type_pattern = r.type_pattern) AND (n.destination_name = r.destination_name) AND (n.since IS NULL))))));
CREATE TABLE billing.outbox_routing (
    lowest text NOT NULL COLLATE pg_catalog."C",
    destinations bigint,
    minimum_sequence bigint DEFAULT 1 NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL
);
CREATE TABLE billing.outbox_schedule (
    name text NOT NULL,
    cron text NOT NULL,
    time_zone text NOT NULL,
    id_seed uuid NOT NULL,
    done_until timestamp with time zone NOT NULL,
    next_at timestamp with time zone,
    last_at timestamp with time zone,
    last_message_id uuid,
    awaited_message_id uuid,
    succeeded_at timestamp with time zone
);
ALTER TABLE billing.outbox_service_change ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_service_change_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE billing.outbox_state (
    id smallint NOT NULL,
    dispatch_held boolean DEFAULT false NOT NULL,
    minimum_sequence bigint DEFAULT 1 NOT NULL,
    lane_keys boolean DEFAULT false NOT NULL,
    outbox_id bigint DEFAULT 1 NOT NULL,
    first_sequence bigint DEFAULT 1 NOT NULL,
    CONSTRAINT outbox_state_one CHECK ((id = 1))
);
CREATE TABLE billing.outbox_step_writer (
    step bigint NOT NULL,
    written_by text NOT NULL
);
CREATE TABLE billing.outbox_subject_erasure (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    erased_us bigint NOT NULL
);
CREATE TABLE billing.outbox_subject_search (
    id uuid NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    subject_id text,
    user_name text NOT NULL,
    database_role text DEFAULT SESSION_USER NOT NULL,
    reason text NOT NULL,
    CONSTRAINT outbox_subject_search_reason_given CHECK (((reason <> ''::text) AND (user_name <> ''::text)))
);
CREATE TABLE billing.outbox_total (
    id smallint NOT NULL,
    sent bigint NOT NULL,
    failed bigint NOT NULL,
    dead_letters bigint NOT NULL,
    fenced bigint NOT NULL,
    CONSTRAINT outbox_total_one CHECK ((id = 1))
)
WITH (fillfactor='50');
CREATE TABLE billing.outbox_transition (
    destination_name text NOT NULL
);
CREATE VIEW billing.outbox_transition_due AS
 SELECT m.destination_name
   FROM billing.outbox_move m
  WHERE (EXISTS ( SELECT 1
           FROM billing.outbox_declared d
          WHERE ((d.type_pattern = m.type_pattern) AND (d.move = m.move))))
UNION
 SELECT b.destination_name
   FROM billing.outbox_debt b
UNION
 SELECT b.shared_name AS destination_name
   FROM billing.outbox_debt b
UNION
 SELECT r.name AS destination_name
   FROM billing.outbox_retiring r
UNION
 SELECT c.destination_name
   FROM billing.outbox_handler_count c
  GROUP BY c.type_pattern, c.destination_name
 HAVING (min(c.handlers) <> max(c.handlers));
ALTER TABLE billing.outbox_upkeep ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME billing.outbox_upkeep_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE SEQUENCE billing.outbox_wal_record
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;
CREATE VIEW billing.producer_outbox AS
 SELECT m.tenant_id,
    m.aggregate_type,
    m.aggregate_key,
    m.aggregate_sequence,
    m.message_id,
    m.message_type,
    d.name AS destination,
        CASE
            WHEN (o.id IS NOT NULL) THEN 'Discarded'::text
            WHEN ((l.aggregate_id IS NULL) OR (m.aggregate_sequence < l.head_sequence)) THEN 'Dispatched'::text
            WHEN (m.aggregate_sequence > l.head_sequence) THEN 'Pending'::text
            WHEN (l.state = 'X'::"char") THEN 'DeadLettered'::text
            WHEN ((l.state = 'L'::"char") AND (l.due_at > clock_timestamp())) THEN 'Dispatching'::text
            WHEN (l.attempts > 0) THEN 'Failed'::text
            ELSE 'Pending'::text
        END AS status,
        CASE
            WHEN (m.aggregate_sequence = l.head_sequence) THEN (l.attempts)::bigint
            ELSE NULL::bigint
        END AS attempts,
        CASE
            WHEN ((m.aggregate_sequence = l.head_sequence) AND (l.state = 'R'::"char")) THEN l.due_at
            ELSE NULL::timestamp with time zone
        END AS next_attempt_at,
        CASE
            WHEN ((m.aggregate_sequence = l.head_sequence) AND (l.state = 'L'::"char")) THEN l.due_at
            ELSE NULL::timestamp with time zone
        END AS lease_until,
    m.created_at
   FROM (((billing.outbox_message m
     CROSS JOIN billing.outbox_destination d)
     LEFT JOIN billing.outbox_operation o ON (((o.aggregate_id = m.aggregate_id) AND (o.aggregate_sequence = m.aggregate_sequence) AND (o.destination = d.destination) AND (o.action = 'trilha.outbox-message.discarded'::text))))
     LEFT JOIN billing.outbox_lane l ON (((l.destination = d.destination) AND (l.tenant_id = m.tenant_id) AND (l.aggregate_id = m.aggregate_id))))
  WHERE ((((m.destinations >> (d.destination)::integer) & (1)::bigint) = 1) OR (o.id IS NOT NULL));
ALTER TABLE ONLY billing.inbox_last_purge
    ADD CONSTRAINT inbox_last_purge_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.inbox_message
    ADD CONSTRAINT inbox_message_pkey PRIMARY KEY (tenant_id, consumer, message_id);
ALTER TABLE ONLY billing.inbox_order
    ADD CONSTRAINT inbox_order_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.inbox_purged
    ADD CONSTRAINT inbox_purged_pkey PRIMARY KEY (tenant_id, consumer, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.inbox_repeat
    ADD CONSTRAINT inbox_repeat_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_aggregate
    ADD CONSTRAINT outbox_aggregate_pkey PRIMARY KEY (tenant_id, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.outbox_answer
    ADD CONSTRAINT outbox_answer_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination);
ALTER TABLE ONLY billing.outbox_attempt
    ADD CONSTRAINT outbox_attempt_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, destination, attempt);
ALTER TABLE ONLY billing.outbox_backfill
    ADD CONSTRAINT outbox_backfill_pkey PRIMARY KEY (destination_name);
ALTER TABLE ONLY billing.outbox_backfill_type
    ADD CONSTRAINT outbox_backfill_type_pkey PRIMARY KEY (destination_name, type_pattern);
ALTER TABLE ONLY billing.outbox_breaker_hold
    ADD CONSTRAINT outbox_breaker_hold_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_breaker
    ADD CONSTRAINT outbox_breaker_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_build
    ADD CONSTRAINT outbox_build_pkey PRIMARY KEY (build);
ALTER TABLE ONLY billing.outbox_debt
    ADD CONSTRAINT outbox_debt_pkey PRIMARY KEY (type_pattern, destination_name);
ALTER TABLE ONLY billing.outbox_declared
    ADD CONSTRAINT outbox_declared_pkey PRIMARY KEY (build, type_pattern, name, place, role);
ALTER TABLE ONLY billing.outbox_declared_schedule
    ADD CONSTRAINT outbox_declared_schedule_pkey PRIMARY KEY (build, name);
ALTER TABLE ONLY billing.outbox_deferred_counter
    ADD CONSTRAINT outbox_deferred_counter_pkey PRIMARY KEY (aggregate_id);
ALTER TABLE ONLY billing.outbox_delayed
    ADD CONSTRAINT outbox_delayed_pkey PRIMARY KEY (message_id);
ALTER TABLE ONLY billing.outbox_delivery
    ADD CONSTRAINT outbox_delivery_pkey PRIMARY KEY (aggregate_id, destination, sequence_from);
ALTER TABLE ONLY billing.outbox_destination
    ADD CONSTRAINT outbox_destination_name_key UNIQUE (name);
ALTER TABLE ONLY billing.outbox_destination
    ADD CONSTRAINT outbox_destination_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_duty
    ADD CONSTRAINT outbox_duty_pkey PRIMARY KEY (role_name, duty);
ALTER TABLE ONLY billing.outbox_ended_listener
    ADD CONSTRAINT outbox_ended_listener_pkey PRIMARY KEY (type_pattern, destination_name, build, place);
ALTER TABLE ONLY billing.outbox_former_destination
    ADD CONSTRAINT outbox_former_destination_pkey PRIMARY KEY (destination, retired_at);
ALTER TABLE ONLY billing.outbox_handler
    ADD CONSTRAINT outbox_handler_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_handler_place
    ADD CONSTRAINT outbox_handler_place_pkey PRIMARY KEY (module, message_type, handler);
ALTER TABLE ONLY billing.outbox_identity_change
    ADD CONSTRAINT outbox_identity_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_import_aggregate
    ADD CONSTRAINT outbox_import_aggregate_pkey PRIMARY KEY (tenant_id, aggregate_type, aggregate_key);
ALTER TABLE ONLY billing.outbox_import
    ADD CONSTRAINT outbox_import_pkey PRIMARY KEY (name);
ALTER TABLE ONLY billing.outbox_jump_rule
    ADD CONSTRAINT outbox_jump_rule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_known_address
    ADD CONSTRAINT outbox_known_address_pkey PRIMARY KEY (database_id, address);
ALTER TABLE ONLY billing.outbox_known_handler
    ADD CONSTRAINT outbox_known_handler_pkey PRIMARY KEY (type_pattern, name, place);
ALTER TABLE ONLY billing.outbox_lane_key
    ADD CONSTRAINT outbox_lane_key_pkey PRIMARY KEY (aggregate_id, destination);
ALTER TABLE ONLY billing.outbox_ledger_check
    ADD CONSTRAINT outbox_ledger_check_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_lost
    ADD CONSTRAINT outbox_lost_pkey PRIMARY KEY (destination, aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_message
    ADD CONSTRAINT outbox_message_message_id_key UNIQUE (message_id);
ALTER TABLE ONLY billing.outbox_message
    ADD CONSTRAINT outbox_message_pkey PRIMARY KEY (aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_migration
    ADD CONSTRAINT outbox_migration_pkey PRIMARY KEY (name);
ALTER TABLE ONLY billing.outbox_move
    ADD CONSTRAINT outbox_move_pkey PRIMARY KEY (type_pattern, move, step, destination_name);
ALTER TABLE billing.outbox_operation
    ADD CONSTRAINT outbox_operation_action_known CHECK ((action = ANY (ARRAY['trilha.outbox-message.retried'::text, 'trilha.outbox-message.discarded'::text, 'trilha.outbox-message.corrected'::text, 'trilha.outbox-message.revealed'::text, 'trilha.outbox-message.resent'::text, 'trilha.outbox-message.abandoned'::text]))) NOT VALID;
ALTER TABLE ONLY billing.outbox_operation
    ADD CONSTRAINT outbox_operation_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_path
    ADD CONSTRAINT outbox_path_pkey PRIMARY KEY (type_pattern);
ALTER TABLE ONLY billing.outbox_pause
    ADD CONSTRAINT outbox_pause_pkey PRIMARY KEY (destination);
ALTER TABLE ONLY billing.outbox_purge_queue
    ADD CONSTRAINT outbox_purge_queue_pkey PRIMARY KEY (stage, at, aggregate_id, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_purge_schedule
    ADD CONSTRAINT outbox_purge_schedule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_purged
    ADD CONSTRAINT outbox_purged_pkey PRIMARY KEY (aggregate_id, destination);
ALTER TABLE ONLY billing.outbox_rate
    ADD CONSTRAINT outbox_rate_pkey PRIMARY KEY (destination_name, tenant_id, expires_at, throttled);
ALTER TABLE ONLY billing.outbox_receipt
    ADD CONSTRAINT outbox_receipt_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_renumbered
    ADD CONSTRAINT outbox_renumbered_pkey PRIMARY KEY (aggregate_id, destination, aggregate_sequence);
ALTER TABLE ONLY billing.outbox_restore_step
    ADD CONSTRAINT outbox_restore_step_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_retention
    ADD CONSTRAINT outbox_retention_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_revision
    ADD CONSTRAINT outbox_revision_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, revision);
ALTER TABLE ONLY billing.outbox_route_history
    ADD CONSTRAINT outbox_route_history_pkey PRIMARY KEY (type_pattern, destination_name);
ALTER TABLE ONLY billing.outbox_route
    ADD CONSTRAINT outbox_route_pkey PRIMARY KEY (type_pattern, destination);
ALTER TABLE ONLY billing.outbox_routing
    ADD CONSTRAINT outbox_routing_pkey PRIMARY KEY (lowest);
ALTER TABLE ONLY billing.outbox_schedule
    ADD CONSTRAINT outbox_schedule_pkey PRIMARY KEY (name);
ALTER TABLE ONLY billing.outbox_aggregate
    ADD CONSTRAINT outbox_sequence_behind_run_trilha_restore_acknowledge UNIQUE (aggregate_id);
ALTER TABLE ONLY billing.outbox_service_change
    ADD CONSTRAINT outbox_service_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_state
    ADD CONSTRAINT outbox_state_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_step_writer
    ADD CONSTRAINT outbox_step_writer_pkey PRIMARY KEY (step, written_by);
ALTER TABLE ONLY billing.outbox_subject_erasure
    ADD CONSTRAINT outbox_subject_erasure_pkey PRIMARY KEY (subject_id);
ALTER TABLE ONLY billing.outbox_subject_search
    ADD CONSTRAINT outbox_subject_search_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_tenant_breaker
    ADD CONSTRAINT outbox_tenant_breaker_pkey PRIMARY KEY (destination, tenant_id);
ALTER TABLE ONLY billing.outbox_tenant_pause
    ADD CONSTRAINT outbox_tenant_pause_pkey PRIMARY KEY (destination, tenant_id);
ALTER TABLE ONLY billing.outbox_total
    ADD CONSTRAINT outbox_total_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_transition
    ADD CONSTRAINT outbox_transition_pkey PRIMARY KEY (destination_name);
ALTER TABLE ONLY billing.outbox_upkeep
    ADD CONSTRAINT outbox_upkeep_pkey PRIMARY KEY (id);
ALTER TABLE ONLY billing.outbox_worker
    ADD CONSTRAINT outbox_worker_pkey PRIMARY KEY (worker);
CREATE INDEX inbox_message_accepted_at_idx ON billing.inbox_message USING btree (accepted_at);
CREATE INDEX inbox_purged_due ON billing.inbox_purged USING btree (accepted_at);
CREATE INDEX inbox_repeat_at_idx ON billing.inbox_repeat USING btree (at);
CREATE INDEX inbox_repeat_conflict_idx ON billing.inbox_repeat USING btree (id) WHERE (outcome = 'conflict'::text);
CREATE INDEX inbox_repeat_message_idx ON billing.inbox_repeat USING btree (tenant_id, consumer, message_id, outcome);
CREATE INDEX outbox_delayed_due ON billing.outbox_delayed USING btree (id_taken, due_at, written_at, message_id);
CREATE UNIQUE INDEX outbox_delayed_key ON billing.outbox_delayed USING btree (tenant_id, delay_key) WHERE (delay_key IS NOT NULL);
CREATE INDEX outbox_delivery_due ON billing.outbox_delivery USING btree (delivered_at, aggregate_id);
CREATE INDEX outbox_lane_crashed ON billing.outbox_lane USING btree (destination, expired_leases, due_at) WHERE (expired_leases > 0);
CREATE UNIQUE INDEX outbox_lane_dead ON billing.outbox_lane USING btree (destination, tenant_id, aggregate_id) WHERE (state = 'X'::"char");
CREATE UNIQUE INDEX outbox_lane_due ON billing.outbox_lane USING btree (destination, tenant_id, due_at, aggregate_id) WHERE (state <> 'X'::"char");
CREATE INDEX outbox_lane_leased ON billing.outbox_lane USING btree (destination, tenant_id, due_at) WHERE (state = 'L'::"char");
CREATE UNIQUE INDEX outbox_operation_discarded ON billing.outbox_operation USING btree (aggregate_id, aggregate_sequence, destination) WHERE (action = 'trilha.outbox-message.discarded'::text);
CREATE INDEX outbox_operation_message ON billing.outbox_operation USING btree (message_id);
CREATE INDEX outbox_operation_resent ON billing.outbox_operation USING btree (aggregate_id) WHERE (action = 'trilha.outbox-message.resent'::text);
CREATE INDEX outbox_purged_due ON billing.outbox_purged USING btree (delivered_at, aggregate_id);
CREATE INDEX outbox_rate_expiry ON billing.outbox_rate USING btree (destination_name, expires_at);
CREATE INDEX outbox_receipt_applied ON billing.outbox_receipt USING btree (id) WHERE (fact = 'Applied'::text);
CREATE INDEX outbox_receipt_message ON billing.outbox_receipt USING btree (message_id, destination, id);
CREATE UNIQUE INDEX outbox_receipt_once ON billing.outbox_receipt USING btree (aggregate_id, aggregate_sequence, destination, revision, fact) WHERE (fact = ANY (ARRAY['Received'::text, 'Applied'::text]));
CREATE INDEX outbox_revision_message ON billing.outbox_revision USING btree (message_id);
CREATE INDEX outbox_service_change_key ON billing.outbox_service_change USING btree (credential, destination, tenant_id, company_id, operation, id);
CREATE INDEX outbox_tenant_breaker_throttled ON billing.outbox_tenant_breaker USING btree (destination, throttled_until) WHERE (throttled_until IS NOT NULL);
CREATE INDEX outbox_tenant_breaker_turn ON billing.outbox_tenant_breaker USING btree (destination, ((state = 'passing'::text)), served_at) WHERE (throttled_until IS NOT NULL);
CREATE INDEX outbox_upkeep_purges ON billing.outbox_upkeep USING btree (action, older_than) WHERE (older_than IS NOT NULL);
CREATE TRIGGER inbox_message_purged AFTER DELETE ON billing.inbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.inbox_mark_purged();
CREATE TRIGGER inbox_repeat_sequence BEFORE INSERT ON billing.inbox_repeat FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE CONSTRAINT TRIGGER outbox_attempt_renumbers AFTER INSERT ON billing.outbox_attempt DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN ((new.error_code = ANY (ARRAY['AGGREGATE_SEQUENCE_REUSED'::text, 'INBOX_CONFLICT'::text, 'COMMAND_REFUSED'::text, 'WEBHOOK_REFUSED'::text]))) EXECUTE FUNCTION billing.outbox_renumber_attempted();
CREATE TRIGGER outbox_breaker_hides_error_text BEFORE INSERT OR UPDATE OF error_text ON billing.outbox_breaker FOR EACH ROW EXECUTE FUNCTION billing.outbox_hide_error_text();
CREATE CONSTRAINT TRIGGER outbox_counter_catches_up AFTER INSERT ON billing.outbox_deferred_counter DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION billing.outbox_counter_catch_up();
ALTER TABLE billing.outbox_deferred_counter ENABLE ALWAYS TRIGGER outbox_counter_catches_up;
CREATE TRIGGER outbox_delivery_dates_purged AFTER DELETE ON billing.outbox_delivery REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_purged_date();
CREATE TRIGGER outbox_detach_queues_purge AFTER INSERT ON billing.outbox_restore_step FOR EACH ROW WHEN ((new.action = 'detached'::text)) EXECUTE FUNCTION billing.outbox_purge_queue_all();
CREATE TRIGGER outbox_discard_undoes_renumbering AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action = 'trilha.outbox-message.discarded'::text)) EXECUTE FUNCTION billing.outbox_renumber_undo();
CREATE TRIGGER outbox_import_follows_minimum BEFORE INSERT OR UPDATE ON billing.outbox_import_aggregate FOR EACH ROW EXECUTE FUNCTION billing.outbox_import_follow_minimum();
CREATE TRIGGER outbox_lane_hides_error_text AFTER UPDATE OF error_text ON billing.outbox_lane FOR EACH ROW WHEN ((new.error_text IS NOT NULL)) EXECUTE FUNCTION billing.outbox_hide_error_text();
CREATE TRIGGER outbox_message_erases_answers AFTER UPDATE OF payload ON billing.outbox_message FOR EACH ROW EXECUTE FUNCTION billing.outbox_answers_erase();
CREATE TRIGGER outbox_message_never_changed BEFORE UPDATE OF aggregate_id, aggregate_sequence, created_at, message_id, tenant_id, company_id, aggregate_type, aggregate_key, message_type, version, origin, correlation_id, causation_id, traceparent, occurred_at ON billing.outbox_message FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;
CREATE TRIGGER outbox_message_only_erased BEFORE UPDATE OF payload ON billing.outbox_message FOR EACH ROW WHEN ((new.payload <> '{"trilha_apagado":{}}'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_erased;
CREATE TRIGGER outbox_message_only_withdrawn BEFORE UPDATE OF destinations ON billing.outbox_message FOR EACH ROW EXECUTE FUNCTION billing.outbox_withdrawal_check();
ALTER TABLE billing.outbox_message ENABLE ALWAYS TRIGGER outbox_message_only_withdrawn;
CREATE TRIGGER outbox_message_takes_answers AFTER DELETE ON billing.outbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_answers_purge();
CREATE TRIGGER outbox_message_takes_attempts AFTER DELETE ON billing.outbox_message REFERENCING OLD TABLE AS gone FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_attempts_purge();
CREATE TRIGGER outbox_operation_forgets_lane AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action <> 'trilha.outbox-message.revealed'::text)) EXECUTE FUNCTION billing.outbox_breaker_forget_lane();
CREATE TRIGGER outbox_operation_insert_only BEFORE DELETE OR UPDATE OF id, at, action, destination, aggregate_id, aggregate_sequence, message_id, user_name, database_role, reason OR TRUNCATE ON billing.outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_insert_only;
CREATE TRIGGER outbox_operation_only_erased BEFORE UPDATE OF reconciliation ON billing.outbox_operation FOR EACH ROW WHEN ((new.reconciliation IS DISTINCT FROM '[removed]'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_only_erased;
CREATE TRIGGER outbox_operation_queues_purge AFTER INSERT ON billing.outbox_operation FOR EACH ROW WHEN ((new.action = ANY (ARRAY['trilha.outbox-message.discarded'::text, 'trilha.outbox-message.abandoned'::text]))) EXECUTE FUNCTION billing.outbox_purge_queue_add();
CREATE TRIGGER outbox_operation_sequence BEFORE INSERT ON billing.outbox_operation FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_path_renews AFTER INSERT OR DELETE OR UPDATE OF type_pattern OR TRUNCATE ON billing.outbox_path FOR EACH STATEMENT WHEN (((current_setting('session_replication_role'::text) <> 'replica'::text) OR (current_query() IS NOT NULL))) EXECUTE FUNCTION billing.outbox_routing_renew();
ALTER TABLE billing.outbox_path ENABLE ALWAYS TRIGGER outbox_path_renews;
CREATE TRIGGER outbox_receipt_insert_only BEFORE DELETE OR UPDATE OF id, message_id, aggregate_id, aggregate_sequence, destination, revision, fact, operation_id, stated_at, recorded_at, source, user_name OR TRUNCATE ON billing.outbox_receipt FOR EACH STATEMENT WHEN ((current_setting('trilha.purges_receipts'::text, true) IS DISTINCT FROM 'on'::text)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_insert_only;
CREATE TRIGGER outbox_receipt_only_erased BEFORE UPDATE OF note ON billing.outbox_receipt FOR EACH ROW WHEN ((new.note IS NOT NULL)) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_receipt ENABLE ALWAYS TRIGGER outbox_receipt_only_erased;
CREATE TRIGGER outbox_receipt_sequence BEFORE INSERT ON billing.outbox_receipt FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_restore_renumbers AFTER INSERT ON billing.outbox_restore_step FOR EACH ROW WHEN ((new.action = 'finished'::text)) EXECUTE FUNCTION billing.outbox_renumber_refused();
CREATE TRIGGER outbox_restore_step_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_restore_step FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_restore_step ENABLE ALWAYS TRIGGER outbox_restore_step_insert_only;
CREATE TRIGGER outbox_revision_content_only BEFORE UPDATE ON billing.outbox_revision FOR EACH ROW WHEN (((new.payload IS NOT NULL) OR ((new.aggregate_id <> old.aggregate_id) OR (new.aggregate_sequence <> old.aggregate_sequence)) OR ((((((((new.message_id IS DISTINCT FROM old.message_id) OR (new.revision IS DISTINCT FROM old.revision)) OR (new.at IS DISTINCT FROM old.at)) OR (new.user_name IS DISTINCT FROM old.user_name)) OR (new.database_role IS DISTINCT FROM old.database_role)) OR (new.reason IS DISTINCT FROM old.reason)) OR (new.diff IS DISTINCT FROM old.diff)) OR (new.accepted IS DISTINCT FROM old.accepted)))) EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_content_only;
CREATE TRIGGER outbox_revision_insert_only BEFORE DELETE OR TRUNCATE ON billing.outbox_revision FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_insert_only;
CREATE TRIGGER outbox_route_renews AFTER INSERT OR DELETE OR UPDATE OR TRUNCATE ON billing.outbox_route FOR EACH STATEMENT WHEN (((current_setting('session_replication_role'::text) <> 'replica'::text) OR (current_query() IS NOT NULL))) EXECUTE FUNCTION billing.outbox_routing_renew();
ALTER TABLE billing.outbox_route ENABLE ALWAYS TRIGGER outbox_route_renews;
CREATE TRIGGER outbox_routing_copies AFTER INSERT ON billing.outbox_routing FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_state_copy();
CREATE TRIGGER outbox_service_change_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_service_change FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_service_change ENABLE ALWAYS TRIGGER outbox_service_change_insert_only;
CREATE TRIGGER outbox_service_change_sequence BEFORE INSERT ON billing.outbox_service_change FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_state_copies AFTER UPDATE OF minimum_sequence, lane_keys ON billing.outbox_state FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_state_copy();
CREATE TRIGGER outbox_state_copies_hold AFTER UPDATE ON billing.outbox_state FOR EACH ROW WHEN ((new.dispatch_held <> old.dispatch_held)) EXECUTE FUNCTION billing.outbox_hold_copy();
CREATE TRIGGER outbox_state_minimum_rises BEFORE UPDATE ON billing.outbox_state FOR EACH ROW WHEN ((new.minimum_sequence < old.minimum_sequence)) EXECUTE FUNCTION billing.outbox_refuse_change();
CREATE TRIGGER outbox_subject_search_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_subject_search FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_subject_search ENABLE ALWAYS TRIGGER outbox_subject_search_insert_only;
CREATE TRIGGER outbox_upkeep_insert_only BEFORE DELETE OR UPDATE OR TRUNCATE ON billing.outbox_upkeep FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_refuse_change();
ALTER TABLE billing.outbox_upkeep ENABLE ALWAYS TRIGGER outbox_upkeep_insert_only;
CREATE TRIGGER outbox_upkeep_restore_holds_purge BEFORE INSERT ON billing.outbox_upkeep FOR EACH ROW WHEN ((new.action ~~ '%.purged'::text)) EXECUTE FUNCTION billing.outbox_restore_refuse_purge();
CREATE TRIGGER outbox_upkeep_sequence BEFORE INSERT ON billing.outbox_upkeep FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard();
CREATE TRIGGER outbox_worker_sequence BEFORE INSERT ON billing.outbox_worker FOR EACH STATEMENT EXECUTE FUNCTION billing.outbox_sequence_guard('aggregate');
ALTER TABLE ONLY billing.outbox_handler
    ADD CONSTRAINT outbox_handler_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
ALTER TABLE ONLY billing.outbox_route
    ADD CONSTRAINT outbox_route_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
ALTER TABLE ONLY billing.outbox_service_change
    ADD CONSTRAINT outbox_service_change_destination_fkey FOREIGN KEY (destination) REFERENCES billing.outbox_destination(destination);
