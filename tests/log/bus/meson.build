test('bus', executable('test_bus_columns', 'test_columns.c', dependencies : [dep_bus, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'bus')
test('bus-turns', executable('test_bus_turns', 'test_turns.c', dependencies : [dep_bus, dep_cmocka, dep_threads]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['bus', 'threads'], timeout : 120)
