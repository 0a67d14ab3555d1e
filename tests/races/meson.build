# The bindings' own tests run cases.json too.
if stores_of_tests.contains('postgresql')
  test('races-pattern', python, args : [files('test_pattern.py'), exe_trilha], protocol : 'tap', suite : ['outbox', 'plain'], timeout : 120)
endif
