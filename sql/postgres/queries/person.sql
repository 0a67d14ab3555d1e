-- The statements that find and erase a person's data outside the events.

-- name: person_facts
-- statement: reads
-- row: has_tenants bool, set_aside int, has_relayed bool
-- No locks. Reads the log without an index, up to its first event with a tenant.
SELECT EXISTS (SELECT FROM core.event_log e WHERE e.tenant_id IS NOT NULL)::int::int8,
    (SELECT pg_catalog.count(*) FROM core.kafka_set_aside), core.log_has_relayed()::int::int8;

-- name: person_letters
-- statement: reads
-- params: events json
-- row: id text, event_id uuid, colonia text, status text, mensagem_erro text, pilha_erro text
-- `events` is an array of [event id].
-- No locks. Index: the one on event_id and colonia.
SELECT d.id::text, d.event_id, d.colonia::text, d.status::text, d.mensagem_erro, d.pilha_erro
FROM core.dead_letter_queue d
WHERE d.event_id = ANY (ARRAY(SELECT (e ->> 0)::uuid FROM pg_catalog.jsonb_array_elements($1::text::jsonb) e))
ORDER BY d.id;

-- name: person_erasures
-- statement: reads
-- params: after_subject text, limit int
-- row: subject_id text, erased_at text
-- No locks. Index: subject_key_pkey.
SELECT k.subject_id, pg_catalog.to_char(pg_catalog.max(k.erased_at) AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.MS"Z"')
FROM core.subject_key k
WHERE k.subject_id > $1::text AND k.erased_at IS NOT NULL
GROUP BY k.subject_id
ORDER BY k.subject_id
LIMIT $2::int8;

-- name: person_clear_letters
-- statement: reads
-- params: after_id int, limit int
-- row: id int, sequence_number int
-- The dead letters whose text is not sealed.
-- No locks. Index: the primary keys. An archived event may have sealed values.
SELECT d.id::int8, d.sequence_number
FROM core.dead_letter_queue d
WHERE d.id > $1::int8
    AND d.mensagem_erro !~ '\[ERROR_TEXT_(SEALED|REMOVED)\]$|^the handler requires the full payload, '
    AND coalesce((SELECT e.sealed IS NOT NULL FROM core.event_log e WHERE e.sequence_number = d.sequence_number), true)
ORDER BY d.id
LIMIT $2::int8;

-- name: person_remove_texts
-- statement: erases
-- params: event_ids json, replacement text
-- The function's migration names its locks and index.
SELECT FROM core.dead_letters_remove_texts($1::text::jsonb, $2::text) f;

-- name: person_begin
-- statement: writes
-- params: search_id uuid, subject_id text, user text, reason text
-- row: has_messages int
-- Below 0: the outbox already has this search.
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_begin($1::uuid, $2::text, $3::text, $4::text)::int8;

-- name: person_page
-- statement: reads
-- params: search_id uuid, tenant_id text, after_aggregate int, after_sequence int, limit int
-- row: aggregate_id int, aggregate_sequence int, message_id uuid, tenant_id text, message_type text, version text,
-- row: origin text, aggregate_key text, created_us int, revision int, payload text, earlier text
-- The function's migration names its locks and index.
SELECT f.*
FROM {{p}}outbox_subject_page($1::uuid, $2::text, $3::int8, $4::int8, $5::int8) f;

-- name: person_message
-- statement: reads
-- params: search_id uuid, message_id uuid
-- row: kind text, destination text, content text
-- `content` is a delivery's status, or a text.
-- The function's migration names its locks and index.
SELECT f.kind, f.destination, f.content
FROM {{p}}outbox_subject_message($1::uuid, $2::uuid) f
ORDER BY 1, 2, 3;

-- name: person_erase
-- statement: writes
-- params: message_id uuid, revision int, payload text, diff text, user text, reason text, now_us int
-- row: outcome text
-- The function's migration names its locks and index. $7 is for SQLite.
SELECT {{p}}outbox_subject_erase($1::uuid, $2::int8, $3::text, $4::text, $5::text, $6::text)
FROM (SELECT $7::int8) unused;

-- name: person_inbox
-- statement: writes
-- params: search_id uuid, tenant_id text, messages json
-- row: message_id uuid, consumer text, result text
-- `messages` is an array of [id, digest, erase].
-- The function's migration names its locks and index.
SELECT f.message_id, f.consumer, f.result
FROM {{p}}inbox_subject_rows($1::uuid, $2::text, $3::text::jsonb) f;

-- name: person_pending
-- statement: reads
-- params: erasures json
-- row: count int
-- `erasures` is an array of [subject, time].
-- The function's migration names its locks and index.
SELECT {{p}}outbox_subject_pending($1::text::jsonb);

-- name: person_applied
-- statement: writes
-- params: as person_pending
-- The function's migration names its locks and index.
SELECT FROM {{p}}outbox_subject_applied($1::text::jsonb) f;
