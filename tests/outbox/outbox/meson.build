# On both stores; tests/conformance gives the fixture.
test_outbox_producer = static_library('test_outbox_producer', 'producer.c', dependencies : dep_store_fixture)
dep_outbox_producer = declare_dependency(link_with : test_outbox_producer, dependencies : dep_store_fixture)
test_outbox = executable('test_outbox', 'test_outbox.c', dependencies : dep_outbox_producer)
foreach store : stores_of_tests
  test('outbox-' + store, test_outbox, protocol : 'tap', suite : ['outbox', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
# inbox counts pages, and other tests' DDL would make its session read the catalogs again.
foreach name : ['operator', 'clauses', 'inbox', 'inbox_doors', 'hostile', 'routing', 'declare', 'lineages', 'recurring']
  built = executable('test_outbox_' + name, 'test_' + name + '.c', dependencies : dep_outbox_producer)
  foreach store : stores_of_tests
    test('outbox-' + name + '-' + store, built, protocol : 'tap', suite : 'outbox', timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store] + (name == 'inbox' and store == 'postgresql' ? own_server : []))
  endforeach
endforeach
foreach name : ['upkeep', 'purge']
  built = executable('test_outbox_' + name, 'test_' + name + '.c', dependencies : [dep_outbox_producer, dep_threads])
  foreach store : stores_of_tests
    test('outbox-' + name + '-' + store, built, protocol : 'tap', suite : ['outbox', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
test('outbox-table', python, args : files('test_table.py'), protocol : 'tap', suite : 'outbox')
foreach store : stores_of_tests
  test('outbox-schema-' + store, python, args : [files('test_schema.py'), exe_trilha], protocol : 'tap', suite : ['outbox', 'gcc'],
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 120)
endforeach
foreach store : stores_of_tests
  test('outbox-sql-' + store, python, args : [files('test_sql.py'), store, exe_trilha], protocol : 'tap', suite : ['outbox', 'plain'], timeout : 300)
endforeach
if stores_of_tests.contains('postgresql')
  test('outbox-save', python, args : [files('test_save.py'), exe_trilha], protocol : 'tap', suite : ['outbox', 'plain'], timeout : 300)
endif
