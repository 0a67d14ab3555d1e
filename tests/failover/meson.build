failover_service = executable('failover_service', 'service.c', dependencies : [dep_trilha_static, dep_pq, dep_threads],
  link_args : ['-Wl,--wrap=getaddrinfo'])
# It starts its own two servers and mostly waits for time-outs.
test('failover', python, args : [files('test_failover.py'), exe_trilha, failover_service], protocol : 'tap',
  suite : ['failover', 'threads'], timeout : 300, priority : 1)
test('connection-strings', python, args : [files('test_connection_strings.py'), exe_trilha], protocol : 'tap', suite : 'failover',
  timeout : 180)
test('connection-tls', python, args : [files('test_tls.py'), exe_trilha], env : own_server, protocol : 'tap', suite : ['failover', 'plain'],
  timeout : 180)
foreach name : ['standby', 'losses', 'hosted']
  test('failover-' + name, python, args : [files('test_@0@.py'.format(name)), exe_trilha, failover_service], protocol : 'tap',
    suite : 'failover', timeout : 300)
endforeach
