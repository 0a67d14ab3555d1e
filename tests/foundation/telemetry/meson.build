foreach name : ['trace', 'spans', 'measure']
  test('telemetry ' + name, executable('test_telemetry_' + name, 'test_' + name + '.c', dependencies : [dep_telemetry, dep_cmocka, dep_threads]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['telemetry', 'threads'])
endforeach
