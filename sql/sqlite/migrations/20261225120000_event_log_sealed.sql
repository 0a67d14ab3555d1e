-- The encrypted values of an event's sealed fields, as one opaque ASCII text. NULL: the event has none.
ALTER TABLE core_event_log ADD COLUMN sealed TEXT;
