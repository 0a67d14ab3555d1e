transport_wire_rooms = [dep_base, dep_json, dep_cloudevent]
lib_transport_wire = static_library('trilha_transport_wire',
  files(
    'envelope.c',
    'map.c',
    'wire.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_wire_rooms)
dep_transport_wire = declare_dependency(link_with : lib_transport_wire, include_directories : [include_public, include_modules],
  dependencies : transport_wire_rooms)
