kafka_modules = [dep_base, dep_json, dep_late, dep_late_rdkafka, dep_cloudevent, dep_threads]
lib_kafka = static_library('trilha_kafka',
  files('client.c', 'cloudevent.c', 'cluster.c', 'late_rdkafka.c', 'link.c', 'offsets.c', 'partition.c', 'record.c', 'refusal.c', 'settings.c', 'token.c'),
  include_directories : [include_public, include_modules], dependencies : kafka_modules)
dep_kafka = declare_dependency(link_with : lib_kafka, include_directories : [include_public, include_modules],
  dependencies : kafka_modules)
