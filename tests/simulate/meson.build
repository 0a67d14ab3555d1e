# The simulator's kept histories, fixed seeds and controls: see README.md.
foreach store : stores_of_tests
  test('simulate-' + store, python, args : [files('test_simulate.py'), exe_trilha, node_addon], protocol : 'tap',
    suite : ['simulate', 'processes'], timeout : 900, priority : 1, env : ['TRILHA_TEST_STORE=' + store])
endforeach
