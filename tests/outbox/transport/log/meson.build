transport_bus = executable('test_transport_bus', 'test_bus.c', dependencies : dep_transport)
foreach store : stores_of_tests
  test('transport-bus-' + store, transport_bus, protocol : 'tap', suite : ['transport', 'threads'], timeout : 300,
    env : transport_env + ['TRILHA_TEST_STORE=' + store])
endforeach

test('transport-bus-erased', executable('test_transport_bus_erased', 'test_erased.c', dependencies : dep_transport), protocol : 'tap',
  suite : 'transport', timeout : 300, env : transport_env + ['TRILHA_TEST_STORE=sqlite'])
