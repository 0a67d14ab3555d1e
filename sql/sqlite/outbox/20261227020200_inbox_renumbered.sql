-- A producer that was restored may send a known message under a new number, which its next message names as its predecessor. So a duplicate that is next in
-- order moves the aggregate's last sequence too.
DROP TRIGGER {{p}}inbox_accept_ordered_insert;
CREATE TRIGGER {{p}}inbox_accept_ordered_insert INSTEAD OF INSERT ON {{p}}inbox_accept_ordered BEGIN
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_type must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_type) <> 'text' OR length(NEW.aggregate_type) NOT BETWEEN 1 AND 255 OR instr(NEW.aggregate_type, char(0));
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_key must have 1 to 255 characters')
    WHERE typeof(NEW.aggregate_key) <> 'text' OR length(NEW.aggregate_key) NOT BETWEEN 1 AND 255 OR instr(NEW.aggregate_key, char(0));
    -- What an index of PostgreSQL takes.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: tenant_id, consumer, aggregate_type and aggregate_key must have at most 2640 bytes together')
    WHERE length(CAST(NEW.tenant_id || NEW.consumer || NEW.aggregate_type || NEW.aggregate_key AS BLOB)) > 2640;
    -- A text, as it comes in a header, is greater than every number, and would be held for ever.
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_sequence and previous_sequence must be integers')
    WHERE typeof(NEW.aggregate_sequence) <> 'integer' OR typeof(NEW.previous_sequence) <> 'integer';
    SELECT RAISE(ABORT, 'MESSAGE_REFUSED: aggregate_sequence must be at least 1, and previous_sequence from 0 to the number before it')
    WHERE NEW.previous_sequence < 0 OR NEW.previous_sequence >= NEW.aggregate_sequence;

    INSERT INTO {{p}}inbox_judge VALUES (NEW.tenant_id, NEW.consumer, NEW.message_id, NEW.payload_sha256, NEW.aggregate_type, NEW.aggregate_key,
        NEW.aggregate_sequence, NEW.previous_sequence);
    UPDATE {{p}}inbox_order SET last_sequence = NEW.aggregate_sequence
    WHERE tenant_id = NEW.tenant_id AND consumer = NEW.consumer AND aggregate_type = NEW.aggregate_type AND aggregate_key = NEW.aggregate_key
        AND last_sequence BETWEEN NEW.previous_sequence AND NEW.aggregate_sequence - 1 AND (SELECT a.outcome FROM {{p}}inbox_answer a) IN ('new', 'duplicate');
    INSERT INTO {{p}}inbox_order (tenant_id, consumer, aggregate_type, aggregate_key, last_sequence)
    SELECT NEW.tenant_id, NEW.consumer, NEW.aggregate_type, NEW.aggregate_key, NEW.aggregate_sequence FROM {{p}}inbox_answer a
    WHERE NEW.previous_sequence = 0 AND a.outcome IN ('new', 'duplicate') AND NOT EXISTS (SELECT 1 FROM {{p}}inbox_order o WHERE o.tenant_id = NEW.tenant_id
        AND o.consumer = NEW.consumer AND o.aggregate_type = NEW.aggregate_type AND o.aggregate_key = NEW.aggregate_key);
END;
