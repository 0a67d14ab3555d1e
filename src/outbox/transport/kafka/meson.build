transport_kafka_rooms = [dep_base, dep_json, dep_late, dep_late_rdkafka, dep_relay, dep_transport_wire, dep_threads]
lib_transport_kafka = static_library('trilha_transport_kafka',
  files('client.c', 'cloudevent.c', 'cluster.c', 'late_rdkafka.c', 'link.c', 'partition.c', 'producer.c', 'record.c',
    'refusal.c', 'settings.c',
    'token.c'),
  include_directories : [include_public, include_modules], dependencies : transport_kafka_rooms)
dep_transport_kafka = declare_dependency(link_with : lib_transport_kafka, include_directories : [include_public, include_modules],
  dependencies : transport_kafka_rooms)
