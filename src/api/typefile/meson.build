typefile_modules = [dep_base, dep_input, dep_json, dep_yaml]
lib_typefile = static_library('trilha_typefile', files('typefile.c'),
  include_directories : [include_public, include_modules], dependencies : typefile_modules)
dep_typefile = declare_dependency(link_with : lib_typefile, include_directories : [include_public, include_modules],
  dependencies : typefile_modules)
