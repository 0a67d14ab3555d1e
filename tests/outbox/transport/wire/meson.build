test('transport-wire', executable('test_transport_wire', 'test_wire.c', dependencies : [dep_transport_wire, dep_cmocka]),
  protocol : 'tap', suite : 'transport', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
