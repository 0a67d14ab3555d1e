# What memory costs and what its want does, and that of threads, seen from the public calls; both stores.
heap_wraps = ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free',
    '-Wl,--wrap=strdup', '-Wl,--wrap=strndup', '-Wl,--wrap=realpath',
    '-Wl,--wrap=backtrace_symbols']
memory_calls = executable('test_memory_calls', 'test_calls.c', '../support/failing_heap.c', dependencies : dep_store_fixture,
  link_args : heap_wraps)
foreach store : stores_of_tests
  foreach suffix, part : parts[store == 'sqlite' ? 3 : 1]
    test('memory-calls-' + store + suffix, memory_calls, protocol : 'tap', suite : 'memory', timeout : 300,
      env : part + ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
memory_volume = executable('test_memory_volume', 'test_volume.c', dependencies : dep_store_fixture)
foreach store : stores_of_tests
  test('memory-volume-' + store, memory_volume, protocol : 'tap', suite : ['memory', 'plain'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
memory_threads = executable('test_memory_threads', 'test_threads.c', dependencies : dep_relay_destination,
  link_args : '-Wl,--wrap=pthread_create')
foreach store : stores_of_tests
  test('memory-threads-' + store, memory_threads, protocol : 'tap', suite : ['memory', 'threads'], timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
memory_batches = executable('test_memory_batches', 'test_batches.c', '../support/failing_heap.c', dependencies : dep_relay_destination,
  link_args : heap_wraps)
foreach store : stores_of_tests
  test('memory-batches-' + store, memory_batches, protocol : 'tap', suite : 'memory', timeout : 300,
    env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
endforeach
test('memory-gate', executable('test_memory_gate', 'test_gate.c', '../support/failing_heap.c',
    dependencies : [dep_serve, dep_store_fixture], link_args : heap_wraps),
  protocol : 'tap', suite : 'memory', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'])
