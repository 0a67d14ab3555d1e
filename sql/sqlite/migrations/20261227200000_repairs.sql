-- Dismissing dead letters and retiring consumers.

-- A dismissed dead letter has the status 'resolved', which every release treats as closed. It has a row here until it is reopened.
CREATE TABLE core_dead_letter_dismissal (
    dead_letter_id INTEGER PRIMARY KEY,
    dismissed_at   TEXT NOT NULL DEFAULT (substr(strftime('%Y-%m-%dT%H:%M:%f', 'now'), 1, 22) || 'Z'),
    user_name      TEXT NOT NULL,
    reason         TEXT NOT NULL
) STRICT;
CREATE TRIGGER core_dead_letter_queue_reopened AFTER UPDATE OF status ON core_dead_letter_queue WHEN OLD.status = 'resolved' AND NEW.status <> 'resolved'
BEGIN
    DELETE FROM core_dead_letter_dismissal WHERE dead_letter_id = NEW.id;
END;

-- A retired consumer keeps its cursors and positions, so that it skips nothing if it starts again. It has a row here until it does.
CREATE TABLE core_consumer_retirement (
    colonia TEXT NOT NULL,
    grupo   TEXT NOT NULL, -- of a Kafka consumer; '' for a cursor, which all groups of a colony share
    tipo    TEXT NOT NULL, -- a cursor's type, or kafka:TOPIC
    PRIMARY KEY (colonia, grupo, tipo)
) STRICT, WITHOUT ROWID;

-- A consumer that acquires its lease or claims a partition is no longer retired. Triggers also cover the processes of earlier releases.
-- They search `types` as text, because SQLite before 3.41 refuses JSON functions in a trigger when trusted_schema is off.
CREATE TRIGGER core_consumer_lease_insert_ends_retirement AFTER INSERT ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND NEW.holder <> 'trilha restore'
    AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND instr(NEW.types, '"' || r.tipo || '"'))
BEGIN
    DELETE FROM core_consumer_retirement WHERE colonia = NEW.colonia AND grupo = '' AND instr(NEW.types, '"' || tipo || '"');
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', NEW.holder, '{}');
END;
CREATE TRIGGER core_consumer_lease_update_ends_retirement AFTER UPDATE OF holder ON core_consumer_lease
WHEN substr(NEW.grupo, 1, 5) <> 'live ' AND NEW.holder <> 'trilha restore'
    AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE r.colonia = NEW.colonia AND r.grupo = '' AND instr(NEW.types, '"' || r.tipo || '"'))
BEGIN
    DELETE FROM core_consumer_retirement WHERE colonia = NEW.colonia AND grupo = '' AND instr(NEW.types, '"' || tipo || '"');
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated', NEW.holder, '{}');
END;
CREATE TRIGGER core_kafka_position_ends_retirement AFTER UPDATE OF token ON core_kafka_position
WHEN NEW.member IS NOT NULL AND EXISTS (SELECT 1 FROM core_consumer_retirement r WHERE (r.colonia, r.grupo, r.tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic))
BEGIN
    DELETE FROM core_consumer_retirement WHERE (colonia, grupo, tipo) = (NEW.colonia, NEW.grupo, 'kafka:' || NEW.topic);
    INSERT INTO core_audit_log (entity, entity_id, change_type, action, user_name, metadata)
    VALUES ('Consumer', NEW.colonia, 'Updated', 'trilha.consumer.reactivated',
        coalesce((SELECT l.holder FROM core_consumer_lease l WHERE (l.colonia, l.grupo) = (NEW.colonia, NEW.member)), NEW.member), '{}');
END;
