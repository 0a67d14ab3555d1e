# Run by tests/kafka, which has the broker.
kafka_conformance = executable('test_transport_kafka', 'test_kafka.c', dependencies : [dep_transport, dep_rdkafka, dep_threads])
