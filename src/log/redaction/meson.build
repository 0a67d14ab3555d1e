redaction_rooms = [dep_base, dep_input, dep_json, dep_schema, dep_utf8proc]
lib_redaction = static_library('trilha_redaction',
  files('branches.c', 'check.c', 'damaged_id.c', 'explain.c', 'explain_json.c', 'position.c',
    'lookup.c',
    'keyring.c', 'keyring_file.c', 'keyring_text.c', 'nfc.c', 'options.c', 'redact.c', 'rule.c', 'subjects.c', 'token.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : redaction_rooms)
dep_redaction = declare_dependency(link_with : lib_redaction, include_directories : [include_public, include_modules],
  dependencies : redaction_rooms)
