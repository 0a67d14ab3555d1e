person_modules = [dep_base, dep_json, dep_store, dep_redaction, dep_eventlog, dep_seal, dep_bus, dep_outbox]
lib_person = static_library('trilha_person', files('attribute.c', 'events.c', 'mentions.c', 'messages.c', 'person.c', 'record.c'),
  include_directories : [include_public, include_modules], dependencies : person_modules)
