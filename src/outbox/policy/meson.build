lib_policy = static_library('trilha_policy', files('batching.c', 'breaker.c', 'budget.c', 'schedule.c'),
  include_directories : [include_public, include_modules], dependencies : [dep_base, dep_store])
dep_policy = declare_dependency(link_with : lib_policy, include_directories : [include_public, include_modules],
  dependencies : [dep_base, dep_store])
