registry_rooms = [dep_base, dep_json, dep_schema, dep_store, dep_redaction, dep_audit]
lib_registry = static_library('trilha_registry',
  files('applied.c', 'apply.c', 'cache.c', 'collisions.c', 'compile.c', 'difference.c', 'hazards.c', 'history.c', 'names.c', 'plan.c', 'review.c', 'registry.c',
    'typescript.c', 'typescript_text.c', 'typescript_types.c'),
  include_directories : [include_public, include_modules], dependencies : registry_rooms)
dep_registry = declare_dependency(link_with : lib_registry, include_directories : [include_public, include_modules],
  dependencies : registry_rooms)
