-- name: purge_inbox
-- $1 accepted longer ago, in ms; $2 batch, $3 dry run, $4 user, $5 reason.
/* acknowledges nothing */
SELECT p.purged, p.oldest, p.newest, p.ended
FROM {{p}}inbox_purge($1::int8, $2::int8, $3::bool, $4::text, $5::text) p;
