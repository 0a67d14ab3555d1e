-- Why a group waits for another reader of its types, and until when that is known to hold. The previous release takes
-- an unknown `problem` for lost records, so these have columns of their own. It scans nothing.
ALTER TABLE core.kafka_position ADD COLUMN standby text, ADD COLUMN standby_until timestamptz;
