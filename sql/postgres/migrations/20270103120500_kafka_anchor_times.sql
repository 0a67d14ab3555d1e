-- When a member saw each anchor's record. A record at or below that offset that was written later belongs to a recreated topic.
-- Members of earlier releases pass no times, and so store NULL.
ALTER TABLE core.kafka_position ADD COLUMN anchor_seen_us bigint, ADD COLUMN last_seen_us bigint;
