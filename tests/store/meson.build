test('store', executable('test_store_colony', 'test_colony.c', dependencies : [dep_store, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'store')
test('store-statements', python, args : [files('test_statements.py'), exe_trilha], protocol : 'tap', suite : ['store', 'plain'], timeout : 300)
