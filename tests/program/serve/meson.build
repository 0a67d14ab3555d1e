# Black-box tests: the built program as a service, spoken to over loopback.
foreach store : ['sqlite', 'postgresql']
  # What sanitizers would find on the second store they find in the tests of its adapter.
  serve_suites = store == 'postgresql' ? ['serve'] : ['serve', 'plain']
  test('serve api ' + store, python, args : [files('test_api.py'), exe_trilha], protocol : 'tap', suite : serve_suites, depends : exe_trilha,
    env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  test('serve openapi ' + store, python, args : [files('test_openapi.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  foreach suffix, part : parts[2]
    test('serve alerts ' + store + suffix, python, args : [files('test_alerts.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
      depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=' + store], timeout : 300)
  endforeach
  foreach suffix, part : parts[2]
    test('serve health ' + store + suffix, python, args : [files('test_health.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
      depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=' + store], timeout : 600)
  endforeach
  test('serve tenants ' + store, python, args : [files('test_tenants.py'), exe_trilha], protocol : 'tap', suite : serve_suites, priority : 1,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  foreach suffix, part : parts[store == 'sqlite' ? 3 : 7]
    test('serve progress ' + store + suffix, python, args : [files('test_progress.py'), exe_trilha], protocol : 'tap', suite : ['serve', 'plain'],
      depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=' + store], timeout : 900)
  endforeach
  test('serve outboxes ' + store, python, args : [files('test_outboxes.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve outbox routes ' + store, python, args : [files('test_outbox_routes.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  test('serve outbox at once ' + store, python, args : [files('test_outbox_at_once.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['serve', 'threads'] : serve_suites, depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve service ' + store, python, args : [files('test_service.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve-without-log-' + store, python, args : [files('test_without_log.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  foreach suffix, part : parts[3]
    test('serve-deployments-' + store + suffix, python, args : [files('test_deployments.py'), exe_trilha], protocol : 'tap', suite : serve_suites, depends : exe_trilha, env : part + ['TRILHA_TEST_STORE=' + store], timeout : 600)
  endforeach
  test('serve-route-findings-' + store, python, args : [files('test_route_findings.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    priority : 1, depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 600)
  test('serve-operating-' + store, python, args : [files('test_operating.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve consumers ' + store, python, args : [files('test_consumers.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve reload ' + store, python, args : [files('test_reload.py'), exe_trilha], protocol : 'tap',
    suite : store == 'sqlite' ? ['serve', 'threads'] : serve_suites, depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve short ids ' + store, python, args : [files('test_short_ids.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve repairs ' + store, python, args : [files('test_repairs.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve-causes-' + store, python, args : [files('test_causes.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve words ' + store, python, args : [files('test_words.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve callback ' + store, python, args : [files('test_callback.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve field reports ' + store, python, args : [files('test_field_reports.py'), exe_trilha], protocol : 'tap', suite : serve_suites,
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
  test('serve unaudited ' + store, python, args : [files('test_unaudited.py'), exe_trilha], protocol : 'tap', suite : serve_suites + ['gcc'],
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
test('serve-declared', python, args : [files('test_declared.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  env : ['TRILHA_TEST_STORE=sqlite'], timeout : 300)
test('serve tls', python, args : [files('test_tls.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  timeout : 300)
test('serve jwks', python, args : [files('test_jwks.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  timeout : 300)
test('serve packaging', python, args : [files('test_packaging.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  timeout : 300)
test('serve proxy', python, args : [files('test_proxy.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  timeout : 300)
test('serve crowd', python, args : [files('test_crowd.py'), exe_trilha], protocol : 'tap', suite : ['serve', 'threads'], depends : exe_trilha,
  timeout : 300)
test('serve restart', python, args : [files('test_restart.py'), exe_trilha], protocol : 'tap', suite : ['serve', 'threads'], depends : exe_trilha,
  timeout : 300)
test('serve prometheus', python, args : [files('test_prometheus.py'), exe_trilha], protocol : 'tap', suite : 'serve', depends : exe_trilha,
  timeout : 300)
test('serve schemathesis', python, args : [files('test_schemathesis.py'), exe_trilha], protocol : 'tap', suite : 'serve', priority : 1, depends : exe_trilha,
  timeout : 600)
test('serve connections', python, args : [files('test_connections.py'), exe_trilha], protocol : 'tap', suite : ['serve', 'plain'],
  depends : exe_trilha, env : ['TRILHA_TEST_STORE=postgresql'], timeout : 300)
test('serve hung parts', python, args : [files('test_hung_parts.py'), exe_trilha, shared_module('hung_disk', 'hung_disk.c', 'fast_clock.c', override_options : 'b_sanitize=none')],
  protocol : 'tap', suite : ['serve', 'plain'], priority : 1, timeout : 900)
