transport_kafka_modules = [dep_base, dep_kafka, dep_relay, dep_threads]
lib_transport_kafka = static_library('trilha_transport_kafka',
  files('producer.c'),
  include_directories : [include_public, include_modules], dependencies : transport_kafka_modules)
dep_transport_kafka = declare_dependency(link_with : lib_transport_kafka, include_directories : [include_public, include_modules],
  dependencies : transport_kafka_modules)
