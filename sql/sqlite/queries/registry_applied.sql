-- What a process asks of the registry when it starts. The cost does not depend on the number of versions.

-- name: registry_applied
-- ?1 digest. Index: the table itself (one row).
SELECT instr(applied, ?1) FROM core_registry_revision WHERE id = 1;

-- name: registry_note_applied
-- ?1 digest, ?2 the revision that it was checked against, ?3 characters to keep. Needs the write transaction.
UPDATE core_registry_revision
SET applied = substr(?1 || applied, 1, ?3)
WHERE id = 1 AND revision = ?2 AND instr(applied, ?1) = 0;

-- name: registry_has_type
-- ?1 tipo. Index: core_event_type_version_tipo_versao_key.
SELECT 1 FROM core_event_type_version WHERE tipo = ?1 LIMIT 1;
