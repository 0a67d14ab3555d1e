# tests/program/serve tests the routes in the service, and tests/mounted in applications. This one also runs under the sanitizers.
console_job_test = executable('test_console_job', 'test_console_job.c', '../async/application.c', link_with : async_loop,
  dependencies : dep_outbox_producer)
foreach store : stores_of_tests
  test('console-job-' + store, console_job_test, protocol : 'tap', suite : ['async', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
