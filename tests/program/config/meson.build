test('config settings', executable('test_config_settings', 'test_settings.c', dependencies : [dep_config, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'config')
