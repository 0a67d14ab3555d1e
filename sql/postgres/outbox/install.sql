-- Calls of the functions in a producer's schema; {{p}} is its quoted name and a dot. Locks and indexes are told where
-- the functions are made:
-- 20261130030000_outbox.sql, 20261130030100_inbox.sql.

-- name: has_book
-- $1 the schema's name.
SELECT EXISTS (SELECT 1 FROM pg_catalog.pg_class c WHERE c.relname = 'outbox_migration'
    AND c.relnamespace = pg_catalog.to_regnamespace(pg_catalog.quote_ident($1::text)));

-- name: migrations_list
-- The whole table, which is small.
SELECT m.name, m.checksum FROM {{p}}outbox_migration m ORDER BY m.name COLLATE "C";
