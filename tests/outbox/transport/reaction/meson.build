# On both stores; tests/outbox/relay gives the relay's options, tests/outbox/outbox the producer.
foreach name, program : {'reaction' : 'test_reaction', 'reaction-scope' : 'test_scope', 'reaction-batches' : 'test_batches',
    'reaction-timeout' : 'test_timeout'}
  built = executable(program, program + '.c', dependencies : dep_relay_destination)
  foreach store : stores_of_tests
    test(name + '-' + store, built, protocol : 'tap', suite : ['reaction', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
test('reaction-handle', executable('test_handle', 'test_handle.c', dependencies : dep_relay_destination), protocol : 'tap', suite : ['reaction', 'threads'],
  timeout : 300, env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=sqlite'])
test('reaction-pooler', executable('test_pooler', 'test_pooler.c', dependencies : dep_relay_destination),
  protocol : 'tap', suite : 'reaction', timeout : 300,
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()])
