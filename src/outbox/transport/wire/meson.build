transport_wire_rooms = [dep_base, dep_json]
lib_transport_wire = static_library('trilha_transport_wire',
  files(
    'cloudevent.c',
    'envelope.c',
    'map.c',
    'wire.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_wire_rooms)
dep_transport_wire = declare_dependency(link_with : lib_transport_wire, include_directories : [include_public, include_modules],
  dependencies : transport_wire_rooms)
