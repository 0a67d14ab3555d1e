otlp_rooms = [dep_base, dep_json, dep_fetch, dep_telemetry]
lib_otlp = static_library('trilha_otlp', files('encode.c', 'encode_metrics.c', 'encode_spans.c', 'export.c', 'headers.c',
    'protobuf.c', 'settings.c'),
  include_directories : [include_public, include_modules], dependencies : otlp_rooms + [dep_threads])
dep_otlp = declare_dependency(link_with : lib_otlp, include_directories : [include_public, include_modules],
  dependencies : otlp_rooms)
