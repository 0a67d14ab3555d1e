-- A producer's outbox and inbox; {{p}} is the prefix of its tables, "" or "billing_". ?now_us: microseconds since 1970.
-- LIMIT ?n + 0: with a bare parameter there, a newer SQLite compiles the statement anew whenever it is bound.

-- name: keeper_shape
-- Declared, never run: the virtual table that finalizes kept statements when their handle is closed.
CREATE TABLE trilha_statements (kept_by_trilha);

-- name: keeper_connect
-- Compiled, never run, which connects that table.
SELECT kept_by_trilha FROM trilha_statements;

-- name: has_virtual_tables
-- In any database of the handle. No locks but the transaction's.
SELECT count(*) FROM pragma_table_list WHERE type = 'virtual';

-- name: has_attached
-- Beside main and temp. No locks.
SELECT count(*) FROM pragma_database_list WHERE seq > 1;

-- name: has_temporaries
-- What a handler made for its handle alone. No locks.
SELECT count(*) FROM temp.sqlite_schema WHERE tbl_name <> 'trilha_unit_of_work';

-- name: has_book
SELECT count(*)
FROM sqlite_schema
WHERE type = 'table' AND name = '{{p}}outbox_migration';

-- name: book
CREATE TABLE IF NOT EXISTS {{p}}outbox_migration
    (name TEXT NOT NULL PRIMARY KEY, checksum TEXT NOT NULL, applied_us INTEGER NOT NULL) STRICT;

-- name: migrations_list
SELECT name, checksum FROM {{p}}outbox_migration ORDER BY name;

-- name: record
-- ?1 name, ?2 checksum, ?3 now_us.
INSERT INTO {{p}}outbox_migration (name, checksum, applied_us) VALUES (?1, ?2, ?3);

-- name: record_printed
-- As record, for people who run the SQL by hand: @NAME@ and @CHECKSUM@ are replaced when it is printed.
-- SQL has no clock with microseconds, so they are random: an upgraded outbox derives its id from this time, and copies
-- must get different ones.
INSERT INTO {{p}}outbox_migration (name, checksum, applied_us)
VALUES ('@NAME@', '@CHECKSUM@', CAST(strftime('%s', 'now') AS INTEGER) * 1000000 + abs(random() % 1000000));
