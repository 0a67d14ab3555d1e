registry_wraps = {'memory' : ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free']}
registry_sources = {'memory' : ['../../support/failing_heap.c']}
foreach name : ['acquire', 'apply', 'memory', 'shipped']
  test('registry ' + name, executable('test_registry_' + name, 'test_' + name + '.c', '../../support/memory_registry.c',
    registry_sources.get(name, []), link_args : registry_wraps.get(name, []),
    include_directories : include_directories('..'), dependencies : [dep_registry, dep_cmocka]), protocol : 'tap',
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_EXAMPLE_TYPES=' + meson.project_source_root() / 'examples' / 'types'],
    suite : name == 'acquire' ? ['registry', 'threads'] : 'registry')
endforeach
foreach store : ['sqlite', 'postgresql']
  test('registry-hazards-' + store, python, args : [files('test_hazards.py'), exe_trilha], protocol : 'tap', suite : 'registry', depends : exe_trilha,
    env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
