# Ports, and the one rule that both adapters share: the domain cannot reach an adapter from here.
lib_store = static_library('trilha_store', files('breaker.c', 'colony.c', 'guarantee.c', 'migrations.c', 'operator.c', 'outbox.c'), include_directories : [include_public, include_modules],
  dependencies : [dep_base])
dep_store = declare_dependency(link_with : lib_store, include_directories : [include_public, include_modules],
  dependencies : [dep_base])
