test('eventlog', executable('test_eventlog_append', 'test_append.c', dependencies : [dep_eventlog, dep_cmocka]),
  protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['eventlog', 'threads'])
test('eventlog-read-ahead', executable('test_eventlog_read_ahead', 'test_read_ahead.c', dependencies : [dep_eventlog, dep_cmocka]),
  protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['eventlog', 'threads'])
