test('console login', python, args : [files('test_login.py'), exe_trilha], protocol : 'tap', suite : ['console'], depends : exe_trilha, timeout : 600)
test('console login postgresql', python, args : [files('test_login.py'), exe_trilha], protocol : 'tap', suite : ['console', 'plain'], depends : exe_trilha, timeout : 600,
  env : ['TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST=every_instance'])
test('console-pages-sources', python, args : [files('test_pages.py'), exe_trilha, 'sources'], protocol : 'tap', suite : ['console', 'processes'], timeout : 600)
test('console repairs', python, args : [files('test_repairs.py'), exe_trilha], protocol : 'tap', suite : ['console', 'processes'], depends : exe_trilha,
  timeout : 600)
test('console storage', python, args : [files('test_storage.py'), exe_trilha], protocol : 'tap', suite : ['console', 'processes'], timeout : 600)
foreach store : ['sqlite', 'postgresql']
  foreach group : ['actions', 'reading', 'operating']
    test('console-pages-@0@-@1@'.format(group, store), python, args : [files('test_pages.py'), exe_trilha, group], protocol : 'tap',
      suite : ['console', 'processes'], env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  endforeach
  test('console-screens-' + store, python, args : [files('test_screens.py'), exe_trilha], protocol : 'tap', suite : ['console', 'processes'], priority : 1,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  foreach name : ['results', 'selections']
    test('console-@0@-@1@'.format(name, store), python, args : [files('test_results.py'), exe_trilha, name + '.mjs'], protocol : 'tap',
      suite : ['console', 'processes'], depends : exe_trilha, timeout : 600, env : ['TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
