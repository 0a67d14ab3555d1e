-- Settings of the outbox as a whole, in one row.
CREATE TABLE {{p}}outbox_state (
    id               smallint NOT NULL,
    dispatch_held    boolean  NOT NULL DEFAULT false, -- while true, claims return nothing
    minimum_sequence bigint   NOT NULL DEFAULT 1,     -- no message gets a lower aggregate_sequence
    lane_keys        boolean  NOT NULL DEFAULT false, -- a producer used REPEATABLE READ or SERIALIZABLE: see outbox_lane_key
    CONSTRAINT outbox_state_pkey PRIMARY KEY (id),
    CONSTRAINT outbox_state_one CHECK (id = 1)
);
INSERT INTO {{p}}outbox_state (id) VALUES (1);

-- Every enqueue reads one row of outbox_routing. Copies of the two settings that it needs save it a second look-up.
ALTER TABLE {{p}}outbox_routing ADD COLUMN minimum_sequence bigint NOT NULL DEFAULT 1, ADD COLUMN lane_keys boolean NOT NULL DEFAULT false;

CREATE FUNCTION {{p}}outbox_state_copy() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    UPDATE {{p}}outbox_routing r SET minimum_sequence = s.minimum_sequence, lane_keys = s.lane_keys FROM {{p}}outbox_state s
    WHERE (r.minimum_sequence, r.lane_keys) <> (s.minimum_sequence, s.lane_keys);
    RETURN NULL;
END
$$;
CREATE TRIGGER outbox_state_copies AFTER UPDATE OF minimum_sequence, lane_keys ON {{p}}outbox_state
    FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_state_copy();
CREATE TRIGGER outbox_routing_copies AFTER INSERT ON {{p}}outbox_routing FOR EACH STATEMENT EXECUTE FUNCTION {{p}}outbox_state_copy();

CREATE TRIGGER outbox_state_minimum_rises BEFORE UPDATE ON {{p}}outbox_state FOR EACH ROW WHEN (NEW.minimum_sequence < OLD.minimum_sequence)
    EXECUTE FUNCTION {{p}}outbox_refuse_change();

-- An import compares this counter with the aggregate's last sequence, so the counter makes the same jump.
CREATE FUNCTION {{p}}outbox_import_follow_minimum() RETURNS trigger LANGUAGE plpgsql SET search_path = pg_catalog, pg_temp AS $$
BEGIN
    NEW.imported := greatest(NEW.imported, (SELECT s.minimum_sequence FROM {{p}}outbox_state s));
    RETURN NEW;
END
$$;
CREATE TRIGGER outbox_import_follows_minimum BEFORE INSERT OR UPDATE ON {{p}}outbox_import_aggregate
    FOR EACH ROW EXECUTE FUNCTION {{p}}outbox_import_follow_minimum();
