-- Cursors and leases that stay safe when the database goes back in time, and consumers that survive a handler which kills its process.

-- Where each cursor was last seen, and which event was there. The cursor itself is in the colony's table and may be restored, lost or changed separately.
CREATE TABLE core_cursor_anchor (
    colonia       TEXT NOT NULL,
    tipo          TEXT NOT NULL,
    last_sequence INTEGER NOT NULL DEFAULT 0,
    event_id      TEXT,                       -- of the newest event at or below last_sequence
    recorded_at   TEXT,
    token         INTEGER NOT NULL DEFAULT 0, -- of the lease that last confirmed an event of this type
    writes        INTEGER NOT NULL DEFAULT 0, -- how many writes that lease had made by then
    PRIMARY KEY (colonia, tipo)
) STRICT, WITHOUT ROWID;
INSERT INTO core_cursor_anchor (colonia, tipo)
SELECT DISTINCT l.colonia, t.value FROM core_consumer_lease l JOIN json_each(l.types) t WHERE substr(l.grupo, 1, 5) <> 'live ';

-- Of the last holder that began to deliver and did not release the lease.
ALTER TABLE core_consumer_lease ADD COLUMN working_token INTEGER;
-- After a crash: the event that was handed to the handler last.
ALTER TABLE core_consumer_lease ADD COLUMN suspect_sequence INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN suspect_attempt INTEGER;
-- The event whose handler was running at the last renewal, and since when, on the clock of boot_us.
ALTER TABLE core_consumer_lease ADD COLUMN running_sequence INTEGER;
ALTER TABLE core_consumer_lease ADD COLUMN running_since_us INTEGER;

ALTER TABLE core_dead_letter_lease ADD COLUMN last_attempt INTEGER NOT NULL DEFAULT 0;
