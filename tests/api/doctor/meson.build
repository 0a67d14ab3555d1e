test('doctor', python, args : [files('test_doctor.py'), exe_trilha], protocol : 'tap', suite : ['doctor'], depends : exe_trilha, timeout : 600)
