-- Release 0.2.0 cannot open keys and envelopes of format 2, and may still be running during an upgrade. So only a database
-- that nobody has used begins with that format; others switch with `trilha subject rotate --upgrade`.
INSERT INTO core_subject_key_state (name, value) SELECT 'first_format', '2'
WHERE NOT EXISTS (SELECT 1 FROM core_event_type_version) AND NOT EXISTS (SELECT 1 FROM core_subject_key)
    AND NOT EXISTS (SELECT 1 FROM core_consumer_lease) AND NOT EXISTS (SELECT 1 FROM core_kafka_position);
