-- name: upkeep
-- ?1 now_us, ?2 action, ?3 subject, ?4 older than, ?5 rows, ?6 user, ?7 reason.
INSERT INTO {{p}}outbox_upkeep (at_us, action, subject, older_than_us, row_count, user_name, reason) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7);

-- name: purge_page
-- ?1 aggregate, ?2 sequence behind which, ?3 batch, ?4 settled before this. The last column: it goes, as every earlier one of its aggregate. Indexes:
-- outbox_message_pkey, outbox_lane_pkey, outbox_delivery_pkey, outbox_operation_discarded, outbox_lost_pkey. A message that a destination has lost stays.
SELECT p.aggregate_id, p.aggregate_sequence, p.created_us, p.message_id,
    min(p.settled) OVER (PARTITION BY p.aggregate_id ORDER BY p.aggregate_sequence)
FROM (SELECT m.aggregate_id, m.aggregate_sequence, m.created_us, m.message_id,
        coalesce(m.aggregate_sequence < (SELECT min(l.head_sequence) FROM {{p}}outbox_lane l WHERE l.aggregate_id = m.aggregate_id
            AND l.destination IN (SELECT t.destination FROM {{p}}outbox_destination t)), 1) AND NOT EXISTS (
            SELECT 1 FROM {{p}}outbox_destination d WHERE (m.destinations >> d.destination) & 1 = 1 AND coalesce(
                (SELECT ?4 FROM {{p}}outbox_lost x WHERE x.destination = d.destination AND x.aggregate_id = m.aggregate_id
                    AND x.aggregate_sequence = m.aggregate_sequence),
                (SELECT o.at_us FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id AND o.aggregate_sequence = m.aggregate_sequence
                    AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded'),
                (SELECT y.delivered_us FROM {{p}}outbox_delivery y WHERE y.aggregate_id = m.aggregate_id AND y.destination = d.destination
                    AND y.sequence_from <= m.aggregate_sequence AND y.sequence_to >= m.aggregate_sequence ORDER BY y.sequence_from DESC LIMIT 1),
                m.created_us) >= ?4) AS settled
    FROM {{p}}outbox_message m WHERE (m.aggregate_id, m.aggregate_sequence) > (?1, ?2) ORDER BY m.aggregate_id, m.aggregate_sequence LIMIT ?3) p
ORDER BY p.aggregate_id, p.aggregate_sequence;

-- name: purge_mark
-- ?1 aggregate, ?2 sequence. Before its message goes; what was discarded leaves no mark.
INSERT INTO {{p}}outbox_purged (aggregate_id, destination, last_sequence)
SELECT m.aggregate_id, d.destination, m.aggregate_sequence FROM {{p}}outbox_message m
JOIN {{p}}outbox_destination d ON (m.destinations >> d.destination) & 1 = 1
WHERE m.aggregate_id = ?1 AND m.aggregate_sequence = ?2 AND NOT EXISTS (SELECT 1 FROM {{p}}outbox_operation o WHERE o.aggregate_id = m.aggregate_id
    AND o.aggregate_sequence = m.aggregate_sequence AND o.destination = d.destination AND o.action = 'trilha.outbox-message.discarded')
ON CONFLICT (aggregate_id, destination) DO UPDATE SET last_sequence = excluded.last_sequence;

-- name: purge_message
-- ?1 aggregate, ?2 sequence.
DELETE FROM {{p}}outbox_message WHERE aggregate_id = ?1 AND aggregate_sequence = ?2;

-- name: purge_content
-- ?1 message.
UPDATE {{p}}outbox_revision SET payload = NULL WHERE message_id = ?1 AND payload IS NOT NULL;

-- name: purge_runs
-- ?1 aggregate, ?2 sequence: runs that ended before or there.
DELETE FROM {{p}}outbox_delivery WHERE aggregate_id = ?1 AND sequence_to <= ?2;

-- name: inbox_old
-- ?1 accepted before this. Index: inbox_message_accepted_idx.
SELECT count(*), min(accepted_us), max(accepted_us) FROM {{p}}inbox_message WHERE accepted_us < ?1;

-- name: inbox_old_batch
-- ?1 accepted before this, ?2 batch: how many of the oldest go.
SELECT count(*), min(o.accepted_us), max(o.accepted_us) FROM (SELECT accepted_us FROM {{p}}inbox_message WHERE accepted_us < ?1
    ORDER BY accepted_us LIMIT ?2) o;

-- name: purge_inbox
-- ?1 accepted before this, ?2 batch.
DELETE FROM {{p}}inbox_message WHERE (tenant_id, consumer, message_id) IN (SELECT o.tenant_id, o.consumer, o.message_id FROM {{p}}inbox_message o
    WHERE o.accepted_us < ?1 ORDER BY o.accepted_us LIMIT ?2);

-- name: purge_repeats
-- ?1 before this, ?2 batch.
DELETE FROM {{p}}inbox_repeat WHERE id IN (SELECT o.id FROM {{p}}inbox_repeat o WHERE o.at_us < ?1 ORDER BY o.at_us LIMIT ?2);
