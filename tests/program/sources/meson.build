test('cli_sources', python, args : [files('test_sources.py'), exe_trilha], protocol : 'tap', suite : 'cli',
  depends : exe_trilha, timeout : 600)
