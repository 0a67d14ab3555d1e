# The tests of the .NET packages. Each builds its project with the SDK, into dotnet/ of the build folder.
if get_option('tests') and get_option('b_sanitize') == 'none'
  foreach name, arguments : {
    # Its cases mostly wait, so xUnit's default of one at a time for each core leaves the cores idle.
    'core' : ['Trilha.Tests', 'Suite!=processes', 'Suite!=rabbitmq', 'Suite!=setups', 'xUnit.MaxParallelThreads=3x'],
    'processes' : ['Trilha.Tests', 'Suite=processes'],
    'purchasing' : ['Purchasing'],
    'rabbitmq' : ['Trilha.Tests', 'Suite=rabbitmq'],
    'setups' : ['Trilha.Tests', 'Suite=setups'],
    'simulation' : ['Trilha.Simulation.Tests'],
    # EF Core skips that one case itself.
    'specification' : ['Trilha.Specification.Tests', 'DisplayName!~Concurrency_issue_where_a_complex_type_nested_member_is_the_concurrency_token'],
  }
    test('dotnet-' + name, find_program('scripts/test'), args : [meson.project_build_root(), arguments], env : own_server,
      protocol : 'tap', suite : ['dotnet', 'processes', 'plain'], depends : [exe_trilha, libs_trilha.get_shared_lib()], timeout : 600, priority : 2)
  endforeach
  foreach name : ['package', 'shared', 'update']
    test('dotnet-' + name, python, args : [files('../../tests/dotnet/test_' + name + '.py'), meson.project_build_root()],
      protocol : 'tap', suite : ['dotnet', 'processes', 'plain'], depends : [exe_trilha, libs_trilha.get_shared_lib()], timeout : 900, priority : 2)
  endforeach
endif
