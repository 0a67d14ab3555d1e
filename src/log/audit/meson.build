lib_audit = static_library('trilha_audit', files('action.c', 'row.c', 'trail.c'),
  include_directories : [include_public, include_modules], dependencies : [dep_base, dep_json, dep_store])
dep_audit = declare_dependency(link_with : lib_audit, include_directories : [include_public, include_modules],
  dependencies : [dep_base, dep_json, dep_store])
