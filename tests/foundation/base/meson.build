# One program per source; fault points are tested where they are compiled in.
foreach name : ['text', 'clock', 'ids', 'hash', 'diagnostics', 'periodic']
  test('base_' + name, executable('test_base_' + name, 'test_' + name + '.c', dependencies : [dep_base, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'base')
endforeach
test('base_suspects', executable('test_base_suspects', 'test_suspects.c', dependencies : [dep_base, dep_cmocka], link_args : ['-Wl,--wrap=clock_gettime']),
  protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'base')
if get_option('fault_points')
  test('base_fault', executable('test_base_fault', 'test_fault.c', dependencies : [dep_base, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'base')
endif
