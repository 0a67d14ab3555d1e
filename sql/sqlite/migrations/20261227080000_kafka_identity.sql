-- What a Kafka position counts in: its cluster, its records and its types. Handled ids belong to one group of a colony.

-- An anchor is a record that the position has passed: its offset (-1: none) and a hash of it (0: no record is at that offset).
ALTER TABLE core_kafka_position ADD COLUMN cluster_id TEXT;
-- The newest record that the broker was seen to still have, and the partition's end at that check.
ALTER TABLE core_kafka_position ADD COLUMN anchor_offset INTEGER NOT NULL DEFAULT -1;
ALTER TABLE core_kafka_position ADD COLUMN anchor_hash INTEGER NOT NULL DEFAULT 0;
ALTER TABLE core_kafka_position ADD COLUMN anchor_end INTEGER NOT NULL DEFAULT 0;
-- The newest record that was passed.
ALTER TABLE core_kafka_position ADD COLUMN last_offset INTEGER NOT NULL DEFAULT -1;
ALTER TABLE core_kafka_position ADD COLUMN last_hash INTEGER NOT NULL DEFAULT 0;
-- The error code with which the consumer stopped this partition, and the records that it lost (0: none, or unknown).
ALTER TABLE core_kafka_position ADD COLUMN problem TEXT;
ALTER TABLE core_kafka_position ADD COLUMN lost_records INTEGER NOT NULL DEFAULT 0;
-- next_offset before an operator's move that no member has seen yet. After a move back, records below replay_until are delivered even if they were before.
ALTER TABLE core_kafka_position ADD COLUMN moved_from INTEGER;
ALTER TABLE core_kafka_position ADD COLUMN replay_until INTEGER NOT NULL DEFAULT 0;
-- The hash of its last holder's types, from the name of that holder's lease.
ALTER TABLE core_kafka_position ADD COLUMN types_mark TEXT;

-- Records of the type below next_offset are not due. An active type also advances with the position; any other waits here.
CREATE TABLE core_kafka_type (
    colonia     TEXT NOT NULL,
    grupo       TEXT NOT NULL,
    topic       TEXT NOT NULL,
    part        INTEGER NOT NULL,
    tipo        TEXT NOT NULL,
    next_offset INTEGER NOT NULL,
    active      INTEGER NOT NULL,
    PRIMARY KEY (colonia, grupo, topic, part, tipo)
) STRICT, WITHOUT ROWID;

-- A holder with other types leaves all types where they are, until it activates its own. A trigger also covers the claims of release 0.2.0.
CREATE TRIGGER core_kafka_position_claimed AFTER UPDATE OF token ON core_kafka_position
WHEN NEW.member IS NOT NULL AND substr(NEW.member, 21, 8) IS NOT OLD.types_mark
BEGIN
    UPDATE core_kafka_type SET next_offset = max(next_offset, OLD.next_offset), active = 0
    WHERE colonia = NEW.colonia AND grupo = NEW.grupo AND topic = NEW.topic AND part = NEW.part AND active AND OLD.types_mark IS NOT NULL;
    UPDATE core_kafka_position SET types_mark = substr(NEW.member, 21, 8) WHERE colonia = NEW.colonia AND grupo = NEW.grupo AND topic = NEW.topic AND part = NEW.part;
END;

-- The types of the groups that ran before core_kafka_type existed. A member's lease is named "live kafka:GROUP_MARK:TYPES_MARK HOLDER".
CREATE TABLE core_kafka_earlier_type (
    colonia    TEXT NOT NULL,
    group_mark TEXT NOT NULL,
    tipo       TEXT NOT NULL,
    PRIMARY KEY (colonia, group_mark, tipo)
) STRICT, WITHOUT ROWID;
INSERT INTO core_kafka_earlier_type
SELECT DISTINCT l.colonia, substr(l.grupo, 12, 8), t.value FROM core_consumer_lease l, json_each(l.types) t WHERE substr(l.grupo, 1, 11) = 'live kafka:';

-- The one group whose ids core_kafka_inbox keeps under the colony's own name. NULL: several groups have written there, so none trusts those rows.
CREATE TABLE core_kafka_colony (
    colonia     TEXT PRIMARY KEY,
    inbox_grupo TEXT
) STRICT, WITHOUT ROWID;
INSERT INTO core_kafka_colony SELECT colonia, iif(count(DISTINCT grupo) = 1, min(grupo), NULL) FROM core_kafka_position GROUP BY colonia;
