# One suite, both stores: each program runs once on each.
test_store_fixture = static_library('test_store_fixture', '../support/sqlite_template.c', '../support/store_fixture.c', 'publishing.c',
  include_directories : [include_public, include_modules, include_directories('..')],
  dependencies : [dep_base, dep_cmocka, dep_sqlite, dep_pq, dep_threads])
dep_store_fixture = declare_dependency(link_with : test_store_fixture, include_directories : include_directories('..'),
  dependencies : [dep_trilha_static, dep_base, dep_cmocka, dep_sqlite, dep_pq, dep_threads])
stores_of_tests = ['sqlite', 'postgresql']
foreach name : ['publish', 'read', 'delivery', 'live']
  program = executable('test_conformance_' + name, 'test_' + name + '.c', dependencies : dep_store_fixture)
  foreach store : stores_of_tests
    test('conformance-' + name + '-' + store, program, protocol : 'tap', suite : ['conformance', 'threads'], timeout : 300,
      depends : comma_locale,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store, 'LOCPATH=' + comma_locale.full_path()])
  endforeach
  test('conformance-' + name + '-partitioned', program, protocol : 'tap', suite : ['partition', 'gcc'], timeout : 300, depends : comma_locale,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST_PARTITIONED=1', 'LOCPATH=' + comma_locale.full_path()])
endforeach
# Both stores in one program: the same requests, the same answers.
test('conformance-differential', executable('test_conformance_differential', 'test_differential.c', dependencies : dep_store_fixture),
  protocol : 'tap', suite : 'conformance', timeout : 300, env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
