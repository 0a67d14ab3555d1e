# The suite itself knows the public headers alone: README.md.
transport_conformance = static_library('transport_conformance', 'conformance.c', 'cases.c', include_directories : include_public,
  dependencies : [dep_cmocka, dep_sqlite, dep_threads])
dep_transport = declare_dependency(link_with : transport_conformance, dependencies : dep_outbox_producer)
transport_env = ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_PROGRAM=' + exe_trilha.full_path()]
transport_plain = executable('test_transport_plain', 'test_plain.c', 'plain.c', dependencies : dep_transport)
foreach form : ['send', 'begin']
  test('transport-' + form, transport_plain, protocol : 'tap', suite : ['transport', 'threads'], timeout : 300,
    env : transport_env + ['TRILHA_TEST_TRANSPORT=' + form])
endforeach
test('transport-controls', executable('test_transport_controls', 'test_controls.c', 'plain.c', dependencies : dep_transport),
  protocol : 'tap', suite : ['transport', 'threads'], timeout : 300, env : transport_env)
# Those that Trilha has.
test('transport-webhook', executable('test_transport_webhook', 'test_webhook.c', dependencies : dep_transport),
  protocol : 'tap', suite : ['transport', 'threads'], timeout : 300, env : transport_env)
transport_memory = executable('test_transport_memory', 'test_memory.c', dependencies : dep_transport)
foreach store : stores_of_tests
  test('transport-memory-' + store, transport_memory, protocol : 'tap', suite : ['transport', 'threads'], timeout : 300,
    env : transport_env + ['TRILHA_TEST_STORE=' + store])
endforeach
subdir('exec')
subdir('kafka')
subdir('log')
subdir('reaction')
subdir('webhook')
subdir('wire')
