test('errorcode map', executable('test_errorcode_map', 'test_map.c', dependencies : [dep_errorcode, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'errorcode')
