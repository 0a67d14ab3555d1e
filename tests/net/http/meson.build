test('http server', executable('test_http_server', 'test_server.c', dependencies : [dep_http, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'http', timeout : 120)
