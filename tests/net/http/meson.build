foreach name : ['query', 'server']
  test('http ' + name, executable('test_http_' + name, 'test_' + name + '.c', dependencies : [dep_http, dep_cmocka]), protocol : 'tap',
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'http', timeout : 120)
endforeach
