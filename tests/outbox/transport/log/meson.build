foreach name : ['bus', 'wrapped', 'heads']
  built = executable('test_transport_' + name, 'test_' + name + '.c', dependencies : [dep_transport, dep_relay_destination])
  foreach store : stores_of_tests
    test('transport-' + name + '-' + store, built, protocol : 'tap', suite : ['transport', 'threads'], timeout : 300,
      env : transport_env + ['TRILHA_TEST_STORE=' + store])
  endforeach
endforeach

test('transport-bus-erased', executable('test_transport_bus_erased', 'test_erased.c', dependencies : dep_transport), protocol : 'tap',
  suite : 'transport', timeout : 300, env : transport_env + ['TRILHA_TEST_STORE=sqlite'])
