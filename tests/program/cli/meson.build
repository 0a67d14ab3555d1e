# Black-box tests: they run the built program as a person or another program would.
# These start the program hundreds of times, on code that other tests run under the sanitizers.
cli_on_gcc = ['consume', 'demo', 'environment', 'schema']
foreach name : ['usage', 'environment', 'audit', 'backup', 'errors', 'publish', 'events', 'consume', 'cursors', 'delivery', 'deploy', 'registry', 'schema', 'demo', 'manual', 'mistakes', 'moving', 'outage', 'outbox', 'postgres', 'upkeep', 'webhook']
  test('cli_' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap',
    suite : ['cli'] + (name in ['manual', 'mistakes'] ? ['plain'] : []) + (name in cli_on_gcc ? ['gcc'] : []),
    priority : name == 'consume' ? 1 : 0,
    depends : exe_trilha, timeout : 600)
endforeach
foreach store : ['sqlite', 'postgresql']
  test('cli_repeats_' + store, python, args : [files('test_repeats.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['cli'] : ['cli', 'plain'], env : ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
  test('cli_retry_' + store, python, args : [files('test_retry.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['cli'] : ['cli', 'plain'], env : ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
  foreach suffix, part : parts[2]
    test('cli_advice_' + store + suffix, python, args : [files('test_advice.py'), exe_trilha, libs_trilha.get_shared_lib()], protocol : 'tap',
      suite : ['cli', 'plain'], env : part + ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
  endforeach
  test('cli_registry_applied_' + store, python, args : [files('test_registry_applied.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['cli'] : ['cli', 'plain'], env : ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
  test('cli_shortcuts_' + store, python, args : [files('test_shortcuts.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['cli'] : ['cli', 'plain'], env : ['TRILHA_TEST_STORE=' + store], depends : exe_trilha, timeout : 300)
endforeach
foreach name : ['rules', 'rules_random', 'generators', 'typescript']
  test('cli_' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap',
    suite : ['cli'] + (name in ['generators', 'typescript'] ? ['processes'] : []), depends : exe_trilha, timeout : 600)
endforeach
