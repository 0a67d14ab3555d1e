-- A plan that needs a disabled method gets so high a cost that PostgreSQL compiles it just in time, which takes about a second at each call.
ALTER FUNCTION core.aggregate_sequence_taken(uuid, text, text, text, text, bigint) SET jit = off;
ALTER FUNCTION core.archive_remove(bigint, bigint) SET jit = off;
ALTER FUNCTION core.archive_restore_rows(bigint, json) SET jit = off;
ALTER FUNCTION core.partition_copy_ids(bigint) SET jit = off;
ALTER FUNCTION core.partition_drop(bigint) SET jit = off;
ALTER FUNCTION core.refuse_archived_id() SET jit = off;
ALTER FUNCTION core.require_dead_letter_event() SET jit = off;
