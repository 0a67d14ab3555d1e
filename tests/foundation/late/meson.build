test('late', executable('test_late', 'test_late.c', dependencies : [dep_late, dep_cmocka, dep_threads], export_dynamic : true), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['late', 'threads'])
test('late mapped', python, args : [files('test_mapped.py'), exe_trilha], protocol : 'tap', suite : ['late', 'plain'], depends : exe_trilha,
  timeout : 300)
test('late carried', python, args : [files('test_carried.py'), exe_trilha], protocol : 'tap', suite : ['late', 'plain'], timeout : 120)
