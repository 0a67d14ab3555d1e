-- name: purge_messages
-- $1 settled longer ago, in ms; $2 aggregate, $3 sequence behind which; $4 batch, $5 dry run, $6 user, $7 reason.
/* acknowledges nothing */
SELECT p.purged, p.oldest, p.newest, p.next_aggregate, p.next_sequence, p.ended
FROM {{p}}outbox_purge_messages($1::int8, $2::int8, $3::int8, $4::int8, $5::bool, $6::text, $7::text) p;

-- name: purge_inbox
-- $1 accepted longer ago, in ms; $2 batch, $3 dry run, $4 user, $5 reason.
/* acknowledges nothing */
SELECT p.purged, p.oldest, p.newest, p.ended FROM {{p}}inbox_purge($1::int8, $2::int8, $3::bool, $4::text, $5::text) p;
