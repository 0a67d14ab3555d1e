lib_base = static_library('trilha_base',
  files('aead.c', 'arena.c', 'assert.c', 'cause.c', is_windows ? 'child_unsupported.c' : 'child.c', 'clock.c', 'diagnostics.c', 'error.c', 'exit.c', 'fault.c', 'hash.c', 'idle.c', 'moment.c', 'owner_file.c', 'periodic.c', 'position_name.c', 'proxy.c', 'semver.c', 'short_id.c', 'store_url.c', 'suspects.c', 'table.c', 'text.c', 'timed.c', 'url_origin.c', 'url_pairs.c', 'uuid.c', 'wait.c'),
  c_args : hot_arguments, include_directories : [include_public, include_modules], link_with : lib_os, dependencies : [dep_threads, dep_crypto])
dep_base = declare_dependency(link_with : [lib_base, lib_os], include_directories : [include_public, include_modules],
  dependencies : [dep_threads, dep_crypto])
