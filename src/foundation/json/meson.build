# The AVX2 core is compiled with instructions that only some processors have; reader.c calls it where they are there.
json_arguments = ['-O3'] + hot_arguments
json_avx2 = []
if host_machine.cpu_family() == 'x86_64'
  json_avx2 = static_library('trilha_json_avx2', 'read_avx2.c', include_directories : [include_public, include_modules],
    c_args : json_arguments + ['-mavx2', '-mbmi', '-mbmi2']).extract_all_objects(recursive : false)
endif
lib_json = static_library('trilha_json',
  files('diff.c', 'equal.c', 'fault.c', 'keys.c', 'number.c', 'number_multiple.c', 'read_portable.c', 'read_sse2.c', 'reader.c', 'storable.c',
    'walk.c', 'write.c'),
  objects : json_avx2, c_args : json_arguments, include_directories : [include_public, include_modules], dependencies : [dep_base])
dep_json = declare_dependency(link_with : lib_json, dependencies : [dep_base])
