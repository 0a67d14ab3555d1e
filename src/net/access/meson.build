access_rooms = [dep_base, dep_input, dep_json, dep_threads, dep_crypto]
lib_access = static_library('trilha_access',
  files('algorithms.c', 'client_certificate.c', 'issue.c', 'keys.c', 'network.c', 'rate.c', 'signature.c', 'token.c', 'verified.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], dependencies : access_rooms)
dep_access = declare_dependency(link_with : lib_access, include_directories : [include_public, include_modules],
  dependencies : access_rooms)
