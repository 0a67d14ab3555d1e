lib_json = static_library('trilha_json',
  files('diff.c', 'equal.c', 'fault.c', 'keys.c', 'number.c', 'number_multiple.c', 'object.c', 'read.c', 'reader.c', 'storable.c',
    'walk.c', 'write.c'),
  c_args : ['-O3'] + hot_arguments, include_directories : [include_public, include_modules], dependencies : [dep_base])
dep_json = declare_dependency(link_with : lib_json, dependencies : [dep_base])
