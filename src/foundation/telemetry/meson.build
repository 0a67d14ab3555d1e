telemetry_rooms = [dep_base]
lib_telemetry = static_library('trilha_telemetry', files('measure.c', 'spans.c', 'trace.c'),
  include_directories : [include_public, include_modules], dependencies : telemetry_rooms + [dep_threads])
dep_telemetry = declare_dependency(link_with : lib_telemetry, include_directories : [include_public, include_modules],
  dependencies : telemetry_rooms)
