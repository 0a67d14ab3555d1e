# On both stores; tests/conformance gives the fixture.
async_loop = static_library('test_async_loop', 'loop.c', dependencies : dep_store_fixture)
draining_hosts = [executable('draining_host_shared', 'draining_host.c', dependencies : dep_trilha),
  executable('draining_host_static', 'draining_host.c', dependencies : dep_trilha_static)]
libpq_guest = shared_module('libpq_guest', 'libpq_host.c', c_args : '-DLIBRARY', dependencies : dep_trilha)
draining_hosts += executable('libpq_host', 'libpq_host.c', c_args : '-DLIBRARY_PATH="' + libpq_guest.full_path() + '"', link_depends : libpq_guest,
  dependencies : dependency('libpq'))
foreach name : ['publish', 'subscribe', 'consume', 'concurrency', 'outbox_only', 'exit']
  built = executable('test_async_' + name, 'test_' + name + '.c', link_with : async_loop, dependencies : dep_store_fixture)
  foreach store : stores_of_tests
    test('async-' + name + '-' + store, built, protocol : 'tap', suite : ['async', 'threads'], timeout : 300,
      args : name == 'exit' ? draining_hosts : [], env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
foreach name : ['hosted', 'operate', 'failing']
  built = executable('test_async_' + name, 'test_' + name + '.c', 'application.c', link_with : async_loop, dependencies : dep_outbox_producer)
  foreach store : stores_of_tests
    test('async-' + name + '-' + store, built, protocol : 'tap', suite : ['async', 'threads'], timeout : 300,
      env : ['CMOCKA_MESSAGE_OUTPUT=TAP', 'TRILHA_TEST_STORE=' + store])
  endforeach
endforeach
