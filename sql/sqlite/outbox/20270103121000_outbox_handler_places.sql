-- Where each handler class of a .NET module ran at the last start of a relay. A start compares it with its own code, and so tells a moved handler from a new one.
CREATE TABLE {{p}}outbox_handler_place (
    module       TEXT NOT NULL,
    message_type TEXT NOT NULL,
    handler      TEXT NOT NULL,
    destination  TEXT NOT NULL,
    moving_from  TEXT NOT NULL, -- empty: it runs only at its destination
    fault        TEXT,          -- the damage of its last move that left out a step
    fault_us     INTEGER,
    CONSTRAINT outbox_handler_place_pkey PRIMARY KEY (module, message_type, handler)
) STRICT, WITHOUT ROWID;
