-- name: reaction_scope
-- In the transaction of a reaction, for it alone. $1 statement and lock time-out in ms; $2 the beginning of the names,
-- else "trilha"; $3 tenant, $4 company, $5 correlation, $6 causation, $7 trace, $8 credential ("": none), for policies
-- that ask nullif(current_setting('trilha.tenant_id', true), '').
-- No locks. A role's or database's synchronous_commit = off would lose an effect whose message is settled.
-- The first column is true if there is a synchronous standby.
SELECT pg_catalog.current_setting('synchronous_standby_names') OPERATOR(pg_catalog.<>) '',
    pg_catalog.set_config('statement_timeout', $1::int8::text, true),
    pg_catalog.set_config('lock_timeout', $1::int8::text, true),
    pg_catalog.set_config('synchronous_commit',
        coalesce(nullif(pg_catalog.current_setting('synchronous_commit'), 'off'), 'on'), true),
    pg_catalog.set_config($2::text || '.tenant_id', $3::text, true),
    pg_catalog.set_config($2::text || '.company_id', $4::text, true),
    pg_catalog.set_config($2::text || '.correlation_id', $5::text, true),
    pg_catalog.set_config($2::text || '.causation_id', $6::text, true),
    pg_catalog.set_config($2::text || '.traceparent', $7::text, true),
    pg_catalog.set_config($2::text || '.credential', $8::text, true);

-- name: reaction_clear
-- A script, after the transaction of a reaction: what a handler left in the session is not the next message's. Its
-- plans stay, and so does what session_settings said. Releases the session's advisory locks. Change
-- reaction_clear_pooled with it.
RESET SESSION AUTHORIZATION;
RESET ROLE;
RESET ALL;
UNLISTEN *;
CLOSE ALL;
SELECT pg_catalog.pg_advisory_unlock_all();
DISCARD TEMP;
DISCARD SEQUENCES;
SET tcp_keepalives_idle = 10;
SET tcp_keepalives_interval = 5;
SET tcp_keepalives_count = 3;
SET tcp_user_timeout = 25000;

-- name: reaction_found
-- Behind a pooler, before reaction_scope: names and values of what was set in the session, by the pooler for this
-- client or for all (connect_query). $1 the names of the last answer; NULL: they are looked for, which is slow. The
-- role is last: it may not be allowed the others. No locks.
SELECT pg_catalog.array_agg(n)::text, pg_catalog.array_agg(pg_catalog.current_setting(n, true))::text
FROM pg_catalog.unnest(coalesce($1::text::text[], pg_catalog.array_cat(
    ARRAY(SELECT s.name FROM pg_catalog.pg_settings s WHERE s.source = 'session'
        AND s.name NOT IN ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')),
    '{session_authorization,role}'))) n;

-- name: reaction_commit_pooled
-- Releases the transaction's locks. The one that follows at once keeps the pooler's session ours.
COMMIT AND CHAIN;

-- name: reaction_rollback_pooled
-- Releases the transaction's locks. As reaction_commit_pooled.
ROLLBACK AND CHAIN;

-- name: reaction_clear_pooled
-- reaction_clear as one statement, for a pipeline. Releases the session's advisory locks.
DO $$ BEGIN
    RESET SESSION AUTHORIZATION;
    RESET ROLE;
    RESET ALL;
    UNLISTEN *;
    EXECUTE 'CLOSE ALL';
    PERFORM pg_catalog.pg_advisory_unlock_all();
    DISCARD TEMP;
    DISCARD SEQUENCES;
END $$;

-- name: reaction_restore
-- $1, $2: the answer of reaction_found. No locks.
SELECT pg_catalog.set_config(pg_catalog.unnest($1::text::text[]), pg_catalog.unnest($2::text::text[]), false);

-- name: reaction_check_source
-- After the inbox's question, which wrote the rows of a batch's earlier messages. $1 tenant, $2 consumer, $3 messages,
-- $4 source. No row locks.
SELECT pg_catalog.count({{p}}inbox_check_source($1::text, $2::text, m.id, $4::text))
FROM pg_catalog.unnest($3::uuid[]) m (id);
