-- A row of core_outbox_progress stops only an outbox that went back to before the row last advanced, so it can go once every backup is younger.

ALTER TABLE core_outbox_progress ADD COLUMN relayed_day INTEGER NOT NULL DEFAULT 0; -- days since 1970, in UTC
UPDATE core_outbox_progress SET relayed_day = strftime('%s', 'now') / 86400;
CREATE INDEX core_outbox_progress_relayed_idx ON core_outbox_progress (relayed_day);
