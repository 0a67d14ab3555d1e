test('cloudevent', executable('test_cloudevent', 'test_cloudevent.c', dependencies : [dep_cloudevent, dep_cmocka]),
  protocol : 'tap', suite : 'transport', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
