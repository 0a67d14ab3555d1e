test('yaml', executable('test_yaml', 'test_yaml.c', dependencies : [dep_yaml, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'config')
