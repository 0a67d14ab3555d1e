# Each target twice: with libFuzzer (-Dfuzz=true, clang; tools/fuzz runs them), else as a test that replays the kept inputs.
# libFuzzer starts with the same inputs under the sanitizers, so CI replays them with gcc.
fuzz_targets = {
  'timestamp' : 'base',
  'encoding' : 'base',
  'pattern' : 'schema',
  'json' : 'json',
  'json_layout' : 'json',
  'number' : 'json',
  'schema' : 'schema',
  'verdict' : 'schema',
  'redaction' : 'redaction',
  'rules' : 'redaction',
  'yaml' : 'yaml',
  'config' : 'config',
  'query' : 'http',
  'token' : 'access',
  'jwks' : 'access',
  'forwarded' : 'access',
  'signature' : 'access',
  'publish' : 'cli',
  'rows' : 'json',
  'parquet' : 'parquet',
  'cloudevent' : 'consumer',
}
# What a target needs beside its room.
fuzz_sources = {
  'schema' : schema_reference,
  'verdict' : [schema_reference, schema_sketch],
  'publish' : files('store.c'),
  'rows' : files('store.c'),
}
# Whole paths, on a store of their own.
fuzz_libraries = {
  'publish' : [dep_trilha_static, dep_json],
  'rows' : [dep_trilha_static, dep_sqlite],
}
foreach name, room : fuzz_targets
  sources = [files('fuzz_' + name + '.c'), fuzz_sources.get(name, [])]
  if get_option('fuzz')
    executable('fuzz_' + name, sources, files('engine.c'), dependencies : [get_variable('dep_' + room), fuzz_libraries.get(name, [])],
      include_directories : include_tests, link_args : ['-fsanitize=fuzzer'])
  else
    test('fuzz_' + name, executable('fuzz_' + name, sources, files('replay.c'), dependencies : [get_variable('dep_' + room), fuzz_libraries.get(name, [])],
      include_directories : include_tests), args : meson.current_source_dir() / 'corpus' / name, protocol : 'tap', suite : ['fuzz', 'gcc'])
  endif
endforeach
