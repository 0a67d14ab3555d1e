lib_late = static_library('trilha_late', files('late.c'), include_directories : [include_public, include_modules],
  dependencies : [dep_base, dep_threads, dep_dl])
dep_late = declare_dependency(link_with : lib_late, include_directories : [include_public, include_modules],
  dependencies : [dep_base, dep_threads, dep_dl])
