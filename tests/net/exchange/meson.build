test('http query', executable('test_http_query', 'test_query.c', dependencies : [dep_exchange, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'http', timeout : 120)
