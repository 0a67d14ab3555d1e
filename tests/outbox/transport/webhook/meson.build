test_webhook = executable('test_webhook', 'test_webhook.c', include_directories : include_tests,
  dependencies : [dep_transport_webhook, dep_cmocka, dep_curl])
test('webhook', test_webhook, protocol : 'tap', suite : ['webhook', 'threads'], env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
