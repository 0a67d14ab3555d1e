-- When a member saw each anchor's record. A record at or below that offset that was written later belongs to a recreated topic.
-- Members of earlier releases move an anchor and leave its time, so each time is stored with the offset that it refers to.
ALTER TABLE core_kafka_position ADD COLUMN anchor_seen_offset INTEGER;
ALTER TABLE core_kafka_position ADD COLUMN anchor_seen_us INTEGER;
ALTER TABLE core_kafka_position ADD COLUMN last_seen_offset INTEGER;
ALTER TABLE core_kafka_position ADD COLUMN last_seen_us INTEGER;
