# The renderers do not depend on the store, so SQLite is enough.
test('view_records', python, args : [files('test_records.py'), exe_trilha], protocol : 'tap', suite : 'serve',
  env : {'PYTHONPATH' : meson.project_source_root() / 'tests/program/serve', 'TRILHA_TEST_STORE' : 'sqlite'}, depends : exe_trilha, timeout : 600)
