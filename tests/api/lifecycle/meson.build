test_lifecycle_api = executable('test_lifecycle_api', 'test_api.c', dependencies : dep_outbox_producer,
  link_args : ['-Wl,--wrap=clock_gettime'])
foreach store : stores_of_tests
  test('lifecycle-api-' + store, test_lifecycle_api, protocol : 'tap', suite : 'lifecycle', timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  test('lifecycle-restore-' + store, python, args : [files('test_restore.py'), exe_trilha], protocol : 'tap', suite : 'lifecycle',
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  test('lifecycle-late-' + store, python, args : [files('test_late.py'), exe_trilha], protocol : 'tap', suite : 'lifecycle',
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  foreach name : ['resend', 'backfill', 'copy', 'inherited', 'new_destination', 'delayed', 'retention', 'planned']
    test('lifecycle-' + name.replace('_', '-') + '-' + store, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap', suite : 'lifecycle',
      depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  endforeach
  test('lifecycle-old-backup-' + store, python, args : [files('test_old_backup.py'), store, exe_trilha], protocol : 'tap', suite : 'lifecycle',
    depends : exe_trilha, timeout : 600)
  # The drill starts its own PostgreSQL server.
  test('lifecycle-drill-' + store, python, args : [files('drill.py'), exe_trilha, '--store', store, '--messages', '40', '--controls'],
    suite : ['lifecycle', 'plain'], depends : exe_trilha, timeout : 600)
endforeach
# Each starts its own PostgreSQL server and PgBouncer.
test('lifecycle-unattended', python, args : [files('test_unattended.py'), exe_trilha], protocol : 'tap', suite : ['lifecycle', 'plain'],
  depends : exe_trilha, timeout : 600, priority : 1)
test('lifecycle-old-sessions', python, args : [files('test_old_sessions.py'), exe_trilha], protocol : 'tap', suite : ['lifecycle', 'plain'],
  depends : exe_trilha, timeout : 300)
foreach suffix, part : parts[3]
  test('lifecycle-addresses' + suffix, python, args : [files('test_addresses.py'), exe_trilha], protocol : 'tap', suite : ['lifecycle', 'plain'],
    depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=postgresql'], timeout : 600)
endforeach
