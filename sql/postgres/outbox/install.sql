-- Calls of the functions in a producer's schema; {{p}} is its quoted name and a dot. Locks and indexes are told where the functions are made:
-- 20261130030000_outbox.sql, 20261130030100_inbox.sql.

-- name: turn
-- Held until the migrating transaction ends: one migrates at a time in this database.
SELECT pg_catalog.pg_advisory_xact_lock(7526741208934106114);

-- name: schema
-- $1 the schema's name. Is it there?
SELECT pg_catalog.to_regnamespace(pg_catalog.quote_ident($1::text)) IS NOT NULL;

-- name: create_schema
-- Under turn. {{s}} is the quoted name.
CREATE SCHEMA IF NOT EXISTS {{s}};

-- name: book
-- Under turn.
CREATE TABLE IF NOT EXISTS {{p}}outbox_migration (
    name       text        NOT NULL,
    checksum   text        NOT NULL,
    applied_at timestamptz NOT NULL DEFAULT CURRENT_TIMESTAMP,
    CONSTRAINT outbox_migration_pkey PRIMARY KEY (name)
);

-- name: has_book
-- $1 the schema's name.
SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_class c WHERE c.relname = 'outbox_migration'
    AND c.relnamespace = pg_catalog.to_regnamespace(pg_catalog.quote_ident($1::text)));

-- name: migrations_list
-- The whole table, which is small.
SELECT m.name, m.checksum FROM {{p}}outbox_migration m ORDER BY m.name COLLATE "C";

-- name: record
-- $1 name, $2 checksum.
INSERT INTO {{p}}outbox_migration (name, checksum) VALUES ($1::text, $2::text);

-- name: record_printed
-- As record, for people who run the SQL by hand: @NAME@ and @CHECKSUM@ are replaced when it is printed.
INSERT INTO {{p}}outbox_migration (name, checksum) VALUES ('@NAME@', '@CHECKSUM@');

-- name: grant
-- $1 role, $2 duty.
SELECT {{p}}outbox_grant($1::text, $2::text);
