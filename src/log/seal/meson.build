seal_rooms = [dep_base, dep_json, dep_store, dep_audit, dep_redaction, dep_eventlog]
lib_seal = static_library('trilha_seal',
  files('envelope.c', 'erase.c', 'erasures.c', 'follow.c', 'failure.c', 'grants.c', 'key_cache.c', 'key_store.c', 'keys.c', 'ledger.c', 'ledger_file.c', 'ledger_identity.c',
    'ledger_rebuild.c', 'lost_keys.c', 'merge.c', 'naming.c', 'open.c', 'prefetch.c', 'reapply.c', 'reject.c', 'reseal.c', 'rotate.c',
    'sealer.c', 'sealing.c', 'subject.c', 'wrapping.c'),
  files('clear_texts.c', 'damaged.c', 'matching.c', 'mentions.c', 'payload_subjects.c', 'targets.c', 'tenant_keys.c'),
  include_directories : [include_public, include_modules], dependencies : seal_rooms)
dep_seal = declare_dependency(link_with : lib_seal, include_directories : [include_public, include_modules],
  dependencies : seal_rooms)
