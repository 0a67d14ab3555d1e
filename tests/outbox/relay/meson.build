# On both stores; tests/outbox/outbox gives the producer.
test_relay_destination = static_library('test_relay_destination', 'destination.c', 'handlers.c', dependencies : dep_outbox_producer)
dep_relay_destination = declare_dependency(link_with : test_relay_destination, dependencies : dep_outbox_producer)
foreach name, program : {'relay' : 'test_relay', 'relay-lanes' : 'test_lanes', 'relay-crash' : 'test_crash', 'relay-model' : 'test_model',
    'relay-grants' : 'test_grants', 'relay-reports' : 'test_reports', 'relay-moving' : 'test_moving', 'relay-replaced' : 'test_replaced', 'relay-floors' : 'test_floors',
    'relay-quota' : 'test_quota', 'relay-window' : 'test_window', 'relay-session' : 'test_session', 'relay-deprecation' : 'test_deprecation',
    'relay-outage' : 'test_outage', 'relay-restored' : 'test_restored', 'relay-isolation' : 'test_isolation',
    'relay-backfill' : 'test_backfill', 'relay-delayed' : 'test_delayed', 'relay-reset' : 'test_reset', 'relay-prefetch' : 'test_prefetch',
    'relay-memory' : 'test_memory', 'relay-skipping' : 'test_skipping', 'relay-transition' : 'test_transition',
    'relay-limits' : 'test_limits', 'relay-classes' : 'test_classes', 'relay-debts' : 'test_debts',
    'relay-postpone' : 'test_postpone', 'relay-reservations' : 'test_reservations', 'relay-suspects' : 'test_suspects'}
  built = executable(program, program + '.c', dependencies : dep_relay_destination,
    link_args : name == 'relay-suspects' ? ['-Wl,--wrap=clock_gettime', '-Wl,--wrap=pthread_cond_timedwait'] : [])
  foreach store : name in ['relay-floors', 'relay-session', 'relay-isolation', 'relay-reservations'] ? ['postgresql'] : stores_of_tests # floors and sessions are PostgreSQL's alone
    test(name + '-' + store, built, protocol : 'tap', suite : ['relay', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store] + (name == 'relay' and store == 'postgresql' ? own_server : []))
  endforeach
endforeach
