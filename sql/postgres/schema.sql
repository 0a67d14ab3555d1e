-- What the migrations make, for review; a test compares it with a fresh store.
-- The omitted bodies of routines are in routines/core.
CREATE SCHEMA core;
CREATE TYPE core.event_row AS (
	sequence_number bigint,
	event_id uuid,
	tipo character varying(255),
	versao_schema character varying(20),
	"timestamp" timestamp(2) with time zone,
	origem character varying(100),
	correlacao_id uuid,
	payload jsonb,
	criado_em timestamp(2) with time zone,
	tenant_id text,
	company_id text,
	aggregate_type text,
	aggregate_key text,
	aggregate_sequence bigint,
	causation_id uuid,
	traceparent text,
	tracestate text,
	digest text,
	sealed text
);
CREATE FUNCTION core.address_confirm(p_addresses jsonb, p_by_operator boolean) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.address_is_new(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.address_is_unrecorded(p_addresses jsonb) RETURNS boolean
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.address_record(p_addresses jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_generic_plan'
    SET jit TO 'off';
CREATE FUNCTION core.archive_add_totals() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_after_remove(p_last bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '3s';
CREATE FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS bigint
    LANGUAGE sql STABLE;
CREATE FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '3s';
CREATE FUNCTION core.archive_begin_step(p_operation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_end_expiry(p_last bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off';
CREATE FUNCTION core.archive_expiry_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION core.archive_first_awaited() RETURNS TABLE(sequence_number bigint, colonia text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_guard_boundary() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_horizon() RETURNS bigint
    LANGUAGE sql STABLE;
CREATE FUNCTION core.archive_host() RETURNS jsonb
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_host(p_addresses jsonb) RETURNS jsonb
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_kinship() RETURNS text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_kinship(p_addresses jsonb) RETURNS text
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off';
CREATE FUNCTION core.archive_prepare() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '500ms';
CREATE FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off';
CREATE FUNCTION core.archive_refuse_hiding() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.archive_remove(p_first bigint, p_limit bigint) RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off'
    SET jit TO 'off';
CREATE TABLE core.archive_part (
    first_sequence bigint NOT NULL,
    last_sequence bigint NOT NULL,
    month text NOT NULL,
    state text DEFAULT 'planned'::text NOT NULL,
    events bigint,
    min_timestamp_us bigint,
    max_timestamp_us bigint,
    location text,
    file text,
    bytes bigint,
    sha256 text,
    footer_bytes bigint,
    footer_sha256 text,
    verified_at_us bigint,
    removing_xid xid8,
    summary text,
    keys_swept_to bigint,
    types jsonb,
    total_parts bigint,
    total_events bigint,
    total_bytes bigint,
    CONSTRAINT archive_part_restore_needs_keys CHECK (((keys_swept_to IS NULL) OR (state = 'archived'::text))),
    CONSTRAINT archive_part_state_known CHECK ((state = ANY (ARRAY['planned'::text, 'verified'::text, 'archived'::text, 'restoring'::text])))
);
CREATE FUNCTION core.archive_require_whole(p_part core.archive_part) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off'
    SET plan_cache_mode TO 'force_custom_plan';
CREATE FUNCTION core.archive_restore_begin(p_first bigint) RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET row_security TO 'off';
CREATE FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.archive_sweep_keys(p_limit bigint) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET row_security TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.consumer_end_retirement() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) RETURNS TABLE(lag bigint, oldest timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.consumer_suspects() RETURNS TABLE(colonia text, grupo text, event_id uuid, tipo text, calls bigint)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.consumers_status(p_colonia text) RETURNS TABLE(colonia text, grupo text, holder text, live boolean, token bigint, tipo text, last_sequence bigint, updated_at timestamp with time zone, lag bigint, oldest timestamp with time zone, problem text, resume_after bigint, running_sequence bigint, running_ms bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_sort TO 'off'
    SET enable_incremental_sort TO 'off'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.cursor_rewind(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off'
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.cursors_check(p_colonia text, p_types text[]) RETURNS TABLE(tipo text, last_sequence bigint, updated_at timestamp with time zone, problem text, resume_after bigint)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.cursors_prepare(p_colonia text, p_schema text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.date_deprecation() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_end_dismissal() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) RETURNS integer
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_set_cause(p_event_id uuid, p_colonia text, p_cause text, p_class text, p_location text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text, p_max bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_sort TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.dead_letters_recover() RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS TABLE(request bigint, listening boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint) RETURNS TABLE(id bigint, token bigint, tentativas integer, ultima_tentativa timestamp with time zone, status character varying)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.delivery_confirm(p_receipt text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.error_shape(p_error text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql;
CREATE PROCEDURE core.event_append_one(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint)
    LANGUAGE plpgsql;
CREATE FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamp with time zone) RETURNS bigint
    LANGUAGE sql STABLE;
CREATE FUNCTION core.event_log_flush() RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.event_log_is_flushed() RETURNS boolean
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.event_log_jump(p_next bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamp with time zone) RETURNS bigint
    LANGUAGE plpgsql STRICT SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) RETURNS void
    LANGUAGE plpgsql;
CREATE TABLE core.archived_event (
    sequence_number bigint NOT NULL,
    criado_em timestamp(2) with time zone NOT NULL,
    aggregate_hash bigint,
    event_id uuid NOT NULL,
    correlacao_id uuid,
    tipo character varying(255) NOT NULL
);
CREATE TABLE core.event_log (
    sequence_number bigint NOT NULL,
    event_id uuid NOT NULL,
    tipo character varying(255) NOT NULL,
    versao_schema character varying(20) DEFAULT '1.0.0'::character varying NOT NULL,
    "timestamp" timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    origem character varying(100) NOT NULL,
    correlacao_id uuid,
    payload jsonb NOT NULL,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    tenant_id text,
    company_id text,
    aggregate_type text,
    aggregate_key text,
    aggregate_sequence bigint,
    causation_id uuid,
    traceparent text,
    tracestate text,
    digest text,
    sealed text
);
CREATE VIEW core.event_position WITH (security_invoker='true') AS
 SELECT event_log.sequence_number,
    event_log.event_id,
    event_log.tipo,
    event_log.criado_em,
    event_log.correlacao_id
   FROM core.event_log
UNION ALL
 SELECT archived_event.sequence_number,
    archived_event.event_id,
    archived_event.tipo,
    archived_event.criado_em,
    archived_event.correlacao_id
   FROM core.archived_event;
CREATE FUNCTION core.event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE sql STABLE;
CREATE FUNCTION core.events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE;
CREATE FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE;
CREATE FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE;
CREATE FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE;
CREATE FUNCTION core.events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE sql STABLE;
CREATE FUNCTION core.fencing_token_next() RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.follow_publisher() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.handlers_list() RETURNS TABLE(colonia text, grupo text, tipo text, holder text, live boolean, guarantee text, because text, declared_at timestamp with time zone)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.identity_difference(p_one text, p_other text) RETURNS text
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.identity_known() RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.identity_notice(p_in_insert boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.identity_unanswered(p_current text) RETURNS TABLE(previous text, newest_at timestamp with time zone)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.inheritance(p_addresses jsonb) RETURNS TABLE(first_own bigint, stored_before timestamp with time zone)
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION core.inherited_unread(p_cursors jsonb) RETURNS SETOF bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.inherited_unread(p_cursors jsonb, p_addresses jsonb) RETURNS SETOF bigint
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION core.instance_report(p_instance text, p_report jsonb) RETURNS SETOF text
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.instance_try_report() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.is_reload(p_difference text) RETURNS boolean
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) RETURNS record
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.jump_target(p_highest bigint) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE TABLE core.kafka_position (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    next_offset bigint DEFAULT '-1'::integer NOT NULL,
    end_offset bigint DEFAULT 0 NOT NULL,
    behind_since timestamp with time zone,
    token bigint DEFAULT 0 NOT NULL,
    member text,
    attempt bigint DEFAULT 0 NOT NULL,
    in_kafka boolean DEFAULT false NOT NULL,
    updated_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    cluster_id text,
    anchor_offset bigint DEFAULT '-1'::integer NOT NULL,
    anchor_hash bigint DEFAULT 0 NOT NULL,
    anchor_end bigint DEFAULT 0 NOT NULL,
    last_offset bigint DEFAULT '-1'::integer NOT NULL,
    last_hash bigint DEFAULT 0 NOT NULL,
    problem text,
    lost_records bigint DEFAULT 0 NOT NULL,
    moved_from bigint,
    replay_until bigint DEFAULT 0 NOT NULL,
    types_mark text,
    server_started timestamp with time zone,
    moved_at timestamp with time zone,
    anchor_seen_us bigint,
    last_seen_us bigint,
    standby text,
    standby_until timestamp with time zone
);
CREATE FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text) RETURNS core.kafka_position
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_confirm(p_receipt jsonb) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_fence(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_forward_holds_store(p_holds jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) RETURNS text
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_sources(p_colonia text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_standby(p_colonia text, p_grupo text, p_code text, p_ms bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_survey(p_survey jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_note_topics(p_topics jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) RETURNS bigint
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[]) RETURNS TABLE(ordinal bigint, block uuid[])
    LANGUAGE plpgsql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.keep_event_key() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER;
CREATE FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint) RETURNS TABLE(working_token bigint, suspect_sequence bigint, suspect_attempt bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) RETURNS TABLE(suspect uuid)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) RETURNS boolean
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_refuse_paused() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint, p_error text, p_cause text, p_error_class text, p_error_location text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.lock_pattern() RETURNS text
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off';
CREATE FUNCTION core.log_attachments(p_operation text) RETURNS TABLE(kind text, relation regclass, finding text)
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_seqscan TO 'on'
    SET jit TO 'off';
CREATE FUNCTION core.log_emptied_partition() RETURNS regclass
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.log_has_relayed() RETURNS boolean
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.log_publications(p_table oid) RETURNS TABLE(publication oid, filter text, whole boolean)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.log_tables() RETURNS oid[]
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.newest_event() RETURNS TABLE(sequence_number bigint, event_id uuid)
    LANGUAGE sql STABLE;
CREATE FUNCTION core.newest_write() RETURNS timestamp with time zone
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET enable_bitmapscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_adapt_routines() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_close() RETURNS TABLE(step text, id integer)
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint) RETURNS record
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET enable_hashjoin TO 'on'
    SET enable_mergejoin TO 'on'
    SET lock_timeout TO '3s'
    SET row_security TO 'off';
CREATE FUNCTION core.partition_copy_ids(p_batch bigint) RETURNS bigint
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET plan_cache_mode TO 'force_custom_plan'
    SET jit TO 'off';
CREATE FUNCTION core.partition_cover(p_number bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_create(p_id integer) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_drop(p_archived bigint) RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.partition_end_after(p_number bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_event_position_of(p_id uuid) RETURNS SETOF core.event_position
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 100
    SET plan_cache_mode TO 'force_generic_plan'
    SET enable_sort TO 'on';
CREATE FUNCTION core.partition_events_with_ids(p_ids uuid[]) RETURNS SETOF core.event_row
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.partition_extend(p_number bigint) RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_follows() RETURNS boolean
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_install_variants(p_layout text) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_last_number() RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_layout() RETURNS text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_lock(VARIADIC p_tables text[]) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_maintain(OUT step text, OUT id integer) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on'
    SET lock_timeout TO '3s'
    SET "DateStyle" TO 'ISO';
CREATE FUNCTION core.partition_missing() RETURNS integer
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_month() RETURNS date
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_newest_event() RETURNS TABLE(sequence_number bigint, event_id uuid)
    LANGUAGE plpgsql STABLE ROWS 1
    SET plan_cache_mode TO 'force_generic_plan';
CREATE FUNCTION core.partition_obstacles() RETURNS SETOF text
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_open() RETURNS integer
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_open_from() RETURNS bigint
    LANGUAGE sql IMMUTABLE;
CREATE FUNCTION core.partition_order_locks() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_outwait_readers() RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_parent_statements() RETURNS text[]
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_span() RETURNS bigint
    LANGUAGE sql IMMUTABLE;
CREATE FUNCTION core.partition_state() RETURNS TABLE(layout text, partitions bigint, room bigint, month text, overdue boolean)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.partition_swap() RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_table(p_id integer) RETURNS regclass
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.partition_variants() RETURNS TABLE(layout text, routine text, definition text)
    LANGUAGE sql IMMUTABLE;
CREATE FUNCTION core.partition_views() RETURNS SETOF pg_class
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.receiver_history() RETURNS TABLE(went_back_at timestamp with time zone, receives boolean)
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.refuse_archived_id() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.refuse_change() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.refuse_obstacles(p_operation text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.registry_forget_applied() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) RETURNS record
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS void
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) RETURNS bigint
    LANGUAGE sql STABLE SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.request_withdraw(p_request bigint) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.require_dead_letter_event() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.require_standby() RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.resolve_erased_letter() RETURNS trigger
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.restore_identity() RETURNS text
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.restore_sequences(p_move boolean) RETURNS bigint
    LANGUAGE sql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.restore_state() RETURNS TABLE(started_at timestamp with time zone, started_by text, newest_at timestamp with time zone, recorded_identity text, current_identity text, next_sequence bigint, sequences_behind bigint, grants bigint, highest_reported bigint)
    LANGUAGE sql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'on';
CREATE FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) RETURNS boolean
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.sequence_guard() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.server_followed_until() RETURNS timestamp with time zone
    LANGUAGE plpgsql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.take_event_log_turn() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER;
CREATE FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text DEFAULT NULL::text, metadata jsonb DEFAULT NULL::jsonb) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.trilha_grant(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty IS NULL OR duty NOT IN ('writer', 'operator', 'reader') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'writer', 'operator', 'reader') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    IF role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    INSERT INTO "core".trilha_duty VALUES ($1, $2, true) ON CONFLICT ON CONSTRAINT trilha_duty_pkey DO UPDATE SET granted = true;
    PERFORM "core".trilha_rights_repair(role_name, NULL);
END
$_$;
CREATE FUNCTION core.trilha_revoke(role_name text, duty text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $_$
BEGIN
    IF duty NOT IN ('writer', 'operator', 'reader', 'extra') THEN
        RAISE EXCEPTION 'a duty is one of %', concat_ws(', ', 'writer', 'operator', 'reader', 'extra') USING ERRCODE = 'TL001';
    END IF;
    role_name := role_name::name;
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    DELETE FROM "core".trilha_duty d WHERE d.role_name = $1 AND d.duty = coalesce($2, d.duty);
    IF NOT FOUND AND role_name IS DISTINCT FROM 'public' AND NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name) THEN
        -- One script can then close the databases of a server to these roles, whether or not the server has them.
        IF role_name IN ('trilha_reader', 'trilha_writer', 'trilha_operator') THEN RETURN; END IF;
        RAISE EXCEPTION 'role "%" does not exist', role_name USING ERRCODE = 'undefined_object';
    END IF;
    IF true AND duty IS NULL AND role_name <> 'public' AND EXISTS (SELECT FROM pg_roles r WHERE r.rolname = role_name)
            AND role_name::name <> (SELECT pg_get_userbyid(c.relowner) FROM pg_class c WHERE c.oid = '"core".trilha_duty'::regclass) THEN
        EXECUTE format('REVOKE ALL ON FUNCTION core.cursors_advance(text, text, bigint, text[], bigint[], uuid[]) FROM %I CASCADE', role_name);
    END IF;
    PERFORM "core".trilha_rights_repair(NULL, role_name);
END
$_$;
CREATE FUNCTION core.trilha_rights_differences(leaving text) RETURNS TABLE(stage integer, role_name text, object text, statement text)
    LANGUAGE sql STABLE
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET jit TO 'off'
    SET quote_all_identifiers TO 'off'
    AS $_$
/* acknowledges nothing */
WITH RECURSIVE manifest(kind, name, duties, privilege, columns) AS (VALUES
    ('table', 'archive_part', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'archived_event', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_position', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_aggregate_hash(text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'refuse_archived_id()', '', 'EXECUTE', ''),
    ('function', 'require_dead_letter_event()', '', 'EXECUTE', ''),
    ('function', 'archive_prepare()', '', 'EXECUTE', ''),
    ('function', 'archive_plan(bigint, bigint, bigint, text)', '', 'EXECUTE', ''),
    ('function', 'archive_after_remove(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_before_restore(bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_remove(bigint, bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_restore_begin(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_restore_rows(bigint, json)', '', 'EXECUTE', ''),
    ('table', 'archive_claim', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_kinship()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_kinship(jsonb)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_host()', '', 'EXECUTE', ''),
    ('function', 'archive_host(jsonb)', '', 'EXECUTE', ''),
    ('function', 'archive_confirm_claim(text, text, jsonb, text, text)', '', 'EXECUTE', ''),
    ('function', 'archive_recover_rows(json)', '', 'EXECUTE', ''),
    ('function', 'log_attachments(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_tables()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_publications(oid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'log_emptied_partition()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_refuse_hiding()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'refuse_obstacles(text)', '', 'EXECUTE', ''),
    ('function', 'archive_begin_step(text)', '', 'EXECUTE', ''),
    ('function', 'archive_require_whole(core.archive_part)', '', 'EXECUTE', ''),
    ('function', 'archive_guard_boundary()', '', 'EXECUTE', ''),
    ('table', 'console_login', 'operator', 'SELECT', ''),
    ('function', 'console_login_store(text, text, bigint)', 'operator', 'EXECUTE', ''),
    ('function', 'lease_set_retry(text, text, bigint, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_set_retry(text, text, bigint, text, bigint, bigint, bigint, text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_set_limit(text, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_end_once(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_progress(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'consumer_progress', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'window_begin(text, text, bigint, jsonb, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'window_store(text, text, bigint, bigint, jsonb, jsonb, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'window_fence(text, text, bigint, text, bigint, uuid, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'window_report(text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_finish(text, text, bigint, bigint, text, bigint, uuid, bigint, text, bigint)', 'writer,colony', 'EXECUTE', ''),
    ('table', 'copy_detached', 'writer,operator', 'SELECT', ''),
    ('function', 'copy_detach(boolean, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'receiver_history()', 'reader,writer,operator', 'EXECUTE', ''),
    ('table', 'cursor_anchor', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'fencing_token_next()', '', 'EXECUTE', ''),
    ('function', 'lease_is_continuous(text, bigint, bigint, uuid, bigint[])', '', 'EXECUTE', ''),
    ('function', 'lease_renew(text, text, bigint, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_begin(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_record_attempt(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_fail(uuid, bigint, text, text, text, text, bigint, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'cursors_check(text, text[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'cursor_set(text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumers_status(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letter_last_attempt(bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'dead_letter_rewind', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'cursor_rewind(text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'cursor_step_at(text, text, bigint, bigint, text, bigint, uuid, tid, tid, tid, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'dead_letter_queue', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'colony_schema', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'consumer_lease', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'dead_letter_lease', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'reprocess_request', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'handler_guarantee', 'reader,writer,operator', 'SELECT', ''),
    ('sequence', 'fencing_token', '', 'USAGE', ''),
    ('function', 'handlers_list()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'request_create(text, text)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'request_withdraw(bigint)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letter_reopen(bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'cursors_advance(text, text, bigint, text[], bigint[], uuid[])', 'writer,colony', 'EXECUTE', ''),
    ('function', 'cursors_prepare(text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'cursors_seed(text, text, bigint, text[], bigint[], text, text, text, text, text, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_acquire(text, text, text, text[], bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'lease_declare(text, text, bigint, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_fail(uuid, bigint, text, text, text, text, bigint, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_resolve(uuid, text)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letters_take(text, text[], bigint[], bigint, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_settle(bigint, bigint, boolean, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letter_extend(bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'dead_letters_recover()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'request_waiting(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_take(text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'request_settle(text, text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'delivery_confirm(text)', 'writer,colony', 'EXECUTE', ''),
    ('table', 'trilha_duty', '', 'SELECT', ''),
    ('function', 'trilha_grant(text, text)', '', 'EXECUTE', ''),
    ('function', 'trilha_revoke(text, text)', '', 'EXECUTE', ''),
    ('function', 'trilha_rights_differences(text)', '', 'EXECUTE', ''),
    ('function', 'trilha_rights_repair(text, text)', '', 'EXECUTE', ''),
    ('function', 'grant_to_backup_roles(regclass, regnamespace)', '', 'EXECUTE', ''),
    ('table', 'erasure_ledger', 'writer,operator', 'SELECT', ''),
    ('table', 'erasure_ledger', 'operator', 'INSERT', 'line_number,line'),
    ('table', 'resealed_value', 'writer,operator', 'SELECT', ''),
    ('table', 'resealed_value', 'operator', 'INSERT', 'subject_id,key_id,event_id,under_key,ciphertext'),
    ('table', 'resealed_value', 'operator', 'DELETE', ''),
    ('table', 'erased_mention', 'writer,operator', 'SELECT', ''),
    ('table', 'erased_mention', 'operator', 'INSERT', 'subject_id,digest,value_size,key_id,erased_ms'),
    ('table', 'erased_mention', 'operator', 'UPDATE', 'key_id,erased_ms'),
    ('table', 'kafka_forward_hold', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_forward_holds_store(jsonb)', 'writer', 'EXECUTE', ''),
    ('table', 'archive_fingerprint', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'archive_horizon()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_return_keys(json, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'archive_first_awaited()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_expiry_obstacles()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'archive_add_totals()', '', 'EXECUTE', ''),
    ('function', 'archive_sweep_keys(bigint)', '', 'EXECUTE', ''),
    ('function', 'archive_end_expiry(bigint)', '', 'EXECUTE', ''),
    ('function', 'dead_letters_purgeable(timestamptz, bigint)', 'reader,operator', 'EXECUTE', ''),
    ('function', 'dead_letters_purge(bigint, bigint, text)', 'operator', 'EXECUTE', ''),
    ('table', 'service_instance', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'instance_report(text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'instance_request(text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'instance_try_report()', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_position', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_inbox', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_set_aside', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_claim(text, text, text, bigint, bigint, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_fence(text, text, text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_confirm(jsonb)', '', 'EXECUTE', ''),
    ('function', 'kafka_set_record_aside(text, text, bigint, bigint, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_purge(text, bigint, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_type', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_earlier_type', '', 'SELECT', ''),
    ('table', 'kafka_colony', '', 'SELECT', ''),
    ('table', 'kafka_handled', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_inbox_name(text, text)', '', 'EXECUTE', ''),
    ('function', 'kafka_seen(text, text, uuid[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_seen(text, text, uuid[], bigint[], uuid[], uuid[], text[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_seed_types(text, text, text, text, text[], bigint[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_start(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, bigint, bigint[], text, text, text[], bigint[])', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_step(text, text, text, bigint, bigint, bigint, bigint, bigint, bigint, bigint, boolean, boolean, bigint[], uuid[], bigint[], boolean)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'kafka_note_problem(text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_standby(text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_purge_groups(text, bigint, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_first_start', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_note_first_start(text, boolean, jsonb, bigint)', 'writer', 'EXECUTE', ''),
    ('table', 'kafka_partition', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_pending', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_failure', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_lose_pending(text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_forget(text, text, text, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_note_failure(text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_survey(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_move(text, text, text, bigint, bigint, bigint, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'kafka_note_pending(text, text, text, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_settle_set_aside(text, text, text, bigint, bigint, boolean, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_source', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_handover', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_feed', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_topic', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'kafka_unread', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_note_sources(text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_carry(text, text, text, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_park(text, text, text, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_take_over(text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_feed_begin(text, text, bigint, bigint, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_feed_end(text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_note_topics(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'kafka_window', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'kafka_finish(text, text, text, bigint, bigint, bigint, uuid, text, bigint, boolean)', 'writer,colony', 'EXECUTE', ''),
    ('function', 'kafka_window_store(text, text, text, bigint, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'kafka_window_remove(text, text, text, bigint, bigint, bigint, jsonb)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_lag_without_letters(text, text, bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('table', 'trilha_migration', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log', 'writer', 'INSERT', 'event_id,tipo,versao_schema,timestamp,origem,correlacao_id,payload,criado_em'),
    ('table', 'event_log', 'writer', 'INSERT', 'tenant_id,company_id,aggregate_type,aggregate_key,aggregate_sequence'),
    ('table', 'event_log', 'writer', 'INSERT', 'causation_id,traceparent,tracestate,digest'),
    ('sequence', 'event_log_sequence_number_seq', 'writer', 'USAGE', ''),
    ('table', 'event_log_turn', 'writer', 'UPDATE', ''),
    ('function', 'event_append(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[], text[], bigint[], uuid[], text[], text[], text[], bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_append(uuid[], text[], text[], timestamptz[], text[], uuid[], jsonb[], text[], text[], text[], text[], bigint[], uuid[], text[], text[], text[], text[], bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_append_one(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text, text, text, bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_append_one(uuid, text, text, timestamptz, text, uuid, jsonb, text, text, text, text, bigint, uuid, text, text, text, text, bigint, boolean, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_settle(bigint, boolean, boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_flush()', 'writer', 'EXECUTE', ''),
    ('function', 'refuse_change()', '', 'EXECUTE', ''),
    ('function', 'take_event_log_turn()', '', 'EXECUTE', ''),
    ('table', 'event_type_version', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_type_version', 'writer', 'INSERT', 'tipo,versao,descricao,status,schema'),
    ('table', 'event_type_version', 'writer', 'UPDATE', 'descricao,status'),
    ('sequence', 'event_type_version_seq_seq', 'writer', 'USAGE', ''),
    ('table', 'registry_revision', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'registry_revision', 'writer', 'UPDATE', 'revision'),
    ('table', 'registry_applied', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'registry_applied', 'writer', 'UPDATE', 'applied'),
    ('function', 'registry_forget_applied()', '', 'EXECUTE', ''),
    ('function', 'date_deprecation()', '', 'EXECUTE', ''),
    ('table', 'audit_log', 'operator', 'SELECT', ''),
    ('table', 'audit_log', 'writer,operator', 'INSERT', 'entity,entity_id,change_type,action,user_name,metadata'),
    ('table', 'audit_tenant', 'operator', 'SELECT', ''),
    ('sequence', 'audit_log_id_seq', 'writer,operator', 'USAGE', ''),
    ('table', 'event_key', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log_partition', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'event_log_conversion', '', 'SELECT', ''),
    ('function', 'events_with_ids(uuid[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_after(bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'event_position_of(uuid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_with_ids(uuid[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_after(bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_event_position_of(uuid)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_of_type(text, bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_of_types(text[], bigint, bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'events_after_cursors(text[], bigint[], bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'newest_event()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_open_from()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_newest_event()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_events_after_cursors(text[], bigint[], bigint)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_state()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'partition_maintain()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'keep_event_key()', '', 'EXECUTE', ''),
    ('function', 'partition_layout()', '', 'EXECUTE', ''),
    ('function', 'partition_span()', '', 'EXECUTE', ''),
    ('function', 'partition_last_number()', '', 'EXECUTE', ''),
    ('function', 'partition_month()', '', 'EXECUTE', ''),
    ('function', 'partition_table(integer)', '', 'EXECUTE', ''),
    ('function', 'partition_adapt_routines()', '', 'EXECUTE', ''),
    ('function', 'partition_install_variants(text)', '', 'EXECUTE', ''),
    ('function', 'partition_variants()', '', 'EXECUTE', ''),
    ('function', 'partition_reset_rights(regclass, regrole)', '', 'EXECUTE', ''),
    ('function', 'partition_create(integer)', '', 'EXECUTE', ''),
    ('function', 'partition_end_after(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_extend(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_cover(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_open()', '', 'EXECUTE', ''),
    ('function', 'partition_follows()', '', 'EXECUTE', ''),
    ('function', 'partition_missing()', '', 'EXECUTE', ''),
    ('function', 'follow_publisher()', '', 'EXECUTE', ''),
    ('function', 'partition_lock(text[])', '', 'EXECUTE', ''),
    ('function', 'partition_close()', '', 'EXECUTE', ''),
    ('function', 'partition_outwait_readers()', '', 'EXECUTE', ''),
    ('function', 'partition_drop(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_views()', '', 'EXECUTE', ''),
    ('function', 'partition_obstacles()', '', 'EXECUTE', ''),
    ('function', 'partition_order_locks()', '', 'EXECUTE', ''),
    ('function', 'partition_parent_statements()', '', 'EXECUTE', ''),
    ('function', 'partition_swap()', '', 'EXECUTE', ''),
    ('function', 'partition_copy_ids(bigint)', '', 'EXECUTE', ''),
    ('function', 'partition_convert(bigint)', '', 'EXECUTE', ''),
    ('table', 'consumer_pause', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'lease_refuse_paused()', '', 'EXECUTE', ''),
    ('function', 'consumer_set_paused(text, boolean, text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'dead_letters_request(text, jsonb, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('table', 'dead_letter_dismissal', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'consumer_retirement', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'dead_letter_end_dismissal()', '', 'EXECUTE', ''),
    ('function', 'dead_letters_dismiss(text, jsonb, text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumers_retire(text, jsonb, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'consumer_end_retirement()', '', 'EXECUTE', ''),
    ('table', 'dead_letter_cause', 'reader,writer,operator', 'SELECT', ''),
    ('function', 'dead_letter_set_cause(uuid, text, text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'error_shape(text)', 'reader,writer,operator', 'EXECUTE', ''),
    ('table', 'restore_step', '', 'SELECT', ''),
    ('function', 'restore_identity()', '', 'EXECUTE', ''),
    ('function', 'restore_sequences(boolean)', '', 'EXECUTE', ''),
    ('function', 'restore_apply(text, text, text, bigint)', '', 'EXECUTE', ''),
    ('function', 'restore_state()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'aggregate_sequence_taken(uuid, text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'sequence_advance(regclass, text, boolean)', '', 'EXECUTE', ''),
    ('function', 'sequence_guard()', '', 'EXECUTE', ''),
    ('table', 'identity_change', '', 'SELECT', ''),
    ('function', 'identity_difference(text, text)', '', 'EXECUTE', ''),
    ('function', 'identity_known()', '', 'EXECUTE', ''),
    ('function', 'identity_unanswered(text)', '', 'EXECUTE', ''),
    ('function', 'inherited_unread(jsonb)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'inherited_unread(jsonb, jsonb)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'identity_notice(boolean)', 'writer', 'EXECUTE', ''),
    ('function', 'jump_target(bigint)', '', 'EXECUTE', ''),
    ('function', 'newest_write()', '', 'EXECUTE', ''),
    ('function', 'event_log_jump(bigint)', '', 'EXECUTE', ''),
    ('table', 'outbox_progress', '', 'SELECT', ''),
    ('function', 'outbox_sequence_reused(bigint, uuid, text, text, text, text, bigint)', 'writer', 'EXECUTE', ''),
    ('function', 'outbox_progress_expire(bigint, bigint)', '', 'EXECUTE', ''),
    ('table', 'jump_rule', '', 'SELECT', ''),
    ('function', 'jump_rule_get()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'jump_rule_set(bigint, bigint, text, text)', '', 'EXECUTE', ''),
    ('table', 'known_address', '', 'SELECT', ''),
    ('table', 'step_writer', '', 'SELECT', ''),
    ('function', 'address_confirm(jsonb, boolean)', '', 'EXECUTE', ''),
    ('function', 'server_followed_until()', '', 'EXECUTE', ''),
    ('function', 'address_is_new(jsonb)', '', 'EXECUTE', ''),
    ('function', 'address_is_unrecorded(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'address_record(jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'inheritance(jsonb)', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'is_reload(text)', '', 'EXECUTE', ''),
    ('table', 'event_log', 'writer', 'INSERT', 'sealed'),
    ('table', 'subject_key', 'writer,operator', 'SELECT', ''),
    ('table', 'subject_key', 'writer,operator', 'INSERT', 'subject_id,key_id,kid,wrapped'),
    ('table', 'subject_key', 'operator', 'INSERT', 'erased_at'),
    ('table', 'subject_key', 'operator', 'UPDATE', 'kid,wrapped,erased_at'),
    ('table', 'subject_key_state', 'writer,operator', 'SELECT', ''),
    ('table', 'subject_key_state', 'writer,operator', 'INSERT', 'name,value'),
    ('table', 'subject_key_state', 'operator', 'UPDATE', 'value'),
    ('table', 'sealed_grant', 'reader,writer,operator', 'SELECT', ''),
    ('table', 'sealed_grant', 'operator', 'INSERT', 'colonia,tipo,granted_by,reason'),
    ('table', 'sealed_grant', 'operator', 'UPDATE', 'granted_by,reason,granted_at'),
    ('table', 'sealed_grant', 'operator', 'DELETE', ''),
    ('function', 'resolve_erased_letter()', '', 'EXECUTE', ''),
    ('function', 'dead_letters_remove_texts(jsonb, text)', 'operator', 'EXECUTE', ''),
    ('function', 'log_has_relayed()', 'writer,operator', 'EXECUTE', ''),
    ('function', 'lease_holder_died(text, text, text)', 'writer', 'EXECUTE', ''),
    ('function', 'consumer_suspects()', 'reader,writer,operator', 'EXECUTE', ''),
    ('function', 'audit_write(text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('function', 'lock_pattern()', 'writer,colony', 'EXECUTE', ''),
    ('function', 'require_standby()', 'writer,operator,colony', 'EXECUTE', ''),
    ('function', 'tenant_audit_write(text, text, text, text, text, text, jsonb)', 'writer,operator', 'EXECUTE', ''),
    ('sequence', 'event_log_wal_record', 'reader,writer,operator,colony', 'UPDATE', ''),
    ('function', 'watcher_answers(integer[], text[], text[], text[], bigint[])', 'reader,writer,operator', 'EXECUTE', ''),
    ('sequence', 'event_log_flushed', '', 'USAGE', ''),
    ('function', 'event_flush_mark(bigint, timestamptz)', '', 'EXECUTE', ''),
    ('function', 'event_log_note_flushed(bigint, timestamptz)', 'writer', 'EXECUTE', ''),
    ('function', 'event_log_is_flushed()', 'reader,writer,operator', 'EXECUTE', '')),
home AS (SELECT n.oid, n.nspowner, n.nspacl, coalesce(b.relowner, quote_ident(current_user)::regrole::oid) AS owner,
        true AND b.oid IS NOT NULL AND obj_description(b.oid, 'pg_class') IS NULL AS created_by_trilha
    FROM pg_namespace n LEFT JOIN pg_class b ON b.relnamespace = n.oid AND b.relname = 'trilha_migration' WHERE n.nspname = 'core'),
last_step AS MATERIALIZED (SELECT s.* FROM jsonb_to_record(coalesce(nullif(current_setting('trilha.last_rights_step', true), '')::jsonb,
    jsonb_build_object('restored', coalesce(to_regclass('"core".trilha_migration')::oid::bigint - to_regprocedure('"core".trilha_rights_repair(text, text)')::oid::bigint BETWEEN 1 AND 100000000, false), 'manifest', (SELECT p.prosrc FROM pg_proc p
    WHERE p.oid = to_regprocedure('"core".trilha_rights_differences(text)') AND strpos(p.prosrc, 'manifest(') > 0)))) s(restored boolean, manifest text)),
listed AS MATERIALIZED (SELECT m.*, k.was_listed, s.restored OR k.was_listed IS NOT TRUE AS is_new,
    CASE WHEN m.kind <> 'function' THEN to_regclass('"core".' || m.name)::oid
        WHEN EXISTS (SELECT FROM pg_proc p WHERE p.proname = split_part(m.name, '(', 1)::name) THEN to_regprocedure('"core".' || m.name)::oid END AS oid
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
SELECT d.role_name, d.duty, d.granted FROM "core".trilha_duty d),
holder(role, duty) AS MATERIALIZED (
    SELECT coalesce(r.oid, 0::oid), d.duty FROM recorded d LEFT JOIN pg_roles r ON r.rolname = d.role_name
    WHERE d.granted AND (r.oid IS NOT NULL OR d.role_name = 'public')
    -- A colony's own role is granted cursors_advance by hand. A role with lease_acquire too is a writer or got a schema-wide GRANT.
    UNION SELECT a.grantee, 'colony' FROM actual a WHERE a.grantee <> 0 AND a.grantee <> a.owner GROUP BY a.grantee
    HAVING bool_or(starts_with(a.label, 'ROUTINE core.cursors_advance(')) AND NOT bool_or(starts_with(a.label, 'ROUTINE core.lease_acquire('))),
earlier_table AS MATERIALIZED (SELECT c.relowner, c.relacl, c.relrowsecurity FROM pg_class c WHERE c.relkind IN ('r', 'p') AND c.oid = ANY (ARRAY(
    SELECT l.oid FROM listed l WHERE l.kind = 'table' AND coalesce(l.was_listed, l.oid < to_regclass('"core".trilha_duty')::oid, true)))),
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
UNION ALL SELECT 6, pg_get_userbyid(b.role)::text, 'SCHEMA core', NULL FROM backup b ORDER BY 1, 2, 3
$_$;
CREATE FUNCTION core.trilha_rights_repair(joining text, leaving text) RETURNS void
    LANGUAGE plpgsql
    SET search_path TO 'pg_catalog', 'pg_temp'
    AS $$
DECLARE
    statements text[];
    one text;
BEGIN
    PERFORM pg_advisory_xact_lock(7526741208934106113);
    FOR pass IN 1..8 LOOP
        SELECT array_agg(d.statement ORDER BY d.stage, d.role_name, d.object) INTO statements FROM "core".trilha_rights_differences(leaving) d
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
CREATE FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) RETURNS TABLE(question integer, yes boolean, spent_us bigint)
    LANGUAGE plpgsql STABLE;
CREATE FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint) RETURNS TABLE(tipo text, sequence_number bigint, finished boolean, crashes bigint)
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET lock_timeout TO '5ms';
CREATE FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) RETURNS bigint
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp';
CREATE FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path TO 'pg_catalog', 'pg_temp'
    SET enable_seqscan TO 'off'
    SET jit TO 'off';
CREATE TABLE core.archive_claim (
    token text NOT NULL,
    confirmed bigint,
    location text NOT NULL,
    last_sequence bigint NOT NULL,
    host jsonb NOT NULL
);
CREATE TABLE core.archive_fingerprint (
    last_sequence bigint NOT NULL,
    first_bucket bigint NOT NULL,
    fingerprints text NOT NULL COLLATE pg_catalog."C"
);
CREATE TABLE core.audit_log (
    id bigint NOT NULL,
    entity text NOT NULL,
    entity_id text NOT NULL,
    change_type character varying(10) NOT NULL,
    action character varying(80),
    user_name text NOT NULL,
    metadata jsonb DEFAULT '{}'::jsonb NOT NULL,
    created_at timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    CONSTRAINT audit_log_change_type_check CHECK (((change_type)::text = ANY ((ARRAY['Created'::character varying, 'Updated'::character varying, 'Deleted'::character varying, 'Accessed'::character varying])::text[]))),
    CONSTRAINT audit_log_metadata_check CHECK ((jsonb_typeof(metadata) = 'object'::text))
);
CREATE SEQUENCE core.audit_log_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.audit_log_id_seq OWNED BY core.audit_log.id;
CREATE TABLE core.audit_tenant (
    tenant_id text NOT NULL,
    audit_id bigint NOT NULL
);
CREATE TABLE core.colony_schema (
    colonia character varying(100) NOT NULL,
    schema_name text NOT NULL,
    CONSTRAINT colony_schema_name_form CHECK ((schema_name ~ '^[a-z][a-z0-9_]{0,62}$'::text))
);
CREATE TABLE core.console_login (
    id text NOT NULL,
    value text NOT NULL,
    ends_at timestamp with time zone NOT NULL
);
CREATE TABLE core.consumer_lease (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    types text[] NOT NULL,
    working_token bigint,
    suspect_sequence bigint,
    suspect_attempt bigint,
    running_sequence bigint,
    running_since timestamp with time zone,
    retry_token bigint,
    retry_tipo text,
    retry_sequence bigint,
    retry_failures bigint,
    retry_since timestamp with time zone,
    window_token bigint,
    window_events bigint,
    window_used bigint,
    concurrency bigint,
    in_flight bigint,
    oldest_sequence bigint,
    oldest_since timestamp with time zone,
    limit_token bigint,
    limit_ms bigint,
    once_token bigint,
    retry_error text,
    retry_cause text,
    retry_error_class text,
    retry_error_location text
);
CREATE TABLE core.consumer_pause (
    colonia character varying(100) NOT NULL,
    paused_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE core.consumer_progress (
    colonia character varying(100) NOT NULL,
    tipo character varying(255) NOT NULL,
    sequence_number bigint NOT NULL,
    event_id uuid NOT NULL,
    finished boolean DEFAULT false NOT NULL,
    fences bigint DEFAULT 0 NOT NULL,
    crashes bigint DEFAULT 0 NOT NULL
);
CREATE TABLE core.consumer_retirement (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    tipo text NOT NULL
);
CREATE TABLE core.copy_detached (
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    last_sequence bigint NOT NULL,
    archive_claim bigint NOT NULL
);
CREATE TABLE core.cursor_anchor (
    colonia character varying(100) NOT NULL,
    tipo character varying(255) NOT NULL,
    last_sequence bigint DEFAULT 0 NOT NULL,
    event_id uuid,
    recorded_at timestamp(2) with time zone,
    token bigint DEFAULT 0 NOT NULL,
    writes bigint DEFAULT 0 NOT NULL,
    progress_after bigint
);
CREATE TABLE core.dead_letter_cause (
    dead_letter_id bigint NOT NULL,
    cause text NOT NULL,
    error_class text NOT NULL,
    error_location text
);
CREATE TABLE core.dead_letter_dismissal (
    dead_letter_id bigint NOT NULL,
    dismissed_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    user_name text NOT NULL,
    reason text NOT NULL
);
CREATE TABLE core.dead_letter_lease (
    dead_letter_id bigint NOT NULL,
    holder text NOT NULL,
    token bigint NOT NULL,
    expires_at timestamp with time zone NOT NULL,
    last_attempt boolean DEFAULT false NOT NULL
);
CREATE TABLE core.dead_letter_queue (
    id bigint NOT NULL,
    event_id uuid NOT NULL,
    sequence_number bigint NOT NULL,
    colonia character varying(100) NOT NULL,
    handler_nome character varying(255),
    mensagem_erro text NOT NULL,
    pilha_erro text,
    tentativas integer DEFAULT 1 NOT NULL,
    ultima_tentativa timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    status character varying(20) DEFAULT 'pendente'::character varying NOT NULL,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    resolvido_em timestamp(2) with time zone
);
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN mensagem_erro SET STATISTICS 0;
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN pilha_erro SET STATISTICS 0;
CREATE SEQUENCE core.dead_letter_queue_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.dead_letter_queue_id_seq OWNED BY core.dead_letter_queue.id;
CREATE TABLE core.dead_letter_rewind (
    dead_letter_id bigint NOT NULL,
    status character varying(20) NOT NULL,
    tentativas integer NOT NULL
);
CREATE TABLE core.erased_mention (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    digest text NOT NULL COLLATE pg_catalog."C",
    value_size bigint NOT NULL,
    key_id text NOT NULL,
    erased_ms bigint NOT NULL
);
CREATE TABLE core.erasure_ledger (
    line_number bigint NOT NULL,
    line text NOT NULL
);
CREATE TABLE core.event_key (
    event_id uuid NOT NULL,
    sequence_number bigint NOT NULL
);
CREATE TABLE core.event_log_conversion (
    copy_until bigint NOT NULL,
    copied_to bigint NOT NULL,
    copied bigint DEFAULT 0 NOT NULL
);
CREATE SEQUENCE core.event_log_flushed
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;
CREATE TABLE core.event_log_partition (
    id integer NOT NULL,
    first_sequence bigint NOT NULL,
    end_sequence bigint NOT NULL,
    month date
);
CREATE SEQUENCE core.event_log_sequence_number_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.event_log_sequence_number_seq OWNED BY core.event_log.sequence_number;
CREATE TABLE core.event_log_turn (
);
COMMENT ON TABLE core.event_log_turn IS 'Empty: its lock is the turn to insert into core.event_log.';
CREATE SEQUENCE core.event_log_wal_record
    START WITH 0
    INCREMENT BY 1
    MINVALUE 0
    NO MAXVALUE
    CACHE 1;
CREATE TABLE core.event_type_version (
    tipo character varying(255) NOT NULL,
    versao character varying(20) NOT NULL,
    descricao text DEFAULT ''::text NOT NULL,
    status character varying(20) DEFAULT 'ativo'::character varying NOT NULL,
    schema text,
    criado_em timestamp(2) with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL,
    seq bigint NOT NULL,
    deprecated_at timestamp(2) with time zone,
    CONSTRAINT event_type_version_status_check CHECK (((status)::text = ANY ((ARRAY['ativo'::character varying, 'deprecated'::character varying])::text[])))
);
CREATE SEQUENCE core.event_type_version_seq_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
ALTER SEQUENCE core.event_type_version_seq_seq OWNED BY core.event_type_version.seq;
CREATE SEQUENCE core.fencing_token
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1;
CREATE TABLE core.handler_guarantee (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    guarantee text NOT NULL,
    because text,
    declared_at timestamp(2) with time zone NOT NULL,
    CONSTRAINT handler_guarantee_known CHECK ((guarantee = ANY (ARRAY['atomic'::text, 'durable'::text, 'best effort'::text]))),
    CONSTRAINT handler_guarantee_reason_given CHECK (((guarantee <> 'best effort'::text) OR (because <> ''::text)))
);
CREATE TABLE core.identity_change (
    id uuid DEFAULT gen_random_uuid() NOT NULL,
    generation bigint NOT NULL,
    after_step bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    previous text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    provisional boolean DEFAULT false NOT NULL
);
CREATE TABLE core.jump_rule (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    distance bigint,
    announced_until timestamp with time zone,
    user_name text NOT NULL,
    reason text NOT NULL,
    CONSTRAINT jump_rule_distance CHECK ((distance > 0))
);
CREATE TABLE core.kafka_colony (
    colonia character varying(100) NOT NULL,
    inbox_grupo character varying(100)
);
CREATE TABLE core.kafka_earlier_type (
    colonia character varying(100) NOT NULL,
    group_mark text NOT NULL,
    tipo text NOT NULL
);
CREATE TABLE core.kafka_failure (
    colonia character varying(100) NOT NULL,
    event_id uuid NOT NULL,
    grupo character varying(100) NOT NULL,
    running boolean DEFAULT false NOT NULL
);
CREATE TABLE core.kafka_feed (
    colonia character varying(100) NOT NULL,
    tipo text NOT NULL,
    log_sequence bigint NOT NULL,
    ids_kept_s bigint NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_first_start (
    colonia character varying(100) NOT NULL,
    subscriptions boolean NOT NULL,
    tipo text NOT NULL,
    since_ms bigint NOT NULL
);
CREATE TABLE core.kafka_forward_hold (
    topic text NOT NULL,
    sequence_number bigint NOT NULL,
    code text NOT NULL,
    reason text NOT NULL,
    since timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_handled (
    colonia character varying(100) NOT NULL COLLATE pg_catalog."C",
    grupo character varying(100) NOT NULL COLLATE pg_catalog."C",
    first_sequence bigint NOT NULL,
    last_sequence bigint NOT NULL,
    handled_at timestamp with time zone DEFAULT now() NOT NULL,
    id bigint NOT NULL,
    event_ids uuid[] NOT NULL
);
ALTER TABLE ONLY core.kafka_handled ALTER COLUMN event_ids SET STORAGE EXTERNAL;
ALTER TABLE core.kafka_handled ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME core.kafka_handled_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE core.kafka_handover (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    tipo text NOT NULL,
    from_grupo character varying(100) NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_inbox (
    event_id uuid NOT NULL,
    colonia character varying(100) NOT NULL COLLATE pg_catalog."C",
    handled_at timestamp with time zone DEFAULT now() NOT NULL
);
CREATE TABLE core.kafka_partition (
    topic text NOT NULL,
    part bigint NOT NULL,
    first_offset bigint NOT NULL,
    end_offset bigint NOT NULL,
    expiring_offset bigint NOT NULL,
    code text,
    reason text,
    asked_at timestamp with time zone NOT NULL
);
CREATE TABLE core.kafka_pending (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    record_us bigint NOT NULL,
    key_hash bigint,
    tipo text,
    versao text,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL
);
CREATE TABLE core.kafka_set_aside (
    colonia character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    code text NOT NULL,
    reason text NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.kafka_source (
    colonia character varying(100) NOT NULL,
    tipo text NOT NULL,
    topic text NOT NULL
);
CREATE TABLE core.kafka_topic (
    topic text NOT NULL,
    compacted boolean NOT NULL,
    asked_at timestamp with time zone NOT NULL
);
CREATE TABLE core.kafka_type (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    tipo text NOT NULL,
    next_offset bigint NOT NULL,
    active boolean NOT NULL
);
CREATE TABLE core.kafka_unread (
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    since_us bigint NOT NULL
);
CREATE TABLE core.kafka_window (
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    event_id uuid NOT NULL,
    tipo text NOT NULL,
    finished boolean NOT NULL,
    failed_calls bigint DEFAULT 0 NOT NULL,
    attempt bigint DEFAULT 0 NOT NULL,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.known_address (
    database_id oid NOT NULL,
    address text NOT NULL COLLATE pg_catalog."C",
    server_started_at timestamp with time zone NOT NULL
);
CREATE TABLE core.outbox_progress (
    aggregate_hash bigint NOT NULL,
    aggregate_sequence bigint NOT NULL,
    event_id uuid NOT NULL,
    relayed_on date DEFAULT ((now() AT TIME ZONE 'UTC'::text))::date NOT NULL
)
WITH (fillfactor='70');
CREATE TABLE core.registry_applied (
    only_row boolean DEFAULT true NOT NULL,
    applied text NOT NULL,
    CONSTRAINT registry_applied_only_row_check CHECK (only_row)
);
CREATE TABLE core.registry_revision (
    only_row boolean DEFAULT true NOT NULL,
    revision bigint NOT NULL,
    CONSTRAINT registry_revision_only_row_check CHECK (only_row)
);
CREATE TABLE core.reprocess_request (
    id bigint NOT NULL,
    request bigint NOT NULL,
    colonia character varying(100) NOT NULL,
    grupo character varying(100) NOT NULL,
    user_name text NOT NULL,
    created_at timestamp(2) with time zone DEFAULT clock_timestamp() NOT NULL,
    status character varying(20) DEFAULT 'open'::character varying NOT NULL,
    token bigint,
    reprocessados bigint,
    failed bigint,
    done_at timestamp(2) with time zone,
    dead_letter_ids jsonb,
    CONSTRAINT reprocess_request_status_known CHECK (((status)::text = ANY ((ARRAY['open'::character varying, 'taken'::character varying, 'done'::character varying, 'withdrawn'::character varying])::text[])))
);
ALTER TABLE core.reprocess_request ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME core.reprocess_request_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE core.resealed_value (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    key_id text NOT NULL COLLATE pg_catalog."C",
    event_id text NOT NULL COLLATE pg_catalog."C",
    under_key text NOT NULL,
    ciphertext text NOT NULL
);
ALTER TABLE ONLY core.resealed_value ALTER COLUMN ciphertext SET STATISTICS 0;
CREATE TABLE core.restore_step (
    id bigint NOT NULL,
    at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    action text NOT NULL,
    identity text NOT NULL,
    next_sequence bigint,
    newest_at timestamp with time zone,
    user_name text NOT NULL
);
CREATE TABLE core.sealed_grant (
    colonia text NOT NULL,
    tipo text NOT NULL,
    granted_by text NOT NULL,
    reason text NOT NULL,
    granted_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL
);
CREATE TABLE core.service_instance (
    instance text NOT NULL,
    seen_at timestamp with time zone NOT NULL,
    report jsonb NOT NULL,
    requests jsonb DEFAULT '[]'::jsonb NOT NULL
);
CREATE TABLE core.step_writer (
    step bigint NOT NULL,
    written_by text NOT NULL
);
CREATE TABLE core.subject_key (
    subject_id text NOT NULL COLLATE pg_catalog."C",
    key_id text NOT NULL COLLATE pg_catalog."C",
    kid text,
    wrapped text,
    created_at timestamp with time zone DEFAULT clock_timestamp() NOT NULL,
    erased_at timestamp with time zone,
    CONSTRAINT subject_key_live_or_erased CHECK ((((wrapped IS NULL) = (erased_at IS NOT NULL)) AND ((wrapped IS NULL) = (kid IS NULL))))
);
ALTER TABLE ONLY core.subject_key ALTER COLUMN wrapped SET STATISTICS 0;
CREATE TABLE core.subject_key_state (
    name text NOT NULL,
    value text NOT NULL
);
CREATE TABLE core.trilha_duty (
    role_name text NOT NULL,
    duty text NOT NULL,
    granted boolean DEFAULT true NOT NULL
);
CREATE TABLE core.trilha_migration (
    name text NOT NULL,
    checksum text NOT NULL,
    applied_at timestamp with time zone DEFAULT CURRENT_TIMESTAMP NOT NULL
);
ALTER TABLE ONLY core.audit_log ALTER COLUMN id SET DEFAULT nextval('core.audit_log_id_seq'::regclass);
ALTER TABLE ONLY core.dead_letter_queue ALTER COLUMN id SET DEFAULT nextval('core.dead_letter_queue_id_seq'::regclass);
ALTER TABLE ONLY core.event_log ALTER COLUMN sequence_number SET DEFAULT nextval('core.event_log_sequence_number_seq'::regclass);
ALTER TABLE ONLY core.event_type_version ALTER COLUMN seq SET DEFAULT nextval('core.event_type_version_seq_seq'::regclass);
ALTER TABLE ONLY core.archive_claim
    ADD CONSTRAINT archive_claim_pkey PRIMARY KEY (token);
ALTER TABLE ONLY core.archive_fingerprint
    ADD CONSTRAINT archive_fingerprint_pkey PRIMARY KEY (last_sequence, first_bucket);
ALTER TABLE ONLY core.archive_part
    ADD CONSTRAINT archive_part_pkey PRIMARY KEY (last_sequence);
ALTER TABLE ONLY core.archived_event
    ADD CONSTRAINT archived_event_pkey PRIMARY KEY (sequence_number);
ALTER TABLE ONLY core.audit_log
    ADD CONSTRAINT audit_log_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.audit_tenant
    ADD CONSTRAINT audit_tenant_pkey PRIMARY KEY (tenant_id, audit_id);
ALTER TABLE ONLY core.colony_schema
    ADD CONSTRAINT colony_schema_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.colony_schema
    ADD CONSTRAINT colony_schema_schema_name_key UNIQUE (schema_name);
ALTER TABLE ONLY core.console_login
    ADD CONSTRAINT console_login_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.consumer_lease
    ADD CONSTRAINT consumer_lease_pkey PRIMARY KEY (colonia, grupo);
ALTER TABLE ONLY core.consumer_pause
    ADD CONSTRAINT consumer_pause_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.consumer_progress
    ADD CONSTRAINT consumer_progress_pkey PRIMARY KEY (colonia, tipo, sequence_number);
ALTER TABLE ONLY core.consumer_retirement
    ADD CONSTRAINT consumer_retirement_pkey PRIMARY KEY (colonia, grupo, tipo);
ALTER TABLE ONLY core.copy_detached
    ADD CONSTRAINT copy_detached_pkey PRIMARY KEY (at);
ALTER TABLE ONLY core.cursor_anchor
    ADD CONSTRAINT cursor_anchor_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.dead_letter_cause
    ADD CONSTRAINT dead_letter_cause_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.dead_letter_dismissal
    ADD CONSTRAINT dead_letter_dismissal_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.dead_letter_lease
    ADD CONSTRAINT dead_letter_lease_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.dead_letter_queue
    ADD CONSTRAINT dead_letter_queue_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.dead_letter_rewind
    ADD CONSTRAINT dead_letter_rewind_pkey PRIMARY KEY (dead_letter_id);
ALTER TABLE ONLY core.erased_mention
    ADD CONSTRAINT erased_mention_pkey PRIMARY KEY (digest, subject_id);
ALTER TABLE ONLY core.erasure_ledger
    ADD CONSTRAINT erasure_ledger_pkey PRIMARY KEY (line_number);
ALTER TABLE ONLY core.event_key
    ADD CONSTRAINT event_key_pkey PRIMARY KEY (event_id);
ALTER TABLE ONLY core.event_log_conversion
    ADD CONSTRAINT event_log_conversion_pkey PRIMARY KEY (copy_until);
ALTER TABLE ONLY core.event_log_partition
    ADD CONSTRAINT event_log_partition_pkey PRIMARY KEY (first_sequence);
ALTER TABLE ONLY core.event_log
    ADD CONSTRAINT event_log_pkey PRIMARY KEY (sequence_number);
ALTER TABLE core.event_log
    ADD CONSTRAINT event_log_timestamp_range CHECK ((("timestamp" >= '0001-01-01 00:00:00+00'::timestamp with time zone) AND ("timestamp" < '10000-01-01 00:00:00+00'::timestamp with time zone))) NOT VALID;
ALTER TABLE ONLY core.event_type_version
    ADD CONSTRAINT event_type_version_pkey PRIMARY KEY (tipo, versao);
ALTER TABLE ONLY core.event_type_version
    ADD CONSTRAINT event_type_version_seq_key UNIQUE (seq);
ALTER TABLE ONLY core.handler_guarantee
    ADD CONSTRAINT handler_guarantee_pkey PRIMARY KEY (colonia, grupo);
ALTER TABLE ONLY core.identity_change
    ADD CONSTRAINT identity_change_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.jump_rule
    ADD CONSTRAINT jump_rule_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.kafka_colony
    ADD CONSTRAINT kafka_colony_pkey PRIMARY KEY (colonia);
ALTER TABLE ONLY core.kafka_earlier_type
    ADD CONSTRAINT kafka_earlier_type_pkey PRIMARY KEY (colonia, group_mark, tipo);
ALTER TABLE ONLY core.kafka_failure
    ADD CONSTRAINT kafka_failure_pkey PRIMARY KEY (colonia, event_id, grupo);
ALTER TABLE ONLY core.kafka_feed
    ADD CONSTRAINT kafka_feed_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.kafka_first_start
    ADD CONSTRAINT kafka_first_start_pkey PRIMARY KEY (colonia, subscriptions, tipo);
ALTER TABLE ONLY core.kafka_forward_hold
    ADD CONSTRAINT kafka_forward_hold_pkey PRIMARY KEY (topic);
ALTER TABLE ONLY core.kafka_handled
    ADD CONSTRAINT kafka_handled_pkey PRIMARY KEY (colonia, grupo, last_sequence, first_sequence, id);
ALTER TABLE ONLY core.kafka_handover
    ADD CONSTRAINT kafka_handover_pkey PRIMARY KEY (colonia, grupo, tipo, from_grupo);
ALTER TABLE ONLY core.kafka_inbox
    ADD CONSTRAINT kafka_inbox_pkey PRIMARY KEY (event_id, colonia);
ALTER TABLE ONLY core.kafka_partition
    ADD CONSTRAINT kafka_partition_pkey PRIMARY KEY (topic, part);
ALTER TABLE ONLY core.kafka_pending
    ADD CONSTRAINT kafka_pending_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, record_us);
ALTER TABLE ONLY core.kafka_position
    ADD CONSTRAINT kafka_position_pkey PRIMARY KEY (colonia, grupo, topic, part);
ALTER TABLE ONLY core.kafka_set_aside
    ADD CONSTRAINT kafka_set_aside_pkey PRIMARY KEY (colonia, topic, part, record_offset);
ALTER TABLE ONLY core.kafka_source
    ADD CONSTRAINT kafka_source_pkey PRIMARY KEY (colonia, tipo, topic);
ALTER TABLE ONLY core.kafka_topic
    ADD CONSTRAINT kafka_topic_pkey PRIMARY KEY (topic);
ALTER TABLE ONLY core.kafka_type
    ADD CONSTRAINT kafka_type_pkey PRIMARY KEY (colonia, grupo, topic, part, tipo);
ALTER TABLE ONLY core.kafka_unread
    ADD CONSTRAINT kafka_unread_pkey PRIMARY KEY (topic, part, record_offset);
ALTER TABLE ONLY core.kafka_window
    ADD CONSTRAINT kafka_window_pkey PRIMARY KEY (colonia, grupo, topic, part, record_offset, event_id);
ALTER TABLE ONLY core.known_address
    ADD CONSTRAINT known_address_pkey PRIMARY KEY (database_id, address);
ALTER TABLE ONLY core.outbox_progress
    ADD CONSTRAINT outbox_progress_pkey PRIMARY KEY (aggregate_hash);
ALTER TABLE ONLY core.registry_applied
    ADD CONSTRAINT registry_applied_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY core.registry_revision
    ADD CONSTRAINT registry_revision_pkey PRIMARY KEY (only_row);
ALTER TABLE ONLY core.reprocess_request
    ADD CONSTRAINT reprocess_request_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.resealed_value
    ADD CONSTRAINT resealed_value_pkey PRIMARY KEY (subject_id, key_id, event_id);
ALTER TABLE ONLY core.restore_step
    ADD CONSTRAINT restore_step_pkey PRIMARY KEY (id);
ALTER TABLE ONLY core.sealed_grant
    ADD CONSTRAINT sealed_grant_pkey PRIMARY KEY (colonia, tipo);
ALTER TABLE ONLY core.service_instance
    ADD CONSTRAINT service_instance_pkey PRIMARY KEY (instance);
ALTER TABLE ONLY core.step_writer
    ADD CONSTRAINT step_writer_pkey PRIMARY KEY (step, written_by);
ALTER TABLE ONLY core.subject_key
    ADD CONSTRAINT subject_key_pkey PRIMARY KEY (subject_id, key_id);
ALTER TABLE ONLY core.subject_key_state
    ADD CONSTRAINT subject_key_state_pkey PRIMARY KEY (name);
ALTER TABLE ONLY core.trilha_duty
    ADD CONSTRAINT trilha_duty_pkey PRIMARY KEY (role_name, duty);
ALTER TABLE ONLY core.trilha_migration
    ADD CONSTRAINT trilha_migration_pkey PRIMARY KEY (name);
CREATE INDEX archive_claim_confirmed_idx ON core.archive_claim USING btree (confirmed);
CREATE INDEX archive_part_expired_idx ON core.archive_part USING btree (last_sequence) WHERE (keys_swept_to IS NOT NULL);
CREATE INDEX archive_part_unfinished_idx ON core.archive_part USING btree (last_sequence) WHERE (state <> 'archived'::text);
CREATE INDEX archive_part_unswept_idx ON core.archive_part USING btree (last_sequence) WHERE (keys_swept_to < last_sequence);
CREATE INDEX archived_event_aggregate_hash_idx ON core.archived_event USING btree (aggregate_hash) WHERE (aggregate_hash IS NOT NULL);
CREATE INDEX archived_event_correlacao_id_idx ON core.archived_event USING btree (correlacao_id) WHERE (correlacao_id IS NOT NULL);
CREATE UNIQUE INDEX archived_event_event_id_key ON core.archived_event USING btree (event_id);
CREATE INDEX archived_event_tipo_sequence_idx ON core.archived_event USING btree (tipo, sequence_number);
CREATE INDEX audit_log_action_idx ON core.audit_log USING btree (action, created_at);
CREATE INDEX audit_log_entity_idx ON core.audit_log USING btree (entity, entity_id);
CREATE UNIQUE INDEX consumer_lease_token_key ON core.consumer_lease USING btree (colonia, grupo, token);
CREATE INDEX dead_letter_queue_colonia_idx ON core.dead_letter_queue USING btree (colonia);
CREATE INDEX dead_letter_queue_colonia_sequence_idx ON core.dead_letter_queue USING btree (colonia, sequence_number);
CREATE UNIQUE INDEX dead_letter_queue_event_id_colonia_key ON core.dead_letter_queue USING btree (event_id, colonia);
CREATE INDEX dead_letter_queue_resolved_idx ON core.dead_letter_queue USING btree (COALESCE(resolvido_em, ultima_tentativa)) WHERE ((status)::text = 'resolved'::text);
CREATE INDEX dead_letter_queue_status_colonia_idx ON core.dead_letter_queue USING btree (status, colonia);
CREATE INDEX dead_letter_queue_status_idx ON core.dead_letter_queue USING btree (status);
CREATE INDEX event_log_aggregate_sequence_idx ON core.event_log USING btree (hashtextextended((tenant_id || aggregate_key), aggregate_sequence)) WHERE (aggregate_sequence IS NOT NULL);
CREATE INDEX event_log_correlacao_id_idx ON core.event_log USING btree (correlacao_id);
CREATE UNIQUE INDEX event_log_event_id_key ON core.event_log USING btree (event_id);
CREATE INDEX event_log_origem_idx ON core.event_log USING btree (origem);
CREATE INDEX event_log_timestamp_idx ON core.event_log USING btree ("timestamp");
CREATE INDEX event_log_tipo_idx ON core.event_log USING btree (tipo);
CREATE INDEX event_log_tipo_sequence_idx ON core.event_log USING btree (tipo, sequence_number);
CREATE INDEX event_log_tipo_timestamp_idx ON core.event_log USING btree (tipo, "timestamp");
CREATE INDEX kafka_failure_running_idx ON core.kafka_failure USING btree (colonia) WHERE running;
CREATE INDEX kafka_handled_at_idx ON core.kafka_handled USING btree (colonia, handled_at);
CREATE INDEX kafka_inbox_handled_idx ON core.kafka_inbox USING btree (handled_at);
CREATE INDEX kafka_pending_key_idx ON core.kafka_pending USING btree (key_hash, colonia, grupo, topic, part, record_offset);
CREATE INDEX kafka_set_aside_at_idx ON core.kafka_set_aside USING btree (at);
CREATE INDEX outbox_progress_relayed_idx ON core.outbox_progress USING btree (relayed_on);
CREATE INDEX reprocess_request_request_idx ON core.reprocess_request USING btree (request);
CREATE INDEX reprocess_request_unfinished_idx ON core.reprocess_request USING btree (colonia, grupo) WHERE ((status)::text = ANY ((ARRAY['open'::character varying, 'taken'::character varying])::text[]));
CREATE UNIQUE INDEX subject_key_live_idx ON core.subject_key USING btree (subject_id) WHERE (erased_at IS NULL);
CREATE TRIGGER archive_part_follow AFTER INSERT OR UPDATE ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.archive_part ENABLE REPLICA TRIGGER archive_part_follow;
CREATE TRIGGER archive_part_totals BEFORE INSERT OR UPDATE OF events, bytes ON core.archive_part FOR EACH ROW EXECUTE FUNCTION core.archive_add_totals();
CREATE TRIGGER archive_part_verified BEFORE UPDATE OF state ON core.archive_part FOR EACH ROW WHEN (((old.state = 'planned'::text) AND (new.state = 'verified'::text))) EXECUTE FUNCTION core.archive_guard_boundary();
CREATE TRIGGER audit_log_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.audit_log FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.audit_log ENABLE ALWAYS TRIGGER audit_log_append_only;
CREATE TRIGGER audit_log_sequence BEFORE INSERT ON core.audit_log FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER audit_tenant_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.audit_tenant FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.audit_tenant ENABLE ALWAYS TRIGGER audit_tenant_append_only;
CREATE TRIGGER consumer_lease_ends_retirement AFTER INSERT OR UPDATE OF holder ON core.consumer_lease FOR EACH ROW WHEN ((((new.grupo)::text !~~ 'live %'::text) AND (new.holder <> 'trilha restore'::text))) EXECUTE FUNCTION core.consumer_end_retirement();
CREATE TRIGGER consumer_lease_not_acquired_while_paused BEFORE INSERT ON core.consumer_lease FOR EACH ROW WHEN ((new.expires_at > clock_timestamp())) EXECUTE FUNCTION core.lease_refuse_paused();
CREATE TRIGGER consumer_lease_not_renewed_while_paused BEFORE UPDATE OF expires_at ON core.consumer_lease FOR EACH ROW WHEN (((new.token = old.token) AND (new.expires_at > old.expires_at))) EXECUTE FUNCTION core.lease_refuse_paused();
CREATE TRIGGER dead_letter_queue_reopened AFTER UPDATE OF status ON core.dead_letter_queue FOR EACH ROW WHEN ((((old.status)::text = 'resolved'::text) AND ((new.status)::text <> 'resolved'::text))) EXECUTE FUNCTION core.dead_letter_end_dismissal();
CREATE TRIGGER dead_letter_queue_sequence BEFORE INSERT ON core.dead_letter_queue FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER event_key_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.event_key FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.event_key ENABLE ALWAYS TRIGGER event_key_append_only;
CREATE TRIGGER event_log_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.event_log FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_append_only;
CREATE TRIGGER event_log_partition_follow AFTER INSERT ON core.event_log_partition FOR EACH ROW EXECUTE FUNCTION core.follow_publisher();
ALTER TABLE core.event_log_partition ENABLE REPLICA TRIGGER event_log_partition_follow;
CREATE TRIGGER event_log_turn BEFORE INSERT ON core.event_log FOR EACH STATEMENT EXECUTE FUNCTION core.take_event_log_turn();
ALTER TABLE core.event_log ENABLE ALWAYS TRIGGER event_log_turn;
CREATE TRIGGER event_type_version_date_deprecation BEFORE UPDATE OF status ON core.event_type_version FOR EACH ROW WHEN (((old.status)::text <> (new.status)::text)) EXECUTE FUNCTION core.date_deprecation();
CREATE TRIGGER event_type_version_forget_applied BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON core.event_type_version FOR EACH STATEMENT EXECUTE FUNCTION core.registry_forget_applied();
CREATE TRIGGER event_type_version_sequence BEFORE INSERT ON core.event_type_version FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('seq');
CREATE TRIGGER kafka_position_ends_retirement AFTER UPDATE OF token ON core.kafka_position FOR EACH ROW WHEN ((new.member IS NOT NULL)) EXECUTE FUNCTION core.consumer_end_retirement();
CREATE TRIGGER reprocess_request_sequence BEFORE INSERT ON core.reprocess_request FOR EACH STATEMENT EXECUTE FUNCTION core.sequence_guard('id');
CREATE TRIGGER resolve_erased_letter BEFORE INSERT OR UPDATE ON core.dead_letter_queue FOR EACH ROW WHEN ((((new.status)::text = ANY ((ARRAY['pendente'::character varying, 'failed_permanent'::character varying])::text[])) AND (new.mensagem_erro = 'the handler requires the full payload, and a data subject of this event was erased [SUBJECT_ERASED]'::text))) EXECUTE FUNCTION core.resolve_erased_letter();
CREATE TRIGGER restore_step_append_only BEFORE DELETE OR UPDATE OR TRUNCATE ON core.restore_step FOR EACH STATEMENT EXECUTE FUNCTION core.refuse_change();
ALTER TABLE core.restore_step ENABLE ALWAYS TRIGGER restore_step_append_only;
ALTER TABLE ONLY core.archive_fingerprint
    ADD CONSTRAINT archive_fingerprint_part_fkey FOREIGN KEY (last_sequence) REFERENCES core.archive_part(last_sequence) ON DELETE CASCADE;
ALTER TABLE ONLY core.dead_letter_lease
    ADD CONSTRAINT dead_letter_lease_fkey FOREIGN KEY (dead_letter_id) REFERENCES core.dead_letter_queue(id);
ALTER TABLE ONLY core.dead_letter_queue
    ADD CONSTRAINT dead_letter_queue_event_id_fkey FOREIGN KEY (event_id) REFERENCES core.event_log(event_id);
ALTER TABLE ONLY core.kafka_window
    ADD CONSTRAINT kafka_window_position_fkey FOREIGN KEY (colonia, grupo, topic, part) REFERENCES core.kafka_position(colonia, grupo, topic, part) ON DELETE CASCADE;
CREATE POLICY trilha_never_skip ON core.archive_part FOR SELECT USING (true);
CREATE POLICY trilha_never_skip ON core.archived_event FOR SELECT USING (core.archive_refuse_hiding());
REVOKE ALL ON FUNCTION core.address_confirm(p_addresses jsonb, p_by_operator boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.address_is_new(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.address_is_unrecorded(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.address_record(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.aggregate_sequence_taken(p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_add_totals() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_after_remove(p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_aggregate_hash(p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_before_restore(p_first bigint, p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_begin_step(p_operation text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_confirm_claim(p_token text, p_from text, p_moved jsonb, p_action text, p_user text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_end_expiry(p_last bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_expiry_obstacles() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_first_awaited() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_guard_boundary() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_horizon() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_host() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_host(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_kinship() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_kinship(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_plan(p_after bigint, p_first bigint, p_last bigint, p_month text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_prepare() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_recover_rows(p_rows json, OUT added bigint, OUT renumbered bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_refuse_hiding() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_remove(p_first bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_require_whole(p_part core.archive_part) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_restore_begin(p_first bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_restore_rows(p_first bigint, p_rows json) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_return_keys(p_rows json, p_sweep boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.archive_sweep_keys(p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.audit_write(entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.console_login_store(p_id text, p_value text, p_seconds bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_end_retirement() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint, p_writes bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_lag_without_letters(p_colonia text, p_tipo text, p_after bigint, p_lag bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_set_paused(p_colonia text, p_paused boolean, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumer_suspects() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumers_retire(p_colonia text, p_chosen jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.consumers_status(p_colonia text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.copy_detach(p_dry_run boolean, p_user text, p_reason text, p_last bigint, OUT letters bigint, OUT requests bigint, OUT colonies bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursor_rewind(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursor_set(p_colonia text, p_tipo text, p_sequence bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursor_step_at(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_last_anchor tid, p_anchor tid, p_cursor tid, p_lock_timeout_ms bigint, OUT moved boolean, OUT anchor_at tid, OUT cursor_at tid) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursors_advance(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_resolved uuid[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursors_check(p_colonia text, p_types text[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursors_prepare(p_colonia text, p_schema text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.cursors_seed(p_colonia text, p_grupo text, p_token bigint, p_types text[], p_sequences bigint[], p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.date_deprecation() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_end_dismissal() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_extend(p_id bigint, p_token bigint, p_lease_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_fail(p_event_id uuid, p_sequence bigint, p_colonia text, p_handler text, p_message text, p_stack text, p_max bigint, p_grupo text, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_last_attempt(p_id bigint, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_reopen(p_id bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_resolve(p_event_id uuid, p_colonia text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_set_cause(p_event_id uuid, p_colonia text, p_cause text, p_class text, p_location text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letter_settle(p_id bigint, p_token bigint, p_failed boolean, p_handler text, p_message text, p_stack text, p_max bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_dismiss(p_colonia text, p_ids jsonb, p_reason text, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_purge(p_age_ms bigint, p_limit bigint, p_user text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_purgeable(p_before timestamp with time zone, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_recover() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_remove_texts(p_events jsonb, p_text text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_request(p_colonia text, p_ids jsonb, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.dead_letters_take(p_colonia text, p_types text[], p_ids bigint[], p_limit bigint, p_holder text, p_lease_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.delivery_confirm(p_receipt text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.error_shape(p_error text) FROM PUBLIC;
REVOKE ALL ON PROCEDURE core.event_append(IN event_ids uuid[], IN tipos text[], IN versoes_schema text[], IN timestamps timestamp with time zone[], IN origens text[], IN correlacao_ids uuid[], IN payloads jsonb[], IN tenant_ids text[], IN company_ids text[], IN aggregate_types text[], IN aggregate_keys text[], IN aggregate_sequences bigint[], IN causation_ids uuid[], IN traceparents text[], IN tracestates text[], IN digests text[], IN sealed_values text[], IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_ids uuid[], OUT stored_sequences bigint[], OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
REVOKE ALL ON PROCEDURE core.event_append_one(IN new_event_id uuid, IN new_tipo text, IN new_versao_schema text, IN new_timestamp timestamp with time zone, IN new_origem text, IN new_correlacao_id uuid, IN new_payload jsonb, IN new_tenant_id text, IN new_company_id text, IN new_aggregate_type text, IN new_aggregate_key text, IN new_aggregate_sequence bigint, IN new_causation_id uuid, IN new_traceparent text, IN new_tracestate text, IN new_digest text, IN new_sealed text, IN lock_timeout_ms bigint, IN durable boolean, IN stay boolean, IN flush_late boolean, OUT stored_sequence bigint, OUT stored_criado_em timestamp with time zone, OUT registry_revision bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_finish(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint, p_after_tipo text, p_after_sequence bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_flush_mark(p_sequence bigint, p_stored_at timestamp with time zone) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_flush() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_is_flushed() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_jump(p_next bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_note_flushed(p_sequence bigint, p_stored_at timestamp with time zone) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_log_settle(lock_timeout_ms bigint, durable boolean, stay boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.event_position_of(p_id uuid) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.events_after(p_after bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.events_of_type(p_type text, p_after bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.events_of_types(p_types text[], p_after bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.events_with_ids(p_ids uuid[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.fencing_token_next() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.follow_publisher() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.grant_to_backup_roles(p_table regclass, p_new_schema regnamespace) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.handlers_list() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_difference(p_one text, p_other text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_known() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_notice(p_in_insert boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.identity_unanswered(p_current text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.inheritance(p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.inherited_unread(p_cursors jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.inherited_unread(p_cursors jsonb, p_addresses jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.instance_report(p_instance text, p_report jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.instance_request(p_instance text, p_request text, p_silent_ms bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.instance_try_report() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.is_reload(p_difference text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.jump_rule_get(OUT distance bigint, OUT announced_until timestamp with time zone) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.jump_rule_set(p_distance bigint, p_announce_ms bigint, p_user text, p_reason text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.jump_target(p_highest bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_carry(p_colonia text, p_grupo text, p_topic text, p_offsets jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_claim(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_member text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_confirm(p_receipt jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_feed_begin(p_colonia text, p_tipo text, p_log_sequence bigint, p_deduplicate_s bigint, p_complete boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_feed_end(p_colonia text, p_tipo text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_fence(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_finish(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_offset bigint, p_event_id uuid, p_tipo text, p_call bigint, p_deduplicate boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_forget(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_forward_holds_store(p_holds jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_inbox_name(p_colonia text, p_grupo text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_lose_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_move(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_next bigint, p_end bigint, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_failure(p_colonia text, p_grupo text, p_event_id text, p_step text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_first_start(p_colonia text, p_subscriptions boolean, p_types jsonb, p_since_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_pending(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_records jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_problem(p_colonia text, p_grupo text, p_problem text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_sources(p_colonia text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_standby(p_colonia text, p_grupo text, p_code text, p_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_survey(p_survey jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_note_topics(p_topics jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_park(p_colonia text, p_grupo text, p_tipo text, p_retire boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_purge(p_colonia text, p_inbox_s bigint, p_set_aside_s bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_purge_groups(p_colonia text, p_inbox_s bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_seed_types(p_colonia text, p_grupo text, p_topic text, p_group_mark text, p_types text[], p_group_offsets bigint[], p_type_offsets bigint[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_seen(p_colonia text, p_grupo text, p_ids uuid[], p_sequences bigint[], p_event_ids uuid[], p_aliases uuid[], p_origins text[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_set_record_aside(p_colonia text, p_topic text, p_part bigint, p_offset bigint, p_code text, p_reason text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_settle_set_aside(p_colonia text, p_code text, p_topic text, p_part bigint, p_offset bigint, p_discard boolean, p_entity text, p_entity_id text, p_change text, p_action text, p_user text, p_metadata jsonb, OUT records bigint, OUT gone bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_start(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_next bigint, p_end bigint, p_attempt bigint, p_reset bigint, p_replay_until bigint, p_lost bigint, p_anchors bigint[], p_cluster text, p_problem text, p_types text[], p_offsets bigint[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_step(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_from bigint, p_next bigint, p_end bigint, p_record_us bigint, p_attempt bigint, p_in_kafka boolean, p_release boolean, p_anchors bigint[], p_ids uuid[], p_sequences bigint[], p_strict boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_take_over(p_colonia text, p_from text, p_tipo text, p_grupo text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_window_remove(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_below bigint, p_types jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.kafka_window_store(p_colonia text, p_grupo text, p_topic text, p_part bigint, p_token bigint, p_records jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.keep_event_key() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_acquire(p_colonia text, p_grupo text, p_holder text, p_types text[], p_lease_ms bigint, OUT token bigint, OUT held_by text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_begin(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_declare(p_colonia text, p_grupo text, p_token bigint, p_guarantee text, p_because text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_end_once(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_holder_died(p_colonia text, p_grupo text, p_holder text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_is_continuous(p_colonia text, p_token bigint, p_writes bigint, p_event_id uuid, p_sequences bigint[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_record_attempt(p_colonia text, p_grupo text, p_token bigint, p_sequence bigint, p_attempt bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_refuse_paused() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_renew(p_colonia text, p_grupo text, p_token bigint, p_lease_ms bigint, p_running_sequence bigint, p_running_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_set_limit(p_colonia text, p_grupo text, p_token bigint, p_ms bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lease_set_retry(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_failures bigint, p_ms bigint, p_error text, p_cause text, p_error_class text, p_error_location text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.lock_pattern() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.log_attachments(p_operation text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.log_emptied_partition() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.log_has_relayed() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.log_publications(p_table oid) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.log_tables() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.newest_event() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.newest_write() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.outbox_progress_expire(p_age_ms bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.outbox_sequence_reused(p_outbox bigint, p_event uuid, p_origin text, p_tenant text, p_type text, p_key text, p_sequence bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_adapt_routines() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_close() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_convert(p_batch bigint, OUT step text, OUT copied bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_copy_ids(p_batch bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_cover(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_create(p_id integer) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_drop(p_archived bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_end_after(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_event_position_of(p_id uuid) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_events_after(p_after bigint, p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_events_after_cursors(p_types text[], p_cursors bigint[], p_limit bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_events_with_ids(p_ids uuid[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_extend(p_number bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_follows() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_install_variants(p_layout text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_last_number() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_layout() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_lock(VARIADIC p_tables text[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_maintain(OUT step text, OUT id integer) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_missing() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_month() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_newest_event() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_obstacles() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_open() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_open_from() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_order_locks() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_outwait_readers() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_parent_statements() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_reset_rights(p_table regclass, p_owner regrole) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_span() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_state() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_swap() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_table(p_id integer) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_variants() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.partition_views() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.receiver_history() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.refuse_archived_id() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.refuse_change() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.refuse_obstacles(p_operation text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.registry_forget_applied() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_create(p_colonia text, p_user text, OUT request bigint, OUT listening boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_progress(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_settle(p_colonia text, p_grupo text, p_token bigint, p_reprocessados bigint, p_failed bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_take(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_waiting(p_colonia text, p_grupo text, p_token bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.request_withdraw(p_request bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.require_dead_letter_event() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.require_standby() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.resolve_erased_letter() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_apply(p_action text, p_user text, p_reason text, p_next bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_identity() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_sequences(p_move boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.restore_state() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.sequence_advance(p_table regclass, p_column text, p_move boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.sequence_guard() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.server_followed_until() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.take_event_log_turn() FROM PUBLIC;
REVOKE ALL ON FUNCTION core.tenant_audit_write(tenant_id text, entity text, entity_id text, change_type text, action text, user_name text, metadata jsonb) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_grant(role_name text, duty text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_revoke(role_name text, duty text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_rights_differences(leaving text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.trilha_rights_repair(joining text, leaving text) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.watcher_answers(p_questions integer[], p_kinds text[], p_names text[], p_groups text[], p_numbers bigint[]) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.window_begin(p_colonia text, p_grupo text, p_token bigint, p_cursors jsonb, p_window bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.window_fence(p_colonia text, p_grupo text, p_token bigint, p_tipo text, p_sequence bigint, p_event_id uuid, p_fences bigint) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.window_report(p_colonia text, p_grupo text, p_token bigint, p_concurrency bigint, p_window bigint, p_in_flight bigint, p_used bigint, p_oldest bigint, p_oldest_ms bigint, p_check boolean) FROM PUBLIC;
REVOKE ALL ON FUNCTION core.window_store(p_colonia text, p_grupo text, p_token bigint, p_writes bigint, p_cursors jsonb, p_rows jsonb, p_committed jsonb) FROM PUBLIC;
