sqlite_test_fixture = static_library('sqlite_test_fixture', 'sqlite_fixture.c', 'faulty_vfs.c',
  dependencies : [dep_store_sqlite, dep_cmocka])
foreach name : ['faults', 'log', 'migrations', 'no_loss', 'open', 'plans', 'replaced', 'wal', 'writers']
  test('store-sqlite-' + name,
    executable('test_store_sqlite_' + name, 'test_' + name + '.c', sqlite_migrations[1], sqlite_queries[1],
      link_with : sqlite_test_fixture, dependencies : [dep_store_sqlite, dep_cmocka, dep_dl],
      include_directories : [include_store_sqlite, include_tests]),
    protocol : 'tap', suite : 'store', timeout : 180,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()])
endforeach
test('store-sqlite-files', python, args : [files('test_files.py'), exe_trilha], protocol : 'tap', suite : 'store', depends : exe_trilha,
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 300)
test('store-sqlite-hosts', python, args : [files('test_hosts.py'), exe_trilha, os_faults], protocol : 'tap', suite : ['store', 'plain'],
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 120)
