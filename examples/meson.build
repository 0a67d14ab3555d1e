# One complete program per capability, built against the shared library as an embedder would, and run by a test that compares what
# each prints with expected/NAME.txt.
example_names = ['publish', 'publish_many', 'query', 'trace', 'replay', 'tail', 'registry', 'errors', 'subscribe', 'consumer', 'event_loop']
example_programs = []
foreach name : example_names
  example_programs += executable(name, name + '.c', dependencies : [dep_trilha, dep_threads])
endforeach
foreach name : ['batch', 'outbox', 'unit_of_work'] # with a connection of the application's own
  example_programs += executable(name, name + '.c', dependencies : [dep_trilha, dep_sqlite, dep_threads])
endforeach
foreach name : ['approval', 'purchase_order'] # on either database
  example_programs += executable(name, name + '.c', dependencies : [dep_trilha, dep_sqlite, dep_pq, dep_threads])
endforeach
foreach name : ['embed', 'handler']
  example_programs += executable(name, name + '.cc', dependencies : dep_trilha)
endforeach
if get_option('tests')
  test('examples', python, args : [files('../tests/examples/test_examples.py'), meson.current_build_dir()],
    depends : example_programs, protocol : 'tap', suite : 'examples')
  foreach name : ['approval', 'purchase_order'] # their transactions, two at once
    built = executable('test_' + name, '../tests/examples/test_' + name + '.c', dependencies : [dep_store_fixture, dep_threads])
    foreach store : stores_of_tests
      test('examples-' + name + '-' + store, built, protocol : 'tap', suite : 'examples', timeout : 120,
        env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
    endforeach
  endforeach
endif
