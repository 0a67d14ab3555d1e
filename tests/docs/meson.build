# What the pages print, typed on both stores.
foreach store : stores_of_tests
  foreach suffix, part : parts[2]
    test('docs-commands-' + store + suffix, python, args : [files('test_commands.py'), exe_trilha], protocol : 'tap', suite : ['docs', 'plain'], depends : exe_trilha,
      env : part + ['TRILHA_TEST_STORE=' + store], timeout : 900)
  endforeach
endforeach
test('docs-readme', python, args : files('test_readme.py'), protocol : 'tap', suite : 'docs')
test('docs-reference', python, args : files('test_reference.py'), protocol : 'tap', suite : ['docs', 'plain'])
