-- When the position last moved, or a record beyond it was finished. updated_at also changes with each claim and release. NULL: as updated_at.
ALTER TABLE core.kafka_position ADD COLUMN moved_at timestamptz;

-- Since when the record at which a position stands has been in its partition. Surveys write it, so it needs no working consumer.
CREATE TABLE core.kafka_unread (
    topic text NOT NULL,
    part bigint NOT NULL,
    record_offset bigint NOT NULL,
    since_us bigint NOT NULL,
    PRIMARY KEY (topic, part, record_offset)
);
