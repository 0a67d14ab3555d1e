foreach store : stores_of_tests
  test('seal-' + store, python, args : [files('test_sealed.py'), exe_trilha], protocol : 'tap', suite : 'seal',
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600, priority : 1)
endforeach
