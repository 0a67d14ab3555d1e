-- The statements of src/store/operator.h that find and erase a person's data outside the events.

-- name: person_facts
-- No locks. Reads the log without an index, up to its first event with a tenant.
SELECT EXISTS (SELECT FROM core.event_log e WHERE e.tenant_id IS NOT NULL)::int::int8, (SELECT pg_catalog.count(*) FROM core.kafka_set_aside),
    core.log_has_relayed()::int::int8;

-- name: person_letters
-- No locks. Index: the one on event_id and colonia.
SELECT d.id::text, d.event_id, d.colonia::text, d.status::text, d.mensagem_erro, d.pilha_erro FROM core.dead_letter_queue d
WHERE d.event_id = ANY (ARRAY(SELECT (e ->> 0)::uuid FROM pg_catalog.jsonb_array_elements($1::text::jsonb) e)) ORDER BY d.id;

-- name: person_erasures
-- No locks. Index: subject_key_pkey.
SELECT k.subject_id, pg_catalog.to_char(pg_catalog.max(k.erased_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"') FROM core.subject_key k
WHERE k.subject_id > $1::text AND k.erased_at IS NOT NULL GROUP BY k.subject_id ORDER BY k.subject_id LIMIT $2::int8;

-- name: person_clear_letters
-- No locks. Index: the primary keys. An archived event may have sealed values.
SELECT d.id::int8, d.sequence_number FROM core.dead_letter_queue d
WHERE d.id > $1::int8 AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
    AND coalesce((SELECT e.sealed IS NOT NULL FROM core.event_log e WHERE e.sequence_number = d.sequence_number), true) ORDER BY d.id LIMIT $2::int8;

-- name: person_remove_texts
-- The function's migration names its locks and index.
SELECT FROM core.dead_letters_remove_texts($1::text::jsonb, $2::text) f;

-- name: person_begin
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_begin($1::uuid, $2::text, $3::text, $4::text)::int8;

-- name: person_page
-- The function's migration names its locks and index.
SELECT f.* FROM {{p}}outbox_subject_page($1::uuid, $2::text, $3::int8, $4::int8, $5::int8) f;

-- name: person_message
-- The function's migration names its locks and index.
SELECT f.kind, f.destination, f.content FROM {{p}}outbox_subject_message($1::uuid, $2::uuid) f ORDER BY 1, 2, 3;

-- name: person_erase
-- The function's migration names its locks and index. $7 is for SQLite.
SELECT {{p}}outbox_subject_erase($1::uuid, $2::int8, $3::text, $4::text, $5::text, $6::text), $7::int8;

-- name: person_inbox
-- The function's migration names its locks and index.
SELECT f.message_id, f.consumer, f.result FROM {{p}}inbox_subject_rows($1::uuid, $2::text, $3::text::jsonb) f;

-- name: person_pending
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_pending($1::text::jsonb);

-- name: person_applied
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_subject_applied($1::text::jsonb) f;
