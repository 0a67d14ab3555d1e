-- When the position last moved, or a record beyond it was finished. updated_us also changes with each claim and release. NULL: as updated_us.
ALTER TABLE core_kafka_position ADD COLUMN moved_us INTEGER;

-- Since when the record at which a position stands has been in its partition. Surveys write it, so it needs no working consumer.
CREATE TABLE core_kafka_unread (
    topic TEXT NOT NULL,
    part INTEGER NOT NULL,
    record_offset INTEGER NOT NULL,
    since_us INTEGER NOT NULL,
    PRIMARY KEY (topic, part, record_offset)
) WITHOUT ROWID;
