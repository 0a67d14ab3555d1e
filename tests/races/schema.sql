-- The application of cases.json. Account 0 is the row that handlers share, and message i owns account i and order i.
CREATE TABLE account (id integer PRIMARY KEY, n integer NOT NULL DEFAULT 0);
CREATE TABLE orders (id integer PRIMARY KEY, status text NOT NULL DEFAULT 'new', seen integer NOT NULL DEFAULT 0);
CREATE TABLE entry (id serial PRIMARY KEY, account_id integer NOT NULL DEFAULT 0 REFERENCES account, n integer NOT NULL DEFAULT 1);
CREATE TABLE tag (id integer PRIMARY KEY, n integer NOT NULL);
CREATE TABLE lot (id integer PRIMARY KEY, quantity integer NOT NULL);
CREATE VIEW balance AS SELECT id, n FROM account;

CREATE FUNCTION hold_account(key integer) RETURNS integer LANGUAGE sql
    AS 'SELECT id FROM account WHERE id = key FOR UPDATE';
CREATE FUNCTION "holdThrough"(key integer) RETURNS integer LANGUAGE plpgsql
    AS 'BEGIN RETURN hold_account(key); END';
CREATE FUNCTION hold_parsed(key integer) RETURNS integer LANGUAGE sql
    BEGIN ATOMIC SELECT id FROM lot WHERE id = key FOR SHARE; END;
CREATE FUNCTION merge_tag(key integer) RETURNS integer LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO tag VALUES (key, 1);
    RETURN 1;
EXCEPTION WHEN unique_violation THEN
    UPDATE tag SET n = n + 1 WHERE id = key;
    RETURN 1;
END
$$;
CREATE VIEW held_account AS SELECT id, n FROM account FOR UPDATE;
CREATE VIEW held_balance AS SELECT n FROM held_account;

CREATE TABLE booking (id serial PRIMARY KEY, n integer);
CREATE FUNCTION number_booking() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    PERFORM FROM account WHERE id = 0 FOR NO KEY UPDATE;
    NEW.n := (SELECT count(*) + 1 FROM booking);
    RETURN NEW;
END
$$;
CREATE TRIGGER number BEFORE INSERT ON booking FOR EACH ROW EXECUTE FUNCTION number_booking();
CREATE TABLE cupão (account_id integer DEFAULT hold_account(0));

CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    RETURN NEW; -- it's called for UPDATE only
END
$$;
CREATE TRIGGER stamp BEFORE UPDATE ON orders FOR EACH ROW EXECUTE FUNCTION stamp();
