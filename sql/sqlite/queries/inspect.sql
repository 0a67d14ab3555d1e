-- Facts for `trilha doctor`, as rows of (name, value, detail). {{p}} is an outbox's prefix.

-- name: database
-- Reads no table.
SELECT 'file', 0, d.file FROM pragma_database_list d WHERE d.name = 'main';

-- name: aggregates
-- One probe of outbox_message_pkey for each aggregate.
SELECT 'aggregates_behind', count(*), NULL FROM {{p}}outbox_aggregate a, {{p}}outbox_state s
WHERE (SELECT max(m.aggregate_sequence) FROM {{p}}outbox_message m WHERE m.aggregate_id = a.aggregate_id) > max(a.last_sequence, s.minimum_sequence - 1);
