test('policy', executable('test_policy', 'test_policy.c', 'world.c', dependencies : [dep_policy, dep_cmocka]),
  protocol : 'tap', suite : ['policy', 'plain'], timeout : 300, env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
