# On both stores; the faults on SQLite have a case that no sanitizer can run.
test_unit_session = static_library('test_unit_session', 'session.c', dependencies : dep_outbox_producer)
dep_unit_session = declare_dependency(link_with : test_unit_session, dependencies : dep_outbox_producer)
unit_of_work_tests = {
  'unit-of-work' : executable('test_unit_of_work', 'test_unit_of_work.c', dependencies : dep_unit_session),
  'unit-of-work-calls' : executable('test_unit_of_work_calls', 'test_calls.c', dependencies : dep_unit_session),
  'unit-of-work-model' : executable('test_unit_of_work_model', 'test_model.c', dependencies : dep_unit_session),
  'unit-of-work-faults' : executable('test_unit_of_work_faults', 'test_faults.c', '../../store/postgres/relay.c',
    '../../store/sqlite/faulty_vfs.c', dependencies : [dep_unit_session, cc.find_library('dl', required : false)]),
  'unit-of-work-memory' : executable('test_unit_of_work_memory', 'test_memory.c', '../../support/failing_heap.c',
    dependencies : dep_unit_session, link_args : ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc',
      '-Wl,--wrap=free', '-Wl,--wrap=strdup', '-Wl,--wrap=strndup', '-Wl,--wrap=realpath',
      '-Wl,--wrap=backtrace_symbols']),
}
foreach name, program : unit_of_work_tests
  foreach store : stores_of_tests
    test(name + '-' + store, program, protocol : 'tap', timeout : 300,
      suite : ['outbox', 'threads'] + (name == 'unit-of-work-faults' and store == 'sqlite' ? ['gcc'] : []),
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
