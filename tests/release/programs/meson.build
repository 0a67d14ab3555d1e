# The last release beside this tree. Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none'
  foreach store : stores_of_tests
    test('release-rolling-' + store, python, args : [files('../test_rolling.py'), store, exe_trilha, release_application, cc.cmd_array()[-1]],
      depends : node_addon, protocol : 'tap', suite : ['release', 'plain'], timeout : 900, priority : 1)
  endforeach

  # Each entry has the test's arguments, and its variables.
  foreach name, run : {
    'c' : [[files('../test_examples.py'), meson.project_build_root(), 'c'], []],
    'commands-sqlite' : [[files('../../docs/test_commands.py'), exe_trilha], ['TRILHA_TEST=work_as_printed', 'TRILHA_TEST_STORE=sqlite']],
    'commands-postgresql' : [[files('../../docs/test_commands.py'), exe_trilha], ['TRILHA_TEST=as_printed', 'TRILHA_TEST_STORE=postgresql']],
    'dotnet-readme' : [[files('../../dotnet/test_package.py'), meson.project_build_root()], ['TRILHA_TEST=first_use']],
    'dotnet-example' : [[files('../test_examples.py'), meson.project_build_root(), 'dotnet'], []],
    'nestjs-readme' : [[files('../../orm/test_readme.py'), exe_trilha, node_addon], ['TRILHA_TEST=the_steps_work']],
    'nestjs-guide' : [[files('../../nest-new/test_generated.py'), exe_trilha, node_addon], ['TRILHA_TEST=files_of_the_guide']],
    'nestjs-example' : [[files('../test_examples.py'), meson.project_build_root(), 'nestjs'], []],
  }
    test('release-manual-' + name, python, args : [files('../released_manual.py'), python.full_path(), run[0]], env : run[1],
      depends : [exe_trilha, release_library, node_addon], protocol : 'tap', suite : ['release', 'plain'], timeout : 900, priority : 1)
  endforeach
endif
