# One program per source; fault points are tested where they are compiled in.
foreach name : ['text', 'clock', 'ids', 'hash', 'diagnostics', 'periodic']
  test('base_' + name, executable('test_base_' + name, 'test_' + name + '.c', dependencies : [dep_base, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'base')
endforeach
if get_option('fault_points')
  test('base_fault', executable('test_base_fault', 'test_fault.c', dependencies : [dep_base, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'base')
endif
