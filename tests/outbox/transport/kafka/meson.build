# Run by tests/kafka, which has the broker.
kafka_conformance = executable('test_transport_kafka', 'test_kafka.c', dependencies : [dep_transport, dep_rdkafka, dep_threads])
test('transport-kafka-settings', executable('test_transport_kafka_settings', 'test_settings.c', dependencies : [dep_transport_kafka, dep_cmocka]),
  protocol : 'tap', suite : ['transport'], env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
