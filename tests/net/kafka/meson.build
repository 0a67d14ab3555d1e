# The tests that need a broker are in tests/kafka.
test('transport-kafka-settings', executable('test_kafka_settings', 'test_settings.c', dependencies : [dep_kafka, dep_cmocka]),
  protocol : 'tap', suite : ['transport'], env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
