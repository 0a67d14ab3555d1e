test('console login', python, args : [files('test_login.py'), exe_trilha], protocol : 'tap', suite : ['console'], depends : exe_trilha, timeout : 600)
