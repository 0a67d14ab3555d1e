# Black-box tests: they run the built program as a person or another program would.
foreach name : ['usage', 'environment', 'audit', 'backup', 'errors', 'publish', 'events', 'consume', 'cursors', 'delivery', 'registry', 'schema', 'demo', 'manual', 'mistakes', 'moving', 'outage', 'outbox', 'postgres', 'upkeep', 'webhook']
  test('cli_' + name, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap',
    suite : ['cli'] + {'manual' : ['plain'], 'mistakes' : ['plain'], 'environment' : ['gcc']}.get(name, []), priority : name == 'consume' ? 1 : 0,
    depends : exe_trilha, timeout : 600)
endforeach
