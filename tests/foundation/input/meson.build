test('input_records', executable('test_input_records', 'test_records.c', dependencies : [dep_input, dep_cmocka]),
  protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'input')
# Black-box tests. `sizes` runs the program under valgrind and an address-space limit, which sanitizers do not survive.
foreach name : ['files', 'times', 'configuration'] + (get_option('b_sanitize') == 'none' ? ['sizes'] : [])
  test('input_' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap',
    suite : ['input'] + (name == 'sizes' ? ['plain'] : []), depends : exe_trilha, timeout : 600)
endforeach
