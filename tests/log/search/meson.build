foreach store : stores_of_tests
  test('search-' + store, python, args : [files('test_search.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['search'] : ['search', 'gcc'], env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  test('search-api-' + store, python, args : [files('test_api.py'), exe_trilha], protocol : 'tap', suite : 'search',
    env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
endforeach
if 'postgresql' in stores_of_tests
  test('search-index', python, args : [files('test_index.py'), exe_trilha], protocol : 'tap', suite : ['search', 'gcc'],
    env : ['TRILHA_TEST_STORE=postgresql'], timeout : 600)
endif
