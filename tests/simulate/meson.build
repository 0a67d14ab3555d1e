# The simulator's kept histories and controls: see README.md.
# On a shared server, another test could create the cluster-wide roles midway, and doctor would report their missing privileges.
foreach store : stores_of_tests
  foreach suffix, part : parts[store == 'sqlite' ? 9 : 4]
    test('simulate-' + store + suffix, python, args : [files('test_simulate.py'), exe_trilha, node_addon], protocol : 'tap',
      suite : ['simulate', 'processes'], timeout : 900, env : part + ['TRILHA_TEST_STORE=' + store] + (store == 'postgresql' ? own_server : []))
  endforeach
endforeach
