if 'postgresql' in stores_of_tests
  foreach name : ['partition', 'live']
    test('partition-' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap', suite : ['partition', 'gcc'],
      env : ['TRILHA_TEST_STORE=postgresql'], timeout : 900)
  endforeach
  test('routines', python, args : [files('test_routines.py'), exe_trilha], protocol : 'tap', suite : ['partition', 'gcc'],
    env : ['TRILHA_TEST_STORE=postgresql'], timeout : 300)
endif
