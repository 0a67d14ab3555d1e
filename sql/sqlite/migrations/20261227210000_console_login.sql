-- Logins to the web console, shared by the instances of the service.
CREATE TABLE core_console_login (
    id      TEXT    NOT NULL PRIMARY KEY, -- derived from the browser's cookie, which is not stored
    value   TEXT    NOT NULL,             -- encrypted under a key derived from that cookie
    ends_us INTEGER NOT NULL
) STRICT;
