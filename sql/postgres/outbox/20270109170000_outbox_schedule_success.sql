-- When an occurrence was last delivered to all its destinations. It is kept here, because a purge removes the message.
ALTER TABLE {{p}}outbox_schedule ADD COLUMN succeeded_at timestamptz;
