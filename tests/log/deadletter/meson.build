foreach name, program : {'deadletter' : 'scrub', 'deadletter gauge' : 'gauge'}
  test(name, executable('test_deadletter_' + program, 'test_' + program + '.c', dependencies : [dep_deadletter, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'deadletter')
endforeach
