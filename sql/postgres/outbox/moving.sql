-- name: path_hold
-- $1 pattern, $2 holder, $3 user, $4 reason.
SELECT {{p}}outbox_path_hold($1::text, $2::text, $3::text, $4::text);

-- name: path_take
-- $1 pattern, $2 override, $3 user, $4 reason.
SELECT {{p}}outbox_path_take($1::text, $2::bool, $3::text, $4::text);

-- name: paths
/* only reads */
SELECT h.type_pattern, h.holder, h.held_at, h.user_name, h.reason
FROM {{p}}outbox_paths() h;

-- name: import_begin
-- $1 mapping, $2 dry run, $3 user, $4 reason.
SELECT i.total, i.imported
FROM {{p}}outbox_import_begin($1::text::jsonb, $2::bool, $3::text, $4::text) i;

-- name: import_batch
-- $1 the import's name, $2 batch, $3 user, $4 reason.
SELECT i.copied, i.ended
FROM {{p}}outbox_import_batch($1::text, $2::int8, $3::text, $4::text) i;
