lib_errorcode = static_library('trilha_errorcode', files('map.c'), include_directories : [include_public, include_modules],
  dependencies : dep_base)
dep_errorcode = declare_dependency(link_with : lib_errorcode, include_directories : [include_public, include_modules],
  dependencies : dep_base)
