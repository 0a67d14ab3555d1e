jobs_modules = [dep_base, dep_json, dep_store, dep_redaction, dep_outbox, dep_relay, dep_async, dep_view, dep_doctor, dep_typefile, dep_story, dep_operations, dep_routes]
lib_jobs = static_library('trilha_jobs',
  files('arguments.c', 'console.c', 'console_host.c', 'console_overview.c', 'console_sources.c',
    'consumer.c', 'dead_letter.c', 'declare.c', 'erasures.c', 'event.c', 'health.c', 'hosted.c', 'jobs.c', 'json.c', 'metrics.c',
    'operation.c', 'outbox.c', 'recurring.c', 'relay.c', 'repair.c', 'retention.c', 'setup.c', 'subject.c', 'webhook.c'),
  include_directories : [include_public, include_modules], dependencies : jobs_modules)
