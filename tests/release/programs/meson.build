# The last release beside this tree. Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none'
  foreach store : stores_of_tests
    foreach topic : ['deployment', 'beside', 'rollback']
      foreach suffix, part : parts[topic == 'rollback' and store == 'postgresql' ? 2 : 1]
        test('release-rolling-' + topic + '-' + store + suffix, python, env : part,
          args : [files('../test_rolling.py'), store, exe_trilha, release_application, cc.cmd_array()[-1], topic],
          depends : node_addon, protocol : 'tap', suite : ['release', 'plain'], timeout : 900, priority : 1)
      endforeach
    endforeach
  endforeach
  test('release-nestjs-handlers', python, args : [files('../test_handlers.py'), meson.project_build_root(), 'nestjs'],
    depends : [exe_trilha, node_addon], protocol : 'tap', suite : ['release', 'plain'], timeout : 600)

  dotnet_readme = [files('../../dotnet/test_package.py'), meson.project_build_root()]
  dotnet_example = [files('../test_examples.py'), meson.project_build_root(), 'dotnet']
  # Each entry has the test's arguments, and its variables.
  foreach name, run : {
    'c' : [[files('../test_examples.py'), meson.project_build_root(), 'c'], []],
    'commands-sqlite' : [[files('../../docs/test_commands.py'), exe_trilha], ['TRILHA_TEST=work_as_printed', 'TRILHA_TEST_STORE=sqlite']],
    'commands-postgresql-1' : [[files('../../docs/test_commands.py'), exe_trilha], ['TRILHA_TEST=as_printed', 'TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST_PART=1/2']],
    'commands-postgresql-2' : [[files('../../docs/test_commands.py'), exe_trilha], ['TRILHA_TEST=as_printed', 'TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST_PART=2/2']],
    'dotnet-readme-sqlite' : [dotnet_readme, ['TRILHA_TEST=first_use_handles_a_message_on_sqlite']],
    'dotnet-readme-postgresql' : [dotnet_readme, ['TRILHA_TEST=first_use_handles_a_message_on_postgresql']],
    'dotnet-example-1' : [[dotnet_example, 'DeliveryTests'], []],
    'dotnet-example-2' : [[dotnet_example, 'RecoveryTests'], []],
    'dotnet-example-3' : [[dotnet_example, 'AdoptionTests'], []],
    'dotnet-example-4' : [[dotnet_example, 'FullyQualifiedName!~DeliveryTests&FullyQualifiedName!~RecoveryTests&FullyQualifiedName!~AdoptionTests'], []],
    'nestjs-readme' : [[files('../../orm/test_readme.py'), exe_trilha, node_addon], ['TRILHA_TEST=the_steps_work']],
    'nestjs-guide-esm' : [[files('../../nest-new/test_generated.py'), exe_trilha, node_addon], ['TRILHA_TEST=pass_its_test_as_esm']],
    'nestjs-guide-cjs' : [[files('../../nest-new/test_generated.py'), exe_trilha, node_addon], ['TRILHA_TEST=pass_its_test_as_cjs']],
    'nestjs-example' : [[files('../test_examples.py'), meson.project_build_root(), 'nestjs'], []],
  }
    test('release-manual-' + name, python, args : [files('../released_manual.py'), python.full_path(), run[0]], env : run[1],
      depends : [exe_trilha, release_library, node_addon], protocol : 'tap', suite : ['release', 'plain'], timeout : 900, priority : 1)
  endforeach
endif
