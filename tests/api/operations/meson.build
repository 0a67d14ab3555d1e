foreach store : ['sqlite', 'postgresql']
  test('operations-' + store, python, args : [files('test_operations.py'), exe_trilha, libs_trilha.get_shared_lib()],
    protocol : 'tap', suite : ['serve', 'plain'], env : ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
endforeach
