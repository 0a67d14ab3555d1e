test('otlp encode', executable('test_otlp_encode', 'test_encode.c', dependencies : [dep_otlp, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'otlp')
test_otlp_export = executable('test_otlp_export', 'test_export.c', 'collector.c', dependencies : [dep_store_fixture, dep_json],
  include_directories : [include_modules, include_tests])
foreach store : stores_of_tests
  test('otlp-export-' + store, test_otlp_export, protocol : 'tap', suite : ['otlp', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
test('otlp cli', python, args : [files('test_cli.py'), exe_trilha], protocol : 'tap', suite : 'otlp', depends : exe_trilha,
  timeout : 300)
