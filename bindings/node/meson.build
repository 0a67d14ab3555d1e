# The Node-API addon and the package's tests. `tools/install-tools node` installs the headers, and touches this file.
node_headers = meson.current_source_dir() / 'node_modules/node-api-headers/include'
node_addon = []
if import('fs').is_dir(node_headers)
  node_addon = shared_module('trilha', name_prefix : '', name_suffix : 'node',
    sources : files(
      'native/addon.c',
      'native/bus.c',
      'native/items.c',
      'native/job.c',
      'native/open.c',
      'native/password.c',
      'native/session.c',
      'native/values.c',
    ) + (is_windows ? files('native/host_windows.c') : []),
    c_args : ['-isystem', node_headers] + (is_windows ? ['-DNAPI_EXTERN='] : []),
    dependencies : addon_code, gnu_symbol_visibility : 'hidden',
    # SQLite keeps a pointer to the library's VFS, so the addon must stay mapped when a worker thread unloads it.
    link_args : never_unloaded + (is_windows ? ['-Wl,--no-allow-shlib-undefined'] : []) + (is_mac or is_windows ? [] :
      ['-Wl,--version-script=' + meson.current_source_dir() / 'native/exports.map', '-Wl,--gc-sections']),
    link_depends : 'native/exports.map',
    build_by_default : get_option('tests'))
endif

if get_option('tests')
  node_env = []
  if get_option('b_sanitize').contains('address')
    # Node is not built with the sanitizer, so its runtime has to be preloaded.
    runtime = cc.get_id() == 'clang' ? 'libclang_rt.asan-@0@.so'.format(host_machine.cpu_family()) : 'libasan.so'
    node_env += 'TRILHA_TEST_ASAN=' + run_command(cc.cmd_array(), '-print-file-name=' + runtime, check : true).stdout().strip()
  endif
  node_linger = []
  if host_machine.system() == 'linux' and get_option('b_sanitize') == 'none'
    node_linger = shared_module('linger', 'test/linger.c')
    node_env += 'TRILHA_TEST_LINGER=' + node_linger.full_path()
  endif
  # Name, stores and suites. The programs outside the suite `processes` also run under AddressSanitizer in a full CI run.
  foreach program : [
    ['bus', ['sqlite', 'postgresql'], ['node']],
    ['retry', ['sqlite', 'postgresql'], ['node']],
    ['concurrency', ['sqlite', 'postgresql'], ['node']],
    ['drain', ['sqlite', 'postgresql'], ['node']],
    ['causes', ['sqlite', 'postgresql'], ['node']],
    ['failures', ['sqlite', 'postgresql'], ['node']],
    ['limits', ['sqlite', 'postgresql'], ['node']],
    ['ignored', ['sqlite'], ['node']],
    ['search', ['sqlite'], ['node']],
    ['subjects', ['sqlite', 'postgresql'], ['node']],
    ['threads', ['sqlite'], ['node']],
    ['contract', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['nestjs', ['sqlite'], ['node', 'processes']],
    ['lifecycle', ['sqlite'], ['node', 'processes']],
    ['mistakes', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['outbox', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['publishing', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['inbox', ['postgresql'], ['node', 'processes']],
    ['loading', ['postgresql'], ['node', 'processes']],
    ['backlog', ['postgresql'], ['node', 'processes']],
    ['leases', ['postgresql'], ['node', 'processes']],
    ['conflicts', ['postgresql'], ['node', 'processes']],
    ['messages', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['routes', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['deployments', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['handler-limits', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['waits', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['schedules', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['relay', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['metrics', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['traces', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['versions', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['testing', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['hosted', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['outdated', ['sqlite', 'postgresql'], ['node']],
    ['crashes', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['late-database', ['postgresql'], ['node', 'processes']],
    ['password', ['postgresql'], ['node']],
    ['signals', ['sqlite', 'postgresql'], ['node', 'processes']],
    ['tls', ['postgresql'], ['node', 'processes']],
    ['declarations', ['sqlite'], ['node', 'processes']],
    ['package', ['sqlite'], ['node', 'processes']],
  ]
    foreach store : program[1]
      foreach suffix, part : parts[{'crashes' : 3, 'deployments' : 2, 'waits' : 3}.get(program[0], 1)]
        test('node-@0@-@1@@2@'.format(program[0], store, suffix), find_program('scripts/test'), args : [files('test' / program[0] + '.test.ts'), node_addon],
          env : node_env + part + ['TRILHA_TEST_STORE=' + store] + (program[0] == 'tls' ? own_server : []),
          protocol : 'tap', suite : program[2], depends : [exe_trilha, node_linger], timeout : program[0] in ['crashes', 'routes', 'deployments', 'waits'] ? 300 : 120)
      endforeach
    endforeach
  endforeach
  if import('fs').is_dir(node_headers) and get_option('b_sanitize') == 'none'
    foreach store : ['sqlite', 'postgresql']
      test('costs-start-' + store, python, args : [files('../../tests/costs/test_start.py'), exe_trilha, costs_vm_steps, node_addon], protocol : 'tap',
        env : ['TRILHA_TEST_STORE=' + store], suite : ['costs', 'plain'], timeout : 300)
    endforeach
  endif
  test('node-failover', python, args : [files('../../tests/failover/test_node.py'), exe_trilha, node_addon], protocol : 'tap',
    suite : ['node', 'processes'], timeout : 300)
  test('node-failover-queued', python, args : [files('../../tests/failover/test_queued.py'), exe_trilha, node_addon], protocol : 'tap',
    suite : ['node', 'processes'], timeout : 300)
  test('node-archive', python, args : [files('../../tests/log/archive/test_node.py'), exe_trilha, node_addon], protocol : 'tap',
    env : ['TRILHA_TEST_STORE=sqlite'], suite : ['node', 'processes'], timeout : 600)
endif
