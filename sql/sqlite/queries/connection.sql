-- What each connection is told before its first use, and transactions.

-- name: begin_write
-- Always IMMEDIATE: a transaction that reads first and writes later cannot wait for its turn (its snapshot would be too old).
BEGIN IMMEDIATE;

-- name: begin_read
-- Takes no lock: the snapshot is that of the first statement.
BEGIN;

-- name: commit
-- Writes and syncs the write-ahead log; releases what begin_write took.
COMMIT;

-- name: rollback
-- Releases what begin_write or begin_read took.
ROLLBACK;

-- name: journal_mode_wal
-- Readers never wait for the writer, nor it for them. Kept in the file.
PRAGMA journal_mode = WAL;

-- name: journal_mode
-- Tells the mode kept in the file.
PRAGMA journal_mode;

-- name: synchronous_full
-- In WAL mode: the commit is on disk before it is acknowledged (NORMAL would sync at checkpoints only).
PRAGMA synchronous = FULL;

-- name: synchronous_normal
-- For a consumer's cursor move. In WAL mode the commit survives its process, and a power loss can only take it back whole.
PRAGMA synchronous = NORMAL;

-- name: synchronous_off
-- Only for unsafe_no_fsync.
PRAGMA synchronous = OFF;

-- name: fullfsync_on
-- On macOS, fsync() alone leaves a commit in the drive's cache. Other systems ignore this.
PRAGMA fullfsync = ON;

-- name: foreign_keys_on
-- core_dead_letter_queue refers to core_event_log; each connection must ask for it.
PRAGMA foreign_keys = ON;

-- name: autocheckpoint_off
-- Checkpoints are made by wal.c after a commit, when the writers' lock is free again, and their failures are reported there.
PRAGMA wal_autocheckpoint = 0;

-- name: journal_size_limit
-- Cuts a -wal file that grew beyond 16 MiB when it is next reset; below that its blocks are kept, so that a commit
-- overwrites instead of extending the file (one journal entry of the filesystem less per commit).
PRAGMA journal_size_limit = 16777216;

-- name: writer_cache
-- 16 MiB: the index over random event ids is what a commit touches everywhere.
PRAGMA cache_size = -16384;

-- name: reader_cache
-- 512 KiB for each read connection: the upper pages of its trees. Any commit empties it, and a page that is read into memory which the processor still has
-- costs less: with 4 MiB a replay took 15 % longer, and a page of one type in a large log 10 %.
PRAGMA cache_size = -512;

-- name: query_only
-- A read connection cannot write, whatever it is asked.
PRAGMA query_only = ON;

-- name: no_temporary_files
-- Sorters and the statement journals that triggers make necessary stay in memory. In files they would be a quarter cheaper for each row (measured), but an
-- append of many rows would need a writable folder for temporary files, and pages of the log would be written there.
PRAGMA temp_store = MEMORY;

-- name: backup_snapshot
-- Starts the read transaction's snapshot and counts the event log tables in it. Takes a read lock; scans the schema table.
SELECT count(*) FROM sqlite_master WHERE type = 'table' AND name = 'core_event_log';

-- name: backup_page_size
-- Bytes of one page.
PRAGMA page_size;

-- name: backup_exclusive
-- The copy is a private temporary file. Exclusive mode needs no -shm file, so the destination may be on any file system.
PRAGMA locking_mode = EXCLUSIVE;

-- name: backup_no_sync
-- The copy is fsynced once, at the end.
PRAGMA synchronous = OFF;

-- name: backup_no_checks
-- CHECK constraints are the application's business and may call its functions.
PRAGMA ignore_check_constraints = ON;

-- name: backup_no_journal
-- A failed copy is deleted, never rolled back.
PRAGMA journal_mode = OFF;

-- name: backup_integrity_check
-- Reads every page and compares every index with its table; stops at the first fault.
PRAGMA integrity_check(1);

-- name: backup_quick_check
-- Reads every page but does not compare indexes with tables.
PRAGMA quick_check(1);

-- name: scrub_roots
-- The first page of each table and index; scans the schema table. Without an outbox in the file, the event log is left out: it is large, and no
-- payload was ever in that file's pages.
SELECT 1 UNION ALL SELECT rootpage FROM sqlite_master WHERE rootpage > 0
    AND (tbl_name <> 'core_event_log' OR EXISTS (SELECT 1 FROM sqlite_master WHERE name GLOB '*outbox_message'));

-- name: scrub_user_version
-- The application's own number in the file's header.
PRAGMA user_version;
