transport_program = executable('test_transport_program', 'test_program.c', dependencies : dep_transport)
foreach form : ['exec', 'stdout']
  test('transport-' + form, transport_program, protocol : 'tap', suite : 'transport', depends : exe_trilha, timeout : 300,
    env : transport_env + ['TRILHA_TEST_TRANSPORT=' + form])
endforeach
