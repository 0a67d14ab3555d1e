# On both stores; tests/conformance gives the fixture.
foreach name, program : {'consumer' : 'test_consumer', 'consumer-crash' : 'test_crash', 'consumer-handover' : 'test_handover',
    'consumer-batch' : 'test_batch', 'consumer-guarantees' : 'test_guarantees'}
  built = executable(program, program + '.c', dependencies : dep_store_fixture)
  foreach store : stores_of_tests
    test(name + '-' + store, built, protocol : 'tap', timeout : 300, # the handover's bound on resident memory holds only without a sanitizer
      suite : ['consumer', name == 'consumer-handover' ? 'gcc' : 'threads'],
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
foreach name : ['concurrency', 'flush', 'recovery', 'retry', 'timeout']
  built = executable('test_' + name, 'test_' + name + '.c', dependencies : dep_store_fixture)
  foreach store : stores_of_tests
    test('consumer-' + name + '-' + store, built, protocol : 'tap', suite : ['consumer', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
