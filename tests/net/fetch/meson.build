test('fetch', executable('test_fetch', 'test_fetch.c', dependencies : [dep_fetch, dep_cmocka, dep_threads]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'http_proxy=http://127.0.0.1:1', 'https_proxy=http://127.0.0.1:1'], suite : 'fetch', timeout : 120)
