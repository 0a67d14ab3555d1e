-- Identifies an event that is known to be on disk; see core.event_log_note_flushed. It counts nothing. It is a sequence because setting one
-- waits for no lock and leaves no dead row.
CREATE SEQUENCE core.event_log_flushed MINVALUE 0;
