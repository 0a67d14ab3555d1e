-- The exception's class, the application's frame that threw it, and the id of that pair. A lane has the cause of its head's last failed attempt, so a worker
-- of an earlier release, which leaves these NULL, cannot leave an outdated one.
ALTER TABLE {{p}}outbox_attempt ADD COLUMN cause TEXT;
ALTER TABLE {{p}}outbox_attempt ADD COLUMN error_class TEXT;
ALTER TABLE {{p}}outbox_attempt ADD COLUMN error_location TEXT;

-- A bulk repair asks for each message whether its aggregate was resent, while it adds a row for each.
CREATE INDEX {{p}}outbox_operation_resent ON {{p}}outbox_operation (aggregate_id) WHERE action = 'trilha.outbox-message.resent';
