-- A producer's outbox, in the producer's own schema (specification 001, rules 3, 4, 6 and 7; rulings R30, R31, R33, R40).
--
--   outbox_message    what was said, insert-only. Its status is derived: behind the head of its lane it is Dispatched.
--   outbox_aggregate  where producers of one aggregate take turns. `awake` has one bit a destination: set means that a lane row exists.
--   outbox_lane       one row for each (tenant, aggregate, destination) that HAS WORK. A relay touches lanes, never messages; a lane that is
--                     waiting, leased or dead blocks what is behind its head by its mere position, and what is blocked costs nothing.
--   due_at            one column for ready, next attempt and end of lease: an expired lease comes back through the same scan.
--
-- A relay addresses its lane by the exact (destination, tenant, due_at, aggregate) that it was given, and its token: a probe of one index entry, even
-- where thousands of dead versions of the lane exist. There is on purpose no index on the aggregate alone.
-- Lost wake-up: "is there work" changes hands in the aggregate's row only. See outbox_settle.
-- What is written with each message has no CHECK: PostgreSQL reads its text anew in every statement that writes, which was a twentieth of an enqueue that makes a lane,
-- and a third of an inbox_accept. Only our functions write there, and they judge what they are given.
CREATE SEQUENCE {{p}}outbox_lease_token CACHE 1; -- fencing tokens: a later lease has a larger one, whichever session takes it

CREATE TABLE {{p}}outbox_destination (
    destination smallint NOT NULL,
    name        text     NOT NULL,
    CONSTRAINT outbox_destination_pkey PRIMARY KEY (destination),
    CONSTRAINT outbox_destination_name_key UNIQUE (name),
    CONSTRAINT outbox_destination_range CHECK (destination BETWEEN 0 AND 62), -- a bit of a bigint each
    CONSTRAINT outbox_destination_name_form CHECK (name ~ '^[a-z][a-z0-9-]{0,62}$')
);

-- A type goes to every destination whose pattern takes it: the type itself, a beginning followed by *, or *.
CREATE TABLE {{p}}outbox_route (
    type_pattern text     NOT NULL,
    destination  smallint NOT NULL,
    CONSTRAINT outbox_route_pkey PRIMARY KEY (type_pattern, destination),
    CONSTRAINT outbox_route_destination_fkey FOREIGN KEY (destination) REFERENCES {{p}}outbox_destination (destination),
    CONSTRAINT outbox_route_pattern_form CHECK (type_pattern ~ '^[^*]{0,255}[*]?$' AND type_pattern <> '')
);

-- Types that another dispatcher still delivers, by pattern as in outbox_route: while the row stands nothing of them is born here or leaves here. A row only
-- while it is so; outbox_upkeep keeps who held and who took over. See outbox_path_hold.
CREATE TABLE {{p}}outbox_path (
    type_pattern text        NOT NULL,
    holder       text        NOT NULL, -- what people call the other dispatcher
    held_at      timestamptz NOT NULL DEFAULT clock_timestamp(),
    user_name    text        NOT NULL,
    reason       text        NOT NULL,
    importing    boolean     NOT NULL DEFAULT false, -- true within the transaction of an import alone, which nobody else sees
    CONSTRAINT outbox_path_pkey PRIMARY KEY (type_pattern),
    CONSTRAINT outbox_path_pattern_form CHECK (type_pattern ~ '^[^*]{0,255}[*]?$' AND type_pattern <> ''),
    CONSTRAINT outbox_path_holder_form CHECK (char_length(holder) BETWEEN 1 AND 100),
    CONSTRAINT outbox_path_reason_given CHECK (reason <> '' AND user_name <> '')
);

-- What outbox_route and outbox_path come to, for an enqueue's one look: a type goes where the last row at or before it says. Byte order, in which the types that a
-- pattern takes lie side by side. Written by outbox_routing_renew alone, in the transaction that changes a route or a path, so that it is never behind them.
CREATE TABLE {{p}}outbox_routing (
    lowest       text   NOT NULL COLLATE "C",
    destinations bigint, -- bits; NULL: none, or another dispatcher has these types
    CONSTRAINT outbox_routing_pkey PRIMARY KEY (lowest)
);
INSERT INTO {{p}}outbox_routing (lowest) VALUES ('');

CREATE TABLE {{p}}outbox_aggregate (
    aggregate_id    bigint      NOT NULL GENERATED ALWAYS AS IDENTITY,
    tenant_id       text        NOT NULL COLLATE "C",
    aggregate_type  text        NOT NULL COLLATE "C",
    aggregate_key   text        NOT NULL COLLATE "C",
    last_sequence   bigint      NOT NULL,
    last_created_at timestamptz NOT NULL,
    awake           bigint      NOT NULL,
    woken           bigint      NOT NULL, -- bits that the last enqueue set: PostgreSQL 15 cannot return the old row
    CONSTRAINT outbox_aggregate_pkey PRIMARY KEY (tenant_id, aggregate_type, aggregate_key)
) WITH (fillfactor = 60); -- its updates stay HOT: no column that changes is indexed

CREATE TABLE {{p}}outbox_lane (
    aggregate_id   bigint      NOT NULL,
    destination    smallint    NOT NULL,
    tenant_id      text        NOT NULL COLLATE "C",
    aggregate_type text        NOT NULL COLLATE "C",
    aggregate_key  text        NOT NULL COLLATE "C",
    head_sequence  bigint      NOT NULL,
    attempts       integer     NOT NULL DEFAULT 0, -- failures of the head, a lease that ran out included
    empty_polls    integer     NOT NULL DEFAULT 0,
    -- From here on a claim changes it; the log of an update leaves out the columns before the first that differs.
    due_at         timestamptz NOT NULL,
    state          "char"      NOT NULL DEFAULT 'R', -- R ready or waiting, L leased, X dead
    lease_owner    text,
    lease_token    bigint      NOT NULL DEFAULT 0,
    error_code     text,
    error_text     text,
    failed_at      timestamptz
) WITH (fillfactor = 80, autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 2000, autovacuum_vacuum_cost_delay = 0);
CREATE UNIQUE INDEX outbox_lane_due ON {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id) WHERE state <> 'X';
CREATE UNIQUE INDEX outbox_lane_dead ON {{p}}outbox_lane (destination, tenant_id, aggregate_id) WHERE state = 'X';
CREATE INDEX outbox_lane_leased ON {{p}}outbox_lane (destination, tenant_id, due_at) WHERE state = 'L'; -- the quota's count
-- It has no primary key, and without an identity a publication FOR ALL TABLES makes the server refuse every claim. The old row is logged only where
-- wal_level is logical; a key would cost every database an index.
ALTER TABLE {{p}}outbox_lane REPLICA IDENTITY FULL;

CREATE TABLE {{p}}outbox_message (
    aggregate_id       bigint      NOT NULL,
    aggregate_sequence bigint      NOT NULL, -- from 1, without gaps, in the order of commits
    destinations       bigint      NOT NULL, -- bits; decided by the routes as they were at enqueue
    created_at         timestamptz NOT NULL,
    message_id         uuid        NOT NULL,
    tenant_id          text        NOT NULL COLLATE "C",
    company_id         text,
    aggregate_type     text        NOT NULL COLLATE "C",
    aggregate_key      text        NOT NULL COLLATE "C",
    message_type       text        NOT NULL,
    version            text        NOT NULL,
    origin             text        NOT NULL,
    correlation_id     uuid        NOT NULL,
    causation_id       uuid,
    traceparent        text,
    occurred_at        timestamptz NOT NULL,
    payload            text        NOT NULL, -- the text as it was given: the relay sends exactly these bytes
    CONSTRAINT outbox_message_pkey PRIMARY KEY (aggregate_id, aggregate_sequence),
    CONSTRAINT outbox_message_message_id_key UNIQUE (message_id)
);

-- What replaced a message's content, insert-only: the last row is what is sent, the first content stays in outbox_message (ruling R32).
CREATE TABLE {{p}}outbox_revision (
    message_id         uuid        NOT NULL,
    aggregate_id       bigint      NOT NULL, -- with the sequence, which message it is of: after a purge the id may be given again
    aggregate_sequence bigint      NOT NULL,
    revision           bigint      NOT NULL, -- from 2; 1 is the message as it was enqueued
    at                 timestamptz NOT NULL DEFAULT clock_timestamp(),
    user_name          text        NOT NULL,
    database_role      text        NOT NULL DEFAULT session_user,
    reason             text        NOT NULL,
    diff               text        NOT NULL, -- JSON: what was added, removed or replaced, by pointer, without a value
    accepted           text,                 -- destinations that hold an earlier revision
    payload            text,                 -- NULL once the message was purged: who, why and what differed stay
    CONSTRAINT outbox_revision_pkey PRIMARY KEY (aggregate_id, aggregate_sequence, revision),
    CONSTRAINT outbox_revision_from_two CHECK (revision >= 2),
    CONSTRAINT outbox_revision_reason_given CHECK (reason <> '' AND user_name <> '')
);
CREATE INDEX outbox_revision_message ON {{p}}outbox_revision (message_id);

-- When a destination acknowledged which messages of a lane: a row for each run, not for each message. That the destination has applied them is another
-- fact (outbox_receipt).
CREATE TABLE {{p}}outbox_delivery (
    aggregate_id   bigint      NOT NULL,
    destination    smallint    NOT NULL,
    sequence_from  bigint      NOT NULL,
    sequence_to    bigint      NOT NULL,
    delivered_at   timestamptz NOT NULL,
    CONSTRAINT outbox_delivery_pkey PRIMARY KEY (aggregate_id, destination, sequence_from)
);

-- Up to where the messages of an aggregate were purged, by destination: the last that was delivered. Consumers that keep order are told it as the one
-- before, when no kept message is.
CREATE TABLE {{p}}outbox_purged (
    aggregate_id  bigint   NOT NULL,
    destination   smallint NOT NULL,
    last_sequence bigint   NOT NULL,
    CONSTRAINT outbox_purged_pkey PRIMARY KEY (aggregate_id, destination)
);

-- What operators did, insert-only. A discarded message has its row here, and no other way past a dead head exists (ruling R31).
CREATE TABLE {{p}}outbox_operation (
    id                 bigint      NOT NULL GENERATED ALWAYS AS IDENTITY,
    at                 timestamptz NOT NULL DEFAULT clock_timestamp(),
    action             text        NOT NULL,
    destination        smallint,             -- NULL: the message itself, for all of them
    aggregate_id       bigint      NOT NULL,
    aggregate_sequence bigint      NOT NULL,
    message_id         uuid        NOT NULL,
    user_name          text        NOT NULL,
    database_role      text        NOT NULL DEFAULT session_user,
    reason             text        NOT NULL,
    reconciliation     text, -- what the destination says about this message; needed for a discard
    CONSTRAINT outbox_operation_pkey PRIMARY KEY (id),
    CONSTRAINT outbox_operation_action_known CHECK (action IN ('trilha.outbox-message.retried', 'trilha.outbox-message.discarded',
        'trilha.outbox-message.corrected', 'trilha.outbox-message.revealed')),
    CONSTRAINT outbox_operation_destination_named CHECK (destination IS NOT NULL
        OR action IN ('trilha.outbox-message.corrected', 'trilha.outbox-message.revealed')),
    CONSTRAINT outbox_operation_discard_reconciled CHECK (action <> 'trilha.outbox-message.discarded' OR reconciliation <> ''),
    CONSTRAINT outbox_operation_reason_given CHECK (reason <> '' AND user_name <> '')
);
CREATE UNIQUE INDEX outbox_operation_discarded ON {{p}}outbox_operation (aggregate_id, aggregate_sequence, destination)
    WHERE action = 'trilha.outbox-message.discarded';

CREATE FUNCTION {{p}}outbox_refuse_change() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    RAISE EXCEPTION '% is insert-only: % refused', TG_TABLE_NAME, TG_OP USING ERRCODE = 'TL001';
END
$$;
CREATE TRIGGER outbox_operation_insert_only BEFORE UPDATE OR DELETE OR TRUNCATE ON {{p}}outbox_operation
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_operation ENABLE ALWAYS TRIGGER outbox_operation_insert_only;
CREATE TRIGGER outbox_revision_insert_only BEFORE DELETE OR TRUNCATE ON {{p}}outbox_revision
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_insert_only;
-- A purge takes the content away, and nothing else ever changes.
CREATE TRIGGER outbox_revision_content_only BEFORE UPDATE ON {{p}}outbox_revision FOR EACH ROW
    WHEN (NEW.payload IS NOT NULL OR (NEW.aggregate_id, NEW.aggregate_sequence) <> (OLD.aggregate_id, OLD.aggregate_sequence)
        OR (NEW.message_id, NEW.revision, NEW.at, NEW.user_name, NEW.database_role, NEW.reason, NEW.diff, NEW.accepted)
        IS DISTINCT FROM (OLD.message_id, OLD.revision, OLD.at, OLD.user_name, OLD.database_role, OLD.reason, OLD.diff, OLD.accepted))
    EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_revision ENABLE ALWAYS TRIGGER outbox_revision_content_only;
CREATE TRIGGER outbox_message_never_changed BEFORE UPDATE ON {{p}}outbox_message
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_refuse_change();
ALTER TABLE {{p}}outbox_message ENABLE ALWAYS TRIGGER outbox_message_never_changed;

-- UUIDv7 (ruling R4): the version's two bits are set in a random id whose first 48 bits are the time in milliseconds. Without a search path of its own and
-- so part of the caller's plan: a call costs as much as the whole INSERT of a message.
CREATE FUNCTION {{p}}outbox_message_id() RETURNS uuid LANGUAGE sql VOLATILE AS $$
    SELECT pg_catalog.encode(pg_catalog.set_bit(pg_catalog.set_bit(pg_catalog.overlay(pg_catalog.uuid_send(pg_catalog.gen_random_uuid()),
        pg_catalog.substring(pg_catalog.int8send((pg_catalog.date_part('epoch', pg_catalog.clock_timestamp()) OPERATOR(pg_catalog.*) 1000)::pg_catalog.int8), 3),
        1, 6), 52, 1), 53, 1), 'hex')::pg_catalog.uuid
$$;

-- What is wrong with a payload, or NULL. Called inside functions that have set their search path.
CREATE FUNCTION {{p}}outbox_payload_fault(payload text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    IF payload IS NULL THEN RETURN 'payload is needed'; END IF;
    IF pg_catalog.octet_length(payload) > 1048576 THEN RETURN 'payload must have at most 1048576 bytes'; END IF;
    RETURN CASE WHEN pg_catalog.json_typeof(payload::pg_catalog.json) <> 'object' THEN 'payload must be a JSON object' END;
EXCEPTION
    WHEN data_exception THEN RETURN 'payload must be a JSON object';
    WHEN statement_too_complex THEN RETURN 'payload nests too deeply';
END
$$;

-- --- for producers --------------------------------------------------------------------------------------------------

-- Raises whatever is wrong with a message. Called inside functions that have set their search path.
CREATE FUNCTION {{p}}outbox_message_check(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
    origin text, correlation_id uuid, company_id text, traceparent text, occurred_at timestamptz) RETURNS void LANGUAGE plpgsql AS $$
DECLARE
    fault text := CASE
        WHEN coalesce(char_length(tenant_id), 0) NOT BETWEEN 1 AND 255 THEN 'tenant_id must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_type), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_type must have 1 to 255 characters'
        WHEN coalesce(char_length(aggregate_key), 0) NOT BETWEEN 1 AND 255 THEN 'aggregate_key must have 1 to 255 characters'
        WHEN octet_length(tenant_id || aggregate_type || aggregate_key) > 2400
            THEN 'tenant_id, aggregate_type and aggregate_key must have at most 2400 bytes together' -- an entry of an index has at most 2704
        WHEN coalesce(char_length(message_type), 0) NOT BETWEEN 1 AND 255 THEN 'message_type must have 1 to 255 characters'
        WHEN coalesce(char_length(version), 0) NOT BETWEEN 1 AND 20 OR version COLLATE "C"
                !~ '^(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){2}(-[0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?([+][0-9A-Za-z-]+([.][0-9A-Za-z-]+)*)?$'
            THEN 'version must be a semantic version of at most 20 characters, as 1.0.0'
        WHEN coalesce(char_length(origin), 0) NOT BETWEEN 1 AND 100 THEN 'origin must have 1 to 100 characters'
        WHEN correlation_id IS NULL THEN 'correlation_id is needed'
        WHEN char_length(company_id) NOT BETWEEN 1 AND 255 THEN 'company_id must have 1 to 255 characters or be NULL'
        WHEN traceparent COLLATE "C" !~ '^[0-9a-f]{2}-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$' THEN 'traceparent must be as W3C Trace Context says'
        WHEN occurred_at NOT BETWEEN '0001-01-01 00:00:00+00' AND '9999-12-31 23:59:59.999999+00' THEN 'occurred_at must be in the years 1 to 9999'
        ELSE {{p}}outbox_payload_fault(payload)
    END;
BEGIN
    IF fault IS NOT NULL THEN RAISE EXCEPTION '%', fault USING ERRCODE = 'TL001'; END IF;
END
$$;

-- Where a type goes by its patterns, or why it is refused. Called inside functions that have set their search path.
CREATE FUNCTION {{p}}outbox_route_search(message_type text) RETURNS bigint LANGUAGE plpgsql AS $$
DECLARE
    targets bigint;
    elsewhere text;
BEGIN
    SELECT h.holder INTO elsewhere FROM {{p}}outbox_path h WHERE NOT h.importing AND (h.type_pattern = message_type
        OR (right(h.type_pattern, 1) = '*' AND starts_with(message_type, left(h.type_pattern, -1)))) LIMIT 1;
    IF elsewhere IS NOT NULL THEN
        RAISE EXCEPTION '% still delivers this message_type: stop it, then `trilha outbox take`', elsewhere USING ERRCODE = 'TL015';
    END IF;
    SELECT bit_or(1::bigint << r.destination) INTO targets FROM {{p}}outbox_route r
    WHERE r.type_pattern = message_type OR (right(r.type_pattern, 1) = '*' AND starts_with(message_type, left(r.type_pattern, -1)));
    IF targets IS NULL THEN
        RAISE EXCEPTION 'no route takes this message_type: add one with outbox_route_add' USING ERRCODE = 'TL002';
    END IF;
    RETURN targets;
END
$$;

CREATE TYPE {{p}}outbox_enqueued AS (message_id uuid, aggregate_sequence bigint); -- named: PostgreSQL describes OUT parameters anew for each call

-- In the caller's own transaction, which decides whether it ever happened; a savepoint too. The aggregate's row stays locked until the caller's
-- commit, so sequences have no gaps and follow the order of commits. Whoever touches several aggregates in one transaction takes them in the order of
-- (tenant, type, key), or repeats its transaction on 40P01. clock_timestamp(), after the lock: never behind an earlier message of the aggregate.
-- The caller's settings hold in here, and the text of a function is read under them: no text of these functions holds a backslash, which
-- standard_conforming_strings would give another meaning. Nor does the caller's collation decide: PL/pgSQL gives that of the arguments to its parameters, and a
-- column's own would meet the "C" of a table here, or be one without regular expressions.
-- PL/pgSQL makes each expression ready once a transaction, at about a thousand instructions for each function or operator in it: a few short ones let nearly all
-- messages pass, and whatever is not usual is looked at again by those that can tell what is wrong.
CREATE FUNCTION {{p}}outbox_enqueue(tenant_id text, aggregate_type text, aggregate_key text, message_type text, version text, payload text,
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
    enqueued {{p}}outbox_enqueued;
BEGIN
    BEGIN
        IF (octet_length(outbox_enqueue.tenant_id || outbox_enqueue.aggregate_type || outbox_enqueue.aggregate_key || outbox_enqueue.message_type
                || outbox_enqueue.origin || outbox_enqueue.origin) <= 200 -- so that origin has at most 100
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
    SELECT r.destinations INTO targets FROM {{p}}outbox_routing r WHERE r.lowest <= outbox_enqueue.message_type COLLATE "C" ORDER BY r.lowest DESC LIMIT 1;
    IF targets IS NULL THEN targets := {{p}}outbox_route_search(outbox_enqueue.message_type COLLATE "C"); END IF;

    INSERT INTO {{p}}outbox_aggregate AS k (tenant_id, aggregate_type, aggregate_key, last_sequence, last_created_at, awake, woken)
    VALUES (outbox_enqueue.tenant_id, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, 1, clock_timestamp(), targets, targets)
    ON CONFLICT (tenant_id, aggregate_type, aggregate_key) DO UPDATE SET last_sequence = k.last_sequence + 1,
        last_created_at = greatest(k.last_created_at, clock_timestamp()), woken = targets & ~k.awake, awake = k.awake | targets
    RETURNING k.aggregate_id, k.last_sequence, k.last_created_at, k.woken INTO aggregate, sequence, at, woken;
    IF woken <> 0 THEN
        INSERT INTO {{p}}outbox_lane (destination, tenant_id, due_at, aggregate_id, aggregate_type, aggregate_key, head_sequence)
        SELECT d.destination, outbox_enqueue.tenant_id, at, aggregate, outbox_enqueue.aggregate_type, outbox_enqueue.aggregate_key, sequence
        FROM {{p}}outbox_destination d WHERE (woken >> d.destination) & 1 = 1;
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

-- --- routes -----------------------------------------------------------------------------------------------------------

-- Messages that are in the outbox keep the destinations they were enqueued with.
CREATE FUNCTION {{p}}outbox_route_add(type_pattern text, destination_name text) RETURNS void
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
#variable_conflict use_column
DECLARE
    d smallint;
BEGIN
    LOCK TABLE {{p}}outbox_destination IN SHARE ROW EXCLUSIVE MODE; -- two that add a destination at once
    SELECT t.destination INTO d FROM {{p}}outbox_destination t WHERE t.name = outbox_route_add.destination_name;
    IF d IS NULL THEN
        SELECT min(n) INTO d FROM generate_series(0, 62) n WHERE NOT EXISTS (SELECT 1 FROM {{p}}outbox_destination t WHERE t.destination = n);
        IF d IS NULL THEN RAISE EXCEPTION 'an outbox has at most 63 destinations' USING ERRCODE = 'TL001'; END IF;
        INSERT INTO {{p}}outbox_destination (destination, name) VALUES (d, outbox_route_add.destination_name);
    END IF;
    INSERT INTO {{p}}outbox_route (type_pattern, destination) VALUES (outbox_route_add.type_pattern, d) ON CONFLICT DO NOTHING;
END
$$;

-- The destination stays: messages may still be on their way to it. False: there was no such route.
CREATE FUNCTION {{p}}outbox_route_remove(type_pattern text, destination_name text) RETURNS boolean
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    DELETE FROM {{p}}outbox_route r USING {{p}}outbox_destination d
    WHERE d.destination = r.destination AND r.type_pattern = outbox_route_remove.type_pattern AND d.name = outbox_route_remove.destination_name;
    RETURN FOUND;
END
$$;

-- The first text, in byte order, behind all that begin with this one; NULL: there is none.
CREATE FUNCTION {{p}}outbox_text_behind(beginning text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    last_character integer;
BEGIN
    WHILE beginning <> '' LOOP
        last_character := ascii(right(beginning, 1));
        beginning := left(beginning, -1);
        IF last_character < 1114111 THEN -- U+10FFFF; behind U+D7FF come halves of characters, which no text has
            RETURN beginning || chr(CASE last_character WHEN 55295 THEN 57344 ELSE last_character + 1 END);
        END IF;
    END LOOP;
    RETURN NULL;
END
$$;

-- Changes take turns until their commit, and each sees those before it; one with an older snapshot fails, as it must, at the row that all of them change.
-- Producers wait for nobody here. Cost: the patterns, times those among them that end in *.
CREATE FUNCTION {{p}}outbox_routing_renew() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    LOCK TABLE {{p}}outbox_routing IN SHARE ROW EXCLUSIVE MODE;
    UPDATE {{p}}outbox_routing r SET destinations = r.destinations WHERE r.lowest = '';
    WITH pattern AS MATERIALIZED ( -- a path is a route to NULL
        SELECT (right(x.type_pattern, 1) = '*') AS is_open, CASE WHEN right(x.type_pattern, 1) = '*' THEN left(x.type_pattern, -1) ELSE x.type_pattern END AS beginning,
            x.destination
        FROM (SELECT r.type_pattern, r.destination FROM {{p}}outbox_route r UNION ALL SELECT h.type_pattern, NULL FROM {{p}}outbox_path h) x),
    border AS MATERIALIZED (
        SELECT '' AS lowest UNION SELECT p.beginning FROM pattern p
        UNION SELECT CASE WHEN p.is_open THEN {{p}}outbox_text_behind(p.beginning) ELSE p.beginning || chr(1) END FROM pattern p),
    fresh AS MATERIALIZED (
        SELECT b.lowest, CASE WHEN bool_and(m.destination IS NOT NULL) THEN bit_or(1::bigint << m.destination) END AS destinations
        FROM border b LEFT JOIN (
            SELECT e.lowest, p.destination FROM border e JOIN pattern p ON p.beginning = e.lowest WHERE NOT p.is_open
            UNION ALL SELECT e.lowest, p.destination FROM border e JOIN pattern p ON starts_with(e.lowest, p.beginning) WHERE p.is_open) m ON m.lowest = b.lowest
        WHERE b.lowest IS NOT NULL GROUP BY b.lowest),
    gone AS (DELETE FROM {{p}}outbox_routing r WHERE NOT EXISTS (SELECT FROM fresh f WHERE f.lowest = r.lowest))
    INSERT INTO {{p}}outbox_routing AS r (lowest, destinations) SELECT f.lowest, f.destinations FROM fresh f
    ON CONFLICT (lowest) DO UPDATE SET destinations = EXCLUDED.destinations WHERE r.destinations IS DISTINCT FROM EXCLUDED.destinations;
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_route_renews AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON {{p}}outbox_route
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_routing_renew();
ALTER TABLE {{p}}outbox_route ENABLE ALWAYS TRIGGER outbox_route_renews;
-- Not when an import begins or ends a batch: it alone sees that, and asks outbox_route_search.
CREATE TRIGGER outbox_path_renews AFTER INSERT OR UPDATE OF type_pattern OR DELETE OR TRUNCATE ON {{p}}outbox_path
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_routing_renew();
ALTER TABLE {{p}}outbox_path ENABLE ALWAYS TRIGGER outbox_path_renews;

CREATE FUNCTION {{p}}outbox_routes() RETURNS TABLE (type_pattern text, destination text)
    LANGUAGE sql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
    SELECT r.type_pattern, d.name FROM {{p}}outbox_route r JOIN {{p}}outbox_destination d ON d.destination = r.destination ORDER BY 1, 2
$$;

-- --- for relays ---------------------------------------------------------------------------------------------------------

CREATE FUNCTION {{p}}outbox_destination_number(p_name text) RETURNS smallint
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
DECLARE
    d smallint;
BEGIN
    SELECT destination INTO d FROM {{p}}outbox_destination WHERE name = p_name;
    IF d IS NULL THEN RAISE EXCEPTION 'this outbox has no such destination: a route makes it known' USING ERRCODE = 'TL004'; END IF;
    RETURN d;
END
$$;

-- A short transaction of its own. Tenants take turns: beginning behind p_after, each gives up to p_quota lanes, those in flight included, until there
-- are p_limit; the quota cuts before the limit does. A lane whose lease ran out counts a failed attempt: a message that kills its workers is not
-- tried for ever. Rows without an aggregate: one for each tenant that was looked at, with its floors, how many
-- lanes it gave and whether more of it may be due; and the last one, whose tenant_id is where the next claim begins, '' after a whole round. `place` is where the
-- lane's row lies, for outbox_settle. Locks: lanes, skipping locked ones, so that nobody waits for anybody. Index: outbox_lane_due
-- (about 4 pages a tenant), outbox_lane_leased.
--
-- Floors (docs/adr/0023-floors.md): while a snapshot is held open somewhere, index entries of settled lanes stay, and a scan from a tenant's first lane walks them
-- all. So whoever claimed before gives back what it was told: p_tenants, in the order of this round (those behind p_after, then the others), and from where on
-- they are to be looked at; NULL: from the first. Other tenants are looked for between those, and from their first lane. `since`: whatever is due, and was
-- stamped a quarter of a second before the look, was seen or is at or behind it; what was not visible then (a transaction that commits later, a claim that was
-- rolled back) may be before it, so that a look from the first is needed now and then. Losing floors costs buffers, never a message.
--
-- p_failed_before: lanes whose head failed then or later are passed by, though read when they are due: for a relay that is to end. NULL: none is.
CREATE FUNCTION {{p}}outbox_claim(p_destination smallint, p_owner text, p_after text, p_limit bigint, p_quota bigint, p_lease_ms bigint,
    p_tenants text[] DEFAULT NULL, p_since timestamptz[] DEFAULT NULL, p_leased_since timestamptz[] DEFAULT NULL, p_failed_before timestamptz DEFAULT NULL)
    RETURNS TABLE (aggregate_id bigint, tenant_id text, aggregate_type text, aggregate_key text, head_sequence bigint, attempts bigint,
        lease_token bigint, due_at timestamptz, since timestamptz, leased_since timestamptz, taken bigint, more boolean, place tid)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_sort = off SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    slack constant interval := interval '250 ms'; -- between an enqueue and its commit, mostly
    t text COLLATE "C" := p_after;
    known integer := 1; -- the place in p_tenants of the next one
    known_count integer := coalesce(cardinality(p_tenants), 0);
    next_known text COLLATE "C";
    found_tenant text COLLATE "C";
    wrapped boolean := p_after = '';
    left_over bigint := p_limit;
    visits bigint := 0;
    lowest timestamptz;       -- from where on this tenant is looked at
    lowest_leased timestamptz;
    begun timestamptz;
    lease_end timestamptz;
    in_flight bigint;
    oldest_lease timestamptz;
    share bigint;
    rows_at tid[];            -- where the lanes lie that it gives
    last_due timestamptz;
BEGIN
    WHILE left_over > 0 AND visits < 2 * p_limit LOOP
        -- The next tenant: one that is not known, between here and the next known one; or that one; or the end of the list, or of the round.
        next_known := CASE WHEN known <= known_count AND (wrapped OR p_tenants[known] COLLATE "C" > p_after) THEN p_tenants[known] END;
        found_tenant := NULL;
        IF next_known IS NOT NULL THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id < next_known ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSIF wrapped AND p_after <> '' THEN
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t AND l.tenant_id <= p_after ORDER BY l.tenant_id, l.due_at LIMIT 1;
        ELSE
            SELECT l.tenant_id INTO found_tenant FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.state <> 'X' AND l.tenant_id > t ORDER BY l.tenant_id, l.due_at LIMIT 1;
        END IF;
        lowest := '-infinity';
        lowest_leased := '-infinity';
        IF found_tenant IS NOT NULL THEN
            t := found_tenant;
        ELSIF next_known IS NOT NULL THEN
            t := next_known;
            lowest := coalesce(p_since[known], lowest);
            lowest_leased := coalesce(p_leased_since[known], lowest_leased);
            known := known + 1;
        ELSE
            t := '';
            EXIT WHEN wrapped;
            wrapped := true;
            CONTINUE;
        END IF;
        visits := visits + 1;
        begun := clock_timestamp();
        lease_end := begun + p_lease_ms * interval '1 ms';
        SELECT count(*), min(l.due_at) INTO in_flight, oldest_lease FROM {{p}}outbox_lane l
        WHERE l.destination = p_destination AND l.tenant_id = t AND l.state = 'L' AND l.due_at > begun AND l.due_at >= lowest_leased;
        share := least(left_over, greatest(p_quota - in_flight, 0));
        -- Up to `begun`: clock_timestamp() is volatile and ends no scan of an index, which would then read every lane in backoff or under lease.
        SELECT array_agg(p.row_at), max(p.was_due) INTO rows_at, last_due
        FROM (SELECT l.ctid AS row_at, l.due_at AS was_due FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = t AND l.state <> 'X' AND l.due_at >= lowest AND l.due_at <= begun
                AND (l.failed_at >= p_failed_before) IS NOT TRUE
            ORDER BY l.due_at LIMIT share FOR UPDATE SKIP LOCKED) p;
        taken := coalesce(cardinality(rows_at), 0);
        IF taken > 0 THEN -- locked, so they stay there; by any other condition a plan might walk every lane of the tenant
            RETURN QUERY UPDATE {{p}}outbox_lane l SET state = 'L', attempts = l.attempts + (l.state = 'L')::int, lease_owner = p_owner,
                lease_token = nextval('{{p}}outbox_lease_token'), due_at = lease_end
            WHERE l.ctid = ANY (rows_at) RETURNING l.aggregate_id, l.tenant_id, l.aggregate_type, l.aggregate_key, l.head_sequence, l.attempts::bigint,
                l.lease_token, l.due_at, NULL::timestamptz, NULL::timestamptz, NULL::bigint, NULL::boolean, l.ctid;
        END IF;
        left_over := left_over - taken;
        -- Cut short by its share: the rest begins at the last that was taken. Else whatever was due is taken, as far as it could be seen.
        tenant_id := t;
        more := taken = share;
        since := nullif(CASE WHEN share = 0 THEN lowest WHEN more THEN greatest(lowest, least(last_due, begun - slack))
            ELSE greatest(lowest, begun - slack) END, '-infinity');
        leased_since := greatest(lowest_leased, least(oldest_lease, lease_end));
        RETURN NEXT;
    END LOOP;
    tenant_id := t;
    since := NULL;
    leased_since := NULL;
    taken := NULL;
    more := NULL;
    RETURN NEXT;
END
$$;

-- What outbox_fetch seldom needs, under its settings and in its snapshot. A subquery would open its table and index in every fetch, whether it is run or not.
-- The content of a message that was corrected or is large; NULL: it is not its run's first, and with it the run would have more than p_bytes.
CREATE FUNCTION {{p}}outbox_content(p_destination smallint, p_aggregate bigint, p_head bigint, p_sequence bigint, p_revision bigint,
    p_payload text, p_small bigint, p_bytes bigint) RETURNS text LANGUAGE plpgsql STABLE AS $$
DECLARE
    content text := p_payload;
BEGIN
    IF p_revision IS NOT NULL THEN
        SELECT coalesce(r.payload, content) INTO STRICT content FROM {{p}}outbox_revision r
        WHERE r.aggregate_id = p_aggregate AND r.aggregate_sequence = p_sequence AND r.revision = p_revision;
    END IF;
    IF octet_length(content) > p_small AND octet_length(content) + (SELECT sum(octet_length(e.payload)) FROM {{p}}outbox_message e
            WHERE e.aggregate_id = p_aggregate AND e.aggregate_sequence >= p_head AND e.aggregate_sequence < p_sequence
                AND (e.destinations >> p_destination) & 1 = 1) > p_bytes THEN
        RETURN NULL;
    END IF;
    RETURN content;
END
$$;

CREATE FUNCTION {{p}}outbox_path_holder(p_type text) RETURNS text LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT h.holder FROM {{p}}outbox_path h
        WHERE h.type_pattern = p_type OR (right(h.type_pattern, 1) = '*' AND starts_with(p_type, left(h.type_pattern, -1))) LIMIT 1);
END
$$;

CREATE FUNCTION {{p}}outbox_last_purged(p_destination smallint, p_aggregate bigint) RETURNS bigint LANGUAGE plpgsql STABLE AS $$
BEGIN
    RETURN (SELECT g.last_sequence FROM {{p}}outbox_purged g WHERE g.aggregate_id = p_aggregate AND g.destination = p_destination);
END
$$;

-- The messages of leased lanes from their heads on, at most p_run of each, lane by lane in their order. Outside the claim's transaction and before any
-- sending. previous_sequence: the one before the lane's first that this destination was given, purged ones included (NULL: none); numbers that went elsewhere or
-- were discarded are no gap to a consumer that keeps order. The content is that of the last revision; revision NULL: there is one only. payload NULL: with it
-- the lane would have more than p_bytes, by the contents as they were enqueued, and the run ends before it. created_at NULL: it is occurred_at. held_by: another path has its type, and it may not
-- be sent (outbox_path, empty but while one moves over). guarded: dispatching it needs a grant; NULL: none does. Indexes: an entry of outbox_message_pkey for each lane, and one more when its head is not the
-- aggregate's first.
-- What is rare is looked for by subqueries and functions, which are only run where they are needed; a join would be begun for each message. The order is that of the one
-- join there can be, of each lane with what depends on it: whoever reads it makes sure of it, which costs less than to sort.
-- Each column that is not NULL costs a message a tenth of a microsecond or more, here and where it is read: what is mostly so is NULL.
CREATE FUNCTION {{p}}outbox_fetch(p_destination smallint, p_aggregates bigint[], p_heads bigint[], p_run bigint, p_bytes bigint)
    RETURNS TABLE (lane bigint, aggregate_sequence bigint, previous_sequence bigint, message_id uuid, company_id text, message_type text,
        version text, origin text, correlation_id uuid, causation_id uuid, traceparent text, occurred_at timestamptz, payload text, revision bigint,
        guarded boolean, held_by text, created_at timestamptz)
    LANGUAGE plpgsql STABLE SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET plan_cache_mode = force_generic_plan AS $$
#variable_conflict use_column
DECLARE
    any_revision boolean; -- mostly there is none, and then none is looked for
    any_path boolean;
    any_grant boolean; -- dispatching needs a grant from the first grant on, whatever is revoked since
    small bigint := p_bytes / p_run; -- a run of these is never too much
BEGIN
    SELECT EXISTS (SELECT FROM {{p}}outbox_revision), EXISTS (SELECT FROM {{p}}outbox_path), nullif(EXISTS (SELECT FROM {{p}}outbox_service_change), false)
    INTO any_revision, any_path, any_grant;
    RETURN QUERY SELECT x.lane, m.aggregate_sequence, x.previous, m.message_id, m.company_id, m.message_type, m.version, m.origin, m.correlation_id,
        m.causation_id, m.traceparent, m.occurred_at,
        CASE WHEN m.revision IS NULL AND octet_length(m.payload) <= small THEN m.payload
            ELSE {{p}}outbox_content(p_destination, x.aggregate_id, x.head, m.aggregate_sequence, m.revision, m.payload, small, p_bytes) END,
        m.revision, any_grant, CASE WHEN any_path THEN {{p}}outbox_path_holder(m.message_type) END,
        nullif(m.created_at, m.occurred_at)
    FROM (SELECT u.aggregate_id, u.head, u.lane - 1 AS lane, CASE WHEN u.head > 1 THEN coalesce(
            (SELECT i.aggregate_sequence FROM {{p}}outbox_message i
                WHERE i.aggregate_id = u.aggregate_id AND i.aggregate_sequence < u.head AND (i.destinations >> p_destination) & 1 = 1
                    AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation d WHERE d.aggregate_id = i.aggregate_id
                        AND d.aggregate_sequence = i.aggregate_sequence AND d.destination = p_destination AND d.action = 'trilha.outbox-message.discarded')
                ORDER BY i.aggregate_sequence DESC LIMIT 1),
            {{p}}outbox_last_purged(p_destination, u.aggregate_id)) END AS previous
        FROM unnest(p_aggregates, p_heads) WITH ORDINALITY u (aggregate_id, head, lane) OFFSET 0) x -- OFFSET: once a lane, not once a message
    CROSS JOIN LATERAL (SELECT j.aggregate_sequence, j.message_id, j.company_id, j.message_type, j.version, j.origin, j.correlation_id, j.causation_id,
            j.traceparent, j.occurred_at, j.created_at, j.payload,
            CASE WHEN any_revision THEN (SELECT r.revision FROM {{p}}outbox_revision r
                WHERE r.aggregate_id = j.aggregate_id AND r.aggregate_sequence = j.aggregate_sequence ORDER BY r.revision DESC LIMIT 1) END AS revision
        FROM {{p}}outbox_message j WHERE j.aggregate_id = x.aggregate_id AND j.aggregate_sequence >= x.head
            AND (j.destinations >> p_destination) & 1 = 1 ORDER BY j.aggregate_sequence LIMIT p_run) m;
END
$$;

-- NULL: the lease is somebody else's by now. The new end of the lease is part of the lane's address.
CREATE FUNCTION {{p}}outbox_renew(p_destination smallint, p_tenant text, p_due timestamptz, p_aggregate bigint, p_token bigint, p_lease_ms bigint)
    RETURNS timestamptz LANGUAGE sql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off AS $$
    UPDATE {{p}}outbox_lane SET due_at = clock_timestamp() + p_lease_ms * interval '1 ms'
    WHERE destination = p_destination AND tenant_id = p_tenant AND due_at = p_due AND aggregate_id = p_aggregate AND lease_token = p_token
        AND state <> 'X' AND state <> 'R' RETURNING due_at -- not = 'L': see outbox_settle
$$;

-- Ends leases. p_nexts: the first sequence that was not delivered. p_drained: 1 when the run held fewer messages than were asked for, else 0,
-- or minus the milliseconds for which a lane that is given back without a failure is to rest. p_delays: NULL for
-- success, else milliseconds to the next attempt of the message p_nexts; -1: it is dead; -2: another path has its type, so the lane is put aside until
-- outbox_path_take() and no attempt is counted. Answers per lane in the given order: false when its token is
-- not the current one; then nothing of it was changed, and its messages will be sent again by whoever has it.
-- Parking: the lane's row goes away when the aggregate's row can be locked at once and no message is left. Relay first: a producer waits for this
-- transaction and then finds the bit cleared, and makes a lane. Producer first: the row is locked, the lane stays and is looked at again 5 ms to 1 s
-- later. The look comes after the lock as a statement of its own, so it sees whatever was committed before the lock was had: READ COMMITTED is needed.
-- All lanes of a batch in a few statements, each of which sees what the one before it locked. p_places: where each lane's row lay when it was claimed; the
-- token says that it is still that lane, under that lease. NULL, or moved since (VACUUM FULL): it is looked up by its address in outbox_lane_due.
CREATE FUNCTION {{p}}outbox_settle(p_destination smallint, p_places tid[], p_tenants text[], p_dues timestamptz[], p_aggregates bigint[],
    p_tokens bigint[], p_nexts bigint[], p_drained bigint[], p_delays bigint[], p_codes text[], p_errors text[]) RETURNS TABLE (settled boolean)
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp SET enable_seqscan = off SET enable_bitmapscan = off
    SET enable_hashjoin = off SET enable_mergejoin = off SET enable_memoize = off SET plan_cache_mode = force_generic_plan AS $$
DECLARE
    n integer := coalesce(array_length(p_tenants, 1), 0);
    done boolean[] := array_fill(false, ARRAY[n]);
    i bigint;
    places bigint[]; -- of those that are still ours, in the arrays that were given
    rows_at tid[];   -- and where their lanes lie: locked, so they stay there
    types text[];
    keys text[];
    heads bigint[];
    moved record;
    idle bigint[];   -- places whose aggregates nobody is writing to
    idle_at tid[];
    idle_last bigint[]; -- their last messages
    asleep_at tid[]; -- where the aggregates lie whose lanes go
    asleep_count bigint;
    asides bigint[] := '{}';
BEGIN
    -- Whoever settles waits for a lane only while its token is still the one that was given, and so never for another that settles but for itself, when an
    -- answer was lost; then both go in the order of aggregates. A subquery that locks is not turned around, whatever a plan thinks of the table.
    SELECT array_agg(x.place), array_agg(o.row_at), array_agg(o.aggregate_type), array_agg(o.aggregate_key), array_agg(o.head_sequence)
    INTO places, rows_at, types, keys, heads
    FROM (SELECT u.* FROM unnest(p_places, p_aggregates, p_tokens) WITH ORDINALITY u (row_at, aggregate_id, token, place) ORDER BY u.aggregate_id) x
    CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state FROM {{p}}outbox_lane l
        WHERE l.ctid = x.row_at AND l.lease_token = x.token FOR UPDATE OFFSET 0) o
    WHERE o.state = 'L';
    IF cardinality(places) = n THEN
        done := array_fill(true, ARRAY[n]);
    ELSE -- 'L' is looked at afterwards: in the look-up it would let a plan walk the leases of the tenant
        FOREACH i IN ARRAY coalesce(places, '{}') LOOP done[i] := true; END LOOP;
        SELECT array_agg(x.place) AS places, array_agg(o.row_at) AS rows_at, array_agg(o.aggregate_type) AS types, array_agg(o.aggregate_key) AS keys,
            array_agg(o.head_sequence) AS heads INTO moved
        FROM (SELECT u.* FROM unnest(p_tenants, p_dues, p_aggregates, p_tokens, done) WITH ORDINALITY u (tenant_id, due_at, aggregate_id, token, done, place)
            WHERE NOT u.done ORDER BY u.aggregate_id) x
        CROSS JOIN LATERAL (SELECT l.ctid AS row_at, l.aggregate_type, l.aggregate_key, l.head_sequence, l.state::text AS state FROM {{p}}outbox_lane l
            WHERE l.destination = p_destination AND l.tenant_id = x.tenant_id AND l.due_at = x.due_at AND l.aggregate_id = x.aggregate_id
                AND l.lease_token = x.token AND l.state <> 'X' FOR UPDATE OFFSET 0) o
        WHERE o.state = 'L';
        FOREACH i IN ARRAY coalesce(moved.places, '{}') LOOP done[i] := true; END LOOP;
        places := places || moved.places;
        rows_at := rows_at || moved.rows_at;
        types := types || moved.types;
        keys := keys || moved.keys;
        heads := heads || moved.heads;
    END IF;
    IF places IS NULL THEN
        RETURN QUERY SELECT unnest(done);
        RETURN;
    END IF;
    BEGIN
        INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head;
    EXCEPTION WHEN unique_violation THEN -- only after heads were set back by hand; to expect it would cost each lane as much again
        INSERT INTO {{p}}outbox_delivery (aggregate_id, destination, sequence_from, sequence_to, delivered_at)
        SELECT p_aggregates[x.place], p_destination, x.head, p_nexts[x.place] - 1, clock_timestamp() FROM unnest(places, heads) x (place, head)
        WHERE p_nexts[x.place] > x.head ON CONFLICT DO NOTHING;
    END;
    IF 1 = ANY (p_drained) THEN
        SELECT array_agg(x.place), array_agg(x.row_at), array_agg(a.row_at), array_agg(a.last_sequence) INTO idle, idle_at, asleep_at, idle_last
        FROM unnest(places, rows_at, types, keys) x (place, row_at, aggregate_type, aggregate_key)
        CROSS JOIN LATERAL (SELECT g.ctid AS row_at, g.last_sequence FROM {{p}}outbox_aggregate g
            WHERE p_drained[x.place] = 1 AND p_delays[x.place] IS NULL AND g.tenant_id = p_tenants[x.place] AND g.aggregate_type = x.aggregate_type
                AND g.aggregate_key = x.aggregate_key FOR UPDATE SKIP LOCKED) a;
        WITH parked AS ( -- whose last message was delivered has none left; else what is behind the head may be for other destinations
            DELETE FROM {{p}}outbox_lane o USING unnest(idle, idle_at, asleep_at, idle_last) x (place, row_at, aggregate_at, last_sequence)
            WHERE o.ctid = x.row_at AND (x.last_sequence < p_nexts[x.place] OR NOT EXISTS (SELECT 1 FROM {{p}}outbox_message m
                WHERE m.aggregate_id = p_aggregates[x.place] AND m.aggregate_sequence >= p_nexts[x.place] AND (m.destinations >> p_destination) & 1 = 1))
            RETURNING x.aggregate_at)
        SELECT array_agg(p.aggregate_at) INTO asleep_at FROM parked p;
        UPDATE {{p}}outbox_aggregate a SET awake = a.awake & ~(1::bigint << p_destination) WHERE a.ctid = ANY (asleep_at);
        GET DIAGNOSTICS asleep_count = ROW_COUNT;
        IF asleep_count <> coalesce(cardinality(asleep_at), 0) THEN -- a lane that is gone while its bit says that it is there would never be made again
            RAISE EXCEPTION 'an aggregate moved while it was locked' USING ERRCODE = 'serialization_failure';
        END IF;
        IF asleep_count = cardinality(places) THEN
            RETURN QUERY SELECT unnest(done);
            RETURN;
        END IF;
    END IF;
    IF -2 = ANY (p_delays) THEN
        FOREACH i IN ARRAY places LOOP
            CONTINUE WHEN p_delays[i] IS DISTINCT FROM -2;
            -- The path's row stays locked, so that whoever takes over wakes this lane too; a row that is gone by now lets it go on.
            PERFORM 1 FROM {{p}}outbox_path h JOIN {{p}}outbox_message m ON h.type_pattern = m.message_type
                OR (right(h.type_pattern, 1) = '*' AND starts_with(m.message_type, left(h.type_pattern, -1)))
            WHERE m.aggregate_id = p_aggregates[i] AND m.aggregate_sequence = p_nexts[i] FOR KEY SHARE OF h;
            IF FOUND THEN asides := asides || i; END IF;
        END LOOP;
    END IF;
    -- The others: parked ones are gone.
    UPDATE {{p}}outbox_lane o SET
        state = CASE WHEN p_delays[x.place] = -1 THEN 'X' ELSE 'R' END,
        head_sequence = p_nexts[x.place],
        attempts = CASE WHEN p_nexts[x.place] = o.head_sequence THEN o.attempts ELSE 0 END + coalesce(p_delays[x.place] >= -1, false)::int,
        empty_polls = CASE WHEN p_delays[x.place] IS NULL AND p_drained[x.place] = 1 AND p_nexts[x.place] = o.head_sequence THEN o.empty_polls + 1 ELSE 0 END,
        due_at = CASE WHEN x.place = ANY (asides) THEN '9999-12-31 00:00:00+00' ELSE clock_timestamp() END + interval '1 ms' * CASE
            WHEN p_delays[x.place] IS NOT NULL THEN greatest(p_delays[x.place], 0)
            WHEN p_drained[x.place] <> 1 THEN -p_drained[x.place]
            WHEN x.place = ANY (idle) THEN 0 -- idle and not parked: more was committed meanwhile
            ELSE least(1000, 5 * 2 ^ least(o.empty_polls, 8)) END,
        lease_owner = NULL,
        -- A head that failed before and is only given back keeps its cause.
        error_code = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_code ELSE p_codes[x.place] END,
        error_text = CASE WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence AND o.failed_at IS NOT NULL THEN o.error_text ELSE p_errors[x.place] END,
        failed_at = CASE WHEN p_delays[x.place] >= -1 THEN clock_timestamp() WHEN p_delays[x.place] IS NULL AND p_nexts[x.place] = o.head_sequence THEN o.failed_at END
    FROM unnest(places, rows_at) x (place, row_at) WHERE o.ctid = x.row_at;
    RETURN QUERY SELECT unnest(done);
END
$$;

-- --- for operators ------------------------------------------------------------------------------------------------------

-- Ends the sleep of this outbox's workers when the transaction commits. For what operators do, never for an enqueue: transactions that notify commit one
-- after the other. Called inside functions that have set their search path.
CREATE FUNCTION {{p}}outbox_hint() RETURNS void LANGUAGE sql AS $$
    SELECT pg_notify('trilha_outbox', (parse_ident('{{p}}outbox_lane'))[1])
$$;

-- The status of every message for every destination it goes to (ruling R30). Overall a message is Dispatched when all of its rows are.
CREATE VIEW {{p}}producer_outbox AS
SELECT m.tenant_id, m.aggregate_type, m.aggregate_key, m.aggregate_sequence, m.message_id, m.message_type, d.name AS destination,
    CASE WHEN o.id IS NOT NULL THEN 'Discarded'
        WHEN l.aggregate_id IS NULL OR m.aggregate_sequence < l.head_sequence THEN 'Dispatched'
        WHEN m.aggregate_sequence > l.head_sequence THEN 'Pending'
        WHEN l.state = 'X' THEN 'DeadLettered'
        WHEN l.state = 'L' AND l.due_at > clock_timestamp() THEN 'Dispatching'
        WHEN l.attempts > 0 THEN 'Failed'
        ELSE 'Pending' END AS status,
    CASE WHEN m.aggregate_sequence = l.head_sequence THEN l.attempts::bigint END AS attempts,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'R' THEN l.due_at END AS next_attempt_at,
    CASE WHEN m.aggregate_sequence = l.head_sequence AND l.state = 'L' THEN l.due_at END AS lease_until,
    m.created_at
FROM {{p}}outbox_message m
JOIN {{p}}outbox_destination d ON (m.destinations >> d.destination) & 1 = 1
LEFT JOIN {{p}}outbox_lane l ON l.destination = d.destination AND l.tenant_id = m.tenant_id AND l.aggregate_id = m.aggregate_id
LEFT JOIN {{p}}outbox_operation o ON o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
    AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded';
