test('audit', executable('test_audit', 'test_audit.c', dependencies : [dep_audit, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'audit')
test('audit-sql', python, args : [files('test_sql.py'), exe_trilha], protocol : 'tap', suite : ['audit', 'plain'], timeout : 180)
