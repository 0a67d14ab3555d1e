foreach name : ['network', 'rate', 'signature', 'token']
  test('access ' + name, executable('test_access_' + name, 'test_' + name + '.c', dependencies : [dep_access, dep_crypto, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'access')
endforeach
