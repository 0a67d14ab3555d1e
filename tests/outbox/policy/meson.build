test('policy', executable('test_policy', 'test_policy.c', 'world.c', dependencies : [dep_policy, dep_cmocka]),
  protocol : 'tap', suite : ['policy', 'plain'], timeout : 300, env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
foreach store : stores_of_tests
  foreach suffix, part : parts[2]
    test('policy-workers-' + store + suffix, python, args : [files('test_workers.py'), store, exe_trilha], protocol : 'tap', suite : ['policy'], timeout : 900, env : part)
  endforeach
  test('policy-crash-loops-' + store, python, args : [files('test_crash_loops.py'), store, exe_trilha], protocol : 'tap', suite : ['policy'], timeout : 900,
    priority : 1)
endforeach
test('policy-schedule', executable('test_schedule', 'test_schedule.c', dependencies : [dep_policy, dep_cmocka]),
  protocol : 'tap', suite : ['policy', 'plain'], env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
test('policy-batching', executable('test_batching', 'test_batching.c', dependencies : [dep_policy, dep_cmocka]),
  protocol : 'tap', suite : ['policy', 'plain'], env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
