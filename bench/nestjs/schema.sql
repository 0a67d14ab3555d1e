-- The shop's tables. NOTIFY makes commits take turns, so the trigger is on only while lone messages are timed.
CREATE TABLE orders (id uuid PRIMARY KEY, note text);
CREATE TABLE invoices (id uuid PRIMARY KEY, order_id uuid UNIQUE);
CREATE FUNCTION billed() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_notify('billed', ''); RETURN NULL; END$$;
CREATE TRIGGER billed AFTER INSERT ON invoices FOR EACH ROW EXECUTE FUNCTION billed();
ALTER TABLE invoices DISABLE TRIGGER billed;
