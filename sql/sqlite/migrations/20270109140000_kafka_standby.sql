-- Why a group waits for another reader of its types, and until when that is known to hold.
ALTER TABLE core_kafka_position ADD COLUMN standby TEXT;
ALTER TABLE core_kafka_position ADD COLUMN standby_until_us INTEGER;
