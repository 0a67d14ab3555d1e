-- What a process asks of the registry when it starts. The cost does not depend on the number of versions.

-- name: registry_applied
-- statement: reads
-- params: digest text
-- row: recorded bool
-- $1 digest. No locks.
SELECT pg_catalog.strpos(a.applied, $1::text)::int8 FROM core.registry_applied a;

-- name: registry_note_applied
-- statement: writes
-- params: digest text, revision int, keep_chars int
-- $1 digest, $2 the revision that it was checked against, $3 characters to keep. Locks the rows of
-- core.registry_revision and core.registry_applied, in that order as a change of the registry does. Does nothing while
-- a change holds the first.
/* acknowledges nothing */
UPDATE core.registry_applied
SET applied = pg_catalog.left($1::text || applied, $3::int8::int)
WHERE only_row = (SELECT r.only_row FROM core.registry_revision r WHERE r.revision = $2::int8 FOR UPDATE SKIP LOCKED)
    AND pg_catalog.strpos(applied, $1::text) = 0;

-- name: registry_has_type
-- statement: reads
-- params: tipo text
-- row: found int
-- $1 tipo. No locks. Index: event_type_version_pkey.
SELECT 1::int8
FROM (SELECT FROM core.event_type_version t WHERE t.tipo = $1::text ORDER BY t.versao LIMIT 1) f;
