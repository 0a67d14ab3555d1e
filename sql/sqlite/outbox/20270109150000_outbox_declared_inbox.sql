-- A handler can move to another module, so a name gets its inbox as soon as a move to it begins.
ALTER TABLE {{p}}outbox_declared ADD COLUMN inbox TEXT NOT NULL DEFAULT ''; -- as in outbox_known_handler

-- A class that has ended is owed nothing. The relays of release 0.8.0 still read this view.
DROP VIEW {{p}}outbox_debt_due;
CREATE VIEW {{p}}outbox_debt_due AS
SELECT b.type_pattern, b.destination_name, b.shared_name, b.place, b.lineage, b.until_us, b.move
FROM {{p}}outbox_debt b
WHERE 0;
