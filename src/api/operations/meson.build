operations_modules = [dep_base, dep_json, dep_view]
lib_operations = static_library('trilha_operations', files('call.c', 'consumers.c', 'dead_letters.c', 'lanes.c', 'lists.c', 'message.c', 'repair.c', 'table.c', 'workers.c'),
  include_directories : [include_public, include_modules], dependencies : operations_modules)
dep_operations = declare_dependency(link_with : lib_operations, include_directories : [include_public, include_modules],
  dependencies : operations_modules)
