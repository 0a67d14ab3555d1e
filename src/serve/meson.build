serve_rooms = [dep_base, dep_json, dep_config, dep_http, dep_fetch, dep_access, dep_threads]
lib_serve = static_library('trilha_serve', files('alert.c', 'answer.c', 'api.c', 'body.c', 'callback.c', 'certificate.c', 'cloudevents.c', 'error_codes.c', 'events.c', 'gate.c', 'jwks.c', 'metrics.c', 'operate.c', 'outbox_act.c',
    'outbox_look.c', 'outboxes.c', 'query.c', 'quota_holders.c', 'sample.c', 'scope.c', 'serve.c', 'source_check.c', 'sources.c', 'status.c', 'trail.c'),
  include_directories : [include_public, include_rooms], dependencies : serve_rooms)
dep_serve = declare_dependency(link_with : lib_serve, include_directories : [include_public, include_rooms],
  dependencies : serve_rooms)
