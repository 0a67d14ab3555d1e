-- name: upkeep
-- ?1 now_us, ?2 action, ?3 subject, ?4 older than, ?5 rows, ?6 user, ?7 reason.
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason)
VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7);

-- name: inbox_old
-- ?1 accepted before this. Index: inbox_message_accepted_idx.
SELECT count(*), min(accepted_us), max(accepted_us)
FROM {{p}}inbox_message
WHERE accepted_us < ?1;

-- name: inbox_old_batch
-- ?1 accepted before this, ?2 batch: how many of the oldest go.
SELECT count(*), min(o.accepted_us), max(o.accepted_us)
FROM (SELECT accepted_us FROM {{p}}inbox_message WHERE accepted_us < ?1 ORDER BY accepted_us LIMIT ?2) o;

-- name: purge_inbox
-- ?1 accepted before this, ?2 batch.
DELETE FROM {{p}}inbox_message
WHERE (tenant_id, consumer, message_id) IN (
    SELECT o.tenant_id, o.consumer, o.message_id
    FROM {{p}}inbox_message o
    WHERE o.accepted_us < ?1
    ORDER BY o.accepted_us
    LIMIT ?2);

-- name: purge_repeats
-- ?1 before this, ?2 batch.
DELETE FROM {{p}}inbox_repeat
WHERE id IN (SELECT o.id FROM {{p}}inbox_repeat o WHERE o.at_us < ?1 ORDER BY o.at_us LIMIT ?2);
