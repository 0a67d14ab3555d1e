archive_twin = executable('twin', 'twin.c', include_directories : include_modules, dependencies : [dep_trilha_static, dep_threads])
foreach store : stores_of_tests
  test('archive-' + store, python, args : [files('test_archive.py'), exe_trilha, archive_twin], protocol : 'tap', suite : 'archive',
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-attachments-' + store, python, args : [files('test_attachments.py'), exe_trilha], protocol : 'tap', suite : ['archive', 'gcc'],
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-faults-' + store, python, args : [files('test_faults.py'), exe_trilha], protocol : 'tap', suite : ['archive', 'gcc'],
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-reads-' + store, python, args : [files('test_reads.py'), exe_trilha], protocol : 'tap', suite : 'archive',
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-place-' + store, python, args : [files('test_place.py'), exe_trilha], protocol : 'tap', suite : ['archive', 'gcc'],
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-service-' + store, python, args : [files('test_service.py'), exe_trilha], protocol : 'tap', suite : 'archive',
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
  test('archive-last-release-' + store, python, args : [files('test_last_release.py'), store, exe_trilha], protocol : 'tap', suite : ['archive', 'plain'],
    timeout : 900)
endforeach
test('archive-bucket', python, args : [files('test_bucket.py'), exe_trilha], protocol : 'tap', suite : 'archive',
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 900)
test('archive-s3', python, args : [files('test_s3.py'), exe_trilha], protocol : 'tap', suite : 'archive',
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 900, priority : 1)
foreach store : stores_of_tests + ['partitioned']
  test('archive-expiry-' + store, python, args : [files('test_expiry.py'), exe_trilha, archive_twin], protocol : 'tap', suite : 'archive',
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900)
endforeach
