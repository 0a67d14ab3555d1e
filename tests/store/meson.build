test('store', executable('test_store_colony', 'test_colony.c', dependencies : [dep_store, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'store')
test('store-statements', python, args : [files('test_statements.py'), exe_trilha], protocol : 'tap', suite : ['store', 'plain'], timeout : 300)
test('store-watcher', executable('test_store_watcher', 'test_watcher.c', dependencies : [dep_store, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'store')
store_questions = executable('test_store_questions', 'test_questions.c', dependencies : dep_outbox_producer)
foreach name, store : {'sqlite' : 'sqlite', 'postgresql' : 'postgresql', 'partitioned' : 'postgresql'}
  test('store-questions-' + name, store_questions, protocol : 'tap', suite : 'store', timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store] + (name == 'partitioned' ? ['TRILHA_TEST_PARTITIONED=1'] : []))
endforeach
