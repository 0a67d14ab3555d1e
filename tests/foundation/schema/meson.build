schema_env = {'CMOCKA_MESSAGE_OUTPUT' : 'TAP', 'TRILHA_SHARED' : meson.project_source_root() / '..' / 'shared'}
schema_wraps = {'memory' : ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free']}
# The slow evaluator that the engine is held against, and what draws schemas; fuzz targets use them too.
schema_reference = files('reference.c', 'reference_place.c')
schema_sketch = files('sketch.c')
schema_sources = {
  'suite' : files('suite.c'),
  'reference' : [files('suite.c'), schema_reference, schema_sketch],
}
foreach name : ['suite', 'reference', 'verdicts', 'report', 'annotate', 'hostile', 'compile', 'memory']
  test('schema_' + name, executable('test_schema_' + name, 'test_' + name + '.c', 'schema_test.c',
    schema_sources.get(name, []), dependencies : [dep_schema, dep_cmocka], link_args : schema_wraps.get(name, [])), protocol : 'tap', env : schema_env,
    suite : ['schema'] + {'reference' : ['plain'], 'verdicts' : ['gcc']}.get(name, []), timeout : 120) # fuzz_verdict asks the same under the sanitizers
endforeach

# The inside of the room: patterns and formats.
foreach name : ['pattern', 'pattern_ways', 'pattern_agreement', 'format']
  test('schema_' + name, executable('test_schema_' + name, 'test_' + name + '.c',
    dependencies : [dep_schema, dep_cmocka, dep_threads]), protocol : 'tap', env : schema_env, timeout : 120,
    suite : name == 'pattern_ways' ? ['schema', 'gcc'] : 'schema') # it bounds CPU time
endforeach

# Patterns against the regular expressions of ECMAScript itself.
pattern_probe = executable('pattern_probe', 'pattern_probe.c', dependencies : dep_schema)
test('schema_pattern_peer', python, args : [files('peer_pattern.py'), pattern_probe, files('peer_pattern.mjs')], protocol : 'tap',
  suite : 'schema', timeout : 120)
