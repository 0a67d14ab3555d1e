# The console's routes, on a running server.
foreach store : ['sqlite', 'postgresql']
  foreach name : ['log', 'outbox', 'retries', 'rewind']
    test('browse ' + name + ' ' + store, python, args : [files('test_' + name + '.py'), exe_trilha], protocol : 'tap', depends : exe_trilha,
      suite : store == 'postgresql' ? ['serve'] : ['serve', 'plain'], env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  endforeach
endforeach
