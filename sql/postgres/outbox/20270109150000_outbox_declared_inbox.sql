-- A handler can move to another module, so a name gets its inbox as soon as a move to it begins.
ALTER TABLE {{p}}outbox_declared ADD COLUMN inbox text NOT NULL DEFAULT ''; -- as in outbox_known_handler
