lib_exchange = static_library('trilha_exchange', files('headers.c', 'query.c'),
  include_directories : [include_public, include_modules], dependencies : dep_base)
dep_exchange = declare_dependency(link_with : lib_exchange, include_directories : [include_public, include_modules],
  dependencies : dep_base)
