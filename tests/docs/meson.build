# What the pages print, typed on both stores.
foreach store : stores_of_tests
  test('docs-commands-' + store, python, args : [files('test_commands.py'), exe_trilha], protocol : 'tap', suite : ['docs', 'plain'], depends : exe_trilha,
    env : ['TRILHA_TEST_STORE=' + store], timeout : 900, priority : 1)
endforeach
test('docs-readme', python, args : files('test_readme.py'), protocol : 'tap', suite : 'docs')
test('docs-reference', python, args : files('test_reference.py'), protocol : 'tap', suite : ['docs', 'plain'])
