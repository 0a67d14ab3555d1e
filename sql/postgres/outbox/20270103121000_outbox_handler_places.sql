-- Where each handler class of a .NET module ran at the last start of a relay. A start compares it with its own code, and so tells a moved handler from a new one.
CREATE TABLE {{p}}outbox_handler_place (
    module       text NOT NULL,
    message_type text NOT NULL,
    handler      text NOT NULL,
    destination  text NOT NULL,
    moving_from  text NOT NULL, -- empty: it runs only at its destination
    fault        text,          -- the damage of its last move that left out a step
    fault_at     timestamptz,
    CONSTRAINT outbox_handler_place_pkey PRIMARY KEY (module, message_type, handler)
);
