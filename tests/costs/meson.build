# Counts, not times: what must not grow unnoticed. What takes time is measured by `make bench`.
costs_batches = executable('test_costs_batches', 'test_batches.c', 'backlog.c', dependencies : dep_outbox_producer)
costs_wire = executable('test_costs_wire', 'test_wire.c', dependencies : [dep_outbox_producer, dep_pq, dep_threads, dep_dl],
  export_dynamic : true)
costs_waiting = executable('test_costs_waiting', 'test_waiting.c', dependencies : [dep_outbox_producer, dep_pq, dep_threads, dep_dl],
  export_dynamic : true)
foreach name, program : {'batches' : costs_batches, 'wire' : costs_wire, 'waiting' : costs_waiting}
  test('costs-' + name, program, protocol : 'tap', suite : ['costs', 'plain'], timeout : 300, priority : 1,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=postgresql'] + own_server)
endforeach
costs_tenants = executable('test_costs_tenants', 'test_tenants.c', 'backlog.c', dependencies : [dep_outbox_producer, dep_policy, dep_pq, dep_sqlite, dep_dl],
  export_dynamic : true)
foreach store : stores_of_tests
  test('costs-tenants-' + store, costs_tenants, protocol : 'tap', suite : ['costs', 'plain'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
# Sanitizers would count themselves.
if get_option('b_sanitize') == 'none'
  costs_build = '-O@0@'.format(get_option('optimization')) + (get_option('fault_points') ? ' with fault points' : '')
  costs_publish = executable('publish_cost', 'publish_cost.c', dependencies : [dep_bus, dep_telemetry], override_options : ['b_lto=false'],
    c_args : '-DTRILHA_BUILD="' + costs_build + '"', link_args : ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc'])
  test('costs-registry', python, args : [files('test_registry.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'], depends : exe_trilha,
    timeout : 600, priority : 1)
  test('costs-publish', python, args : [files('test_publish.py'), costs_publish], protocol : 'tap', suite : ['costs', 'plain'], timeout : 300)
  test('costs-pages', python, args : [files('test_pages.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'], timeout : 300)
endif
foreach store : ['sqlite', 'postgresql']
  test('costs-outbox-history-' + store, python, args : [files('test_outbox_history.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'],
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
if get_option('b_sanitize') == 'none'
  costs_vm_steps = shared_module('vm_steps', 'vm_steps.c', dependencies : [dep_sqlite, dep_dl])
  foreach store : ['sqlite', 'postgresql']
    test('costs-history-' + store, python, args : [files('test_history.py'), exe_trilha, costs_vm_steps], protocol : 'tap', suite : ['costs', 'plain'],
      env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
    test('costs-backlog-' + store, python, args : [files('test_backlog.py'), exe_trilha, costs_vm_steps], protocol : 'tap', suite : ['costs', 'plain'],
      env : ['TRILHA_TEST_STORE=' + store], timeout : 300, priority : 1)
  endforeach
endif
foreach store : ['sqlite', 'partitioned']
  test('costs-sizing-' + store, python, args : [files('test_sizing.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'],
    env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
foreach store : ['sqlite', 'postgresql']
  test('costs-transition-' + store, python, args : [files('test_transition.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'],
    depends : exe_trilha, env : ['TRILHA_TEST_STORE=' + store], timeout : 300)
endforeach
test('costs-declaration', python, args : [files('test_declaration.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'],
  depends : exe_trilha, env : ['TRILHA_TEST_STORE=postgresql'], timeout : 300)
test('costs-enqueue', python, args : [files('test_enqueue.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'], timeout : 300)
test('costs-repairs-postgresql', python, args : [files('test_repairs.py'), exe_trilha], protocol : 'tap', suite : ['costs', 'plain'],
  depends : exe_trilha, env : ['TRILHA_TEST_STORE=postgresql'], timeout : 300)
