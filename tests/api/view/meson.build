# The renderers do not depend on the store, so SQLite is enough.
test('view_records', python, args : [files('test_records.py'), exe_trilha], protocol : 'tap', suite : 'serve',
  env : {'TRILHA_TEST_STORE' : 'sqlite'}, depends : exe_trilha, timeout : 600)
