-- Counts nothing. A transaction sets it to write a WAL record, without which its commit would wait for no flush and no
-- standby. That takes no row lock, leaves no dead row, and gives logical replication slots nothing to decode.
CREATE SEQUENCE core.event_log_wal_record MINVALUE 0;
