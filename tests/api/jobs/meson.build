jobs_test = executable('test_jobs', 'test_call.c', link_with : async_loop, dependencies : dep_store_fixture)
foreach store : stores_of_tests
  test('jobs-' + store, jobs_test, protocol : 'tap', suite : ['async', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
