yaml_modules = [dep_base, dep_json, dep_late, dep_late_fyaml]
lib_yaml = static_library('trilha_yaml', files('late_fyaml.c', 'yaml.c', 'yaml_scalar.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : yaml_modules)
dep_yaml = declare_dependency(link_with : lib_yaml, include_directories : [include_public, include_modules],
  dependencies : yaml_modules)
