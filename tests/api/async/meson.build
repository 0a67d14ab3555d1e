# On both stores; tests/conformance gives the fixture.
async_loop = static_library('test_async_loop', 'loop.c', dependencies : dep_store_fixture)
foreach name : ['publish', 'subscribe', 'consume', 'concurrency', 'outbox_only', 'exit']
  built = executable('test_async_' + name, 'test_' + name + '.c', link_with : async_loop, dependencies : dep_store_fixture)
  foreach store : stores_of_tests
    test('async-' + name + '-' + store, built, protocol : 'tap', suite : ['async', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
