foreach store : stores_of_tests
  test('person-' + store, python, args : [files('test_subject_data.py'), exe_trilha], protocol : 'tap', suite : 'seal', depends : exe_trilha,
    env : ['TRILHA_TEST_STORE=' + store], timeout : 600, priority : 1)
  foreach name : ['completeness', 'early_backup', 'ledger', 'mentions', 'refusals', 'rehearsal', 'requests', 'resends']
    foreach suffix, part : parts[name == 'ledger' ? 2 : 1]
      test('person-' + name.replace('_', '-') + '-' + store + suffix, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap',
        suite : 'seal', depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=' + store], timeout : 600)
    endforeach
  endforeach
endforeach
test('person-api', python, args : [files('test_subject_api.py'), exe_trilha], protocol : 'tap', suite : 'seal', depends : exe_trilha,
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 600)
