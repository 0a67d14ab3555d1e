lib_input = static_library('trilha_input', files('encoding.c', 'files.c', 'id_list.c', 'read.c', 'records.c', 'suggest.c', 'walk.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : [dep_base])
dep_input = declare_dependency(link_with : lib_input, include_directories : [include_public, include_modules],
  dependencies : [dep_base])
