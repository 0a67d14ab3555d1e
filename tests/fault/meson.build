# Processes that pause, die and race, and a checker over what they were told: README.md. Needs tests/conformance for its
# fixture and tests/store/postgres for its relay. Most of their time they wait: they may run beside others.
fault_history = static_library('fault_history', 'history.c', dependencies : dep_store_fixture)
fault_effects = static_library('fault_effects', 'effects.c', link_with : fault_history, dependencies : dep_outbox_producer)
# What runs threads goes under the thread sanitizer too; what only starts processes, and takes its time, under none.
fault_threaded = ['gap', 'kill', 'handlers', 'idle']
fault_processes = ['steps', 'stop']
foreach name : fault_threaded + fault_processes + ['canaries']
  program = executable('test_fault_' + name, 'test_' + name + '.c', link_with : fault_history, dependencies : dep_outbox_producer)
  foreach store : stores_of_tests
    test('fault-' + name + '-' + store, program, protocol : 'tap',
      suite : ['fault'] + (name in fault_threaded ? ['threads'] : []) + (name in fault_processes ? ['processes'] : []), timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store] + (store == 'postgresql' and name in ['idle', 'canaries'] ? own_server : []))
  endforeach
endforeach
# On a server of its own, which it kills.
test('fault-server',
  executable('test_fault_server', 'test_server.c', 'server.c', link_with : [fault_effects, fault_history, postgres_test_fixture],
    dependencies : dep_outbox_producer),
  protocol : 'tap', suite : ['fault', 'processes'], timeout : 300, priority : 1,
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()])
# The relay and the memory transport: killed, stopped, cut off.
fault_relay = executable('test_fault_relay', 'test_relay.c', link_with : [fault_effects, fault_history], dependencies : dep_outbox_producer)
foreach store : stores_of_tests
  test('fault-relay-' + store, fault_relay, protocol : 'tap', suite : ['fault', 'processes'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store, 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()])
endforeach
foreach name, more : {'relay-server' : [], 'soak' : ['signed.c']}
  test('fault-' + name,
    executable('test_fault_' + name.underscorify(), 'test_' + name.underscorify() + '.c', 'server.c', more,
      link_with : [fault_effects, fault_history, postgres_test_fixture], dependencies : dep_outbox_producer),
    protocol : 'tap', suite : ['fault', 'processes'], timeout : 300, priority : 1,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_SOURCE_ROOT=' + meson.project_source_root()])
endforeach
# SQLite over a disk that lies.
fault_layer = shared_module('fault_layer', 'layer.c', dependencies : [dep_threads, meson.get_compiler('c').find_library('dl', required : false)],
  name_prefix : '', override_options : ['b_sanitize=none', 'b_lundef=false'])
test('fault-disk',
  executable('test_fault_disk', 'test_disk.c', link_with : [fault_effects, fault_history], dependencies : dep_outbox_producer),
  depends : fault_layer, protocol : 'tap', suite : ['fault', 'processes'], timeout : 300, priority : 1,
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=sqlite', 'TRILHA_TEST_LAYER=' + fault_layer.full_path()])
test('fault-outbox-disk',
  executable('test_fault_outbox_disk', 'test_outbox_disk.c', link_with : sqlite_test_fixture, dependencies : dep_outbox_producer),
  protocol : 'tap', suite : 'fault', timeout : 120, env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=sqlite'])
# The program: its store goes away under a service, and readers leave it.
foreach store : stores_of_tests
  test('fault-readiness-' + store, python, args : [files('test_readiness.py'), exe_trilha], protocol : 'tap', suite : ['fault', 'processes'],
    depends : exe_trilha, timeout : 300, env : ['TRILHA_TEST_STORE=' + store])
endforeach
# What is told does not depend on the store.
test('fault-outbox-canaries', python, args : [files('test_outbox_canaries.py'), exe_trilha], protocol : 'tap',
  suite : ['fault', 'processes'], depends : exe_trilha, timeout : 300, env : ['TRILHA_TEST_STORE=sqlite'])
test('fault-pipes', python, args : [files('test_pipes.py'), exe_trilha], protocol : 'tap', suite : ['fault', 'processes'], depends : exe_trilha,
  timeout : 300)
# The wall clock of the process is stepped.
fault_clock = executable('test_fault_clock', 'test_clock.c', dependencies : dep_relay_destination, link_args : ['-Wl,--wrap=clock_gettime'])
foreach store : stores_of_tests
  test('fault-clock-' + store, fault_clock, protocol : 'tap', suite : ['fault', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
# Restores, failovers and outages under load. On PostgreSQL it starts its own primary and standby.
foreach store : stores_of_tests
  test('fault-soak-recovery-' + store, python, args : [files('test_soak_recovery.py'), exe_trilha], protocol : 'tap',
    suite : ['fault', 'processes'], depends : exe_trilha, timeout : 600, priority : 1, env : ['TRILHA_TEST_STORE=' + store])
endforeach
