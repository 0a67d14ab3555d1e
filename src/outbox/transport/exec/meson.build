transport_exec_rooms = [dep_base, dep_json, dep_deadletter, dep_transport_wire]
lib_transport_exec = static_library('trilha_transport_exec',
  files(
    'exec.c',
  ),
  include_directories : [include_public, include_modules], dependencies : transport_exec_rooms)
dep_transport_exec = declare_dependency(link_with : lib_transport_exec, include_directories : [include_public, include_modules],
  dependencies : transport_exec_rooms)
