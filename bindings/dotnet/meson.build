# The tests of the .NET packages: see tests/README.md. The first program that needs a project builds it, into dotnet/ of the build folder.
if get_option('tests') and get_option('b_sanitize') == 'none'
  # The classes of Trilha.Tests, without their suffix. Their cases with the trait Tier=core run in dotnet-core, and unlisted classes in dotnet-setups.
  topics = {
    'saves' : ['Save', 'Transaction', 'Retry', 'RawSavepoint', 'ManagedWork', 'Lock', 'Audit', 'Allocation'],
    'careless-saves' : ['CarelessSave', 'FailedWork', 'UndoneWork', 'RetryShape'],
    'correct-saves' : ['CorrectSave', 'UsualSave'],
    'tracking' : ['EventState', 'InterceptedSave', 'PartlyTracked'],
    'commits' : ['FinalWrite'],
    'round-trips' : ['RoundTrip', 'PreparedStatement', 'SaveLease'],
    'tenants' : ['TenantSwitch', 'WrongTenant', 'UnusualTenancy'],
    'handlers' : ['Handler', 'MissingWork', 'HandlerPause', 'SqliteWriter', 'SharedSlot', 'HostLifetime'],
    'inbox' : ['LateInboxRow'],
    'receivers' : ['InboxGuard', 'Webhook'],
    'races' : ['Race'],
    'isolation' : ['LostUpdate', 'IsolationLevel', 'Snapshot'],
    'conflicts' : ['ConflictModel', 'ConflictQueue', 'LastingConflict', 'SharedConflict'],
    'contention' : ['Contention'],
    'shared-rows' : ['SharedRow'],
    'losers' : ['LoserLoad'], # it measures waits, so no other class shares its process
    'relay' : ['Relay', 'Operator', 'Repair', 'Cause'],
    'schedules' : ['Schedule'],
    'erasures' : ['Erasure'],
    'health' : ['Readiness', 'Monitoring', 'DelayedTrace'],
    'growth' : ['Growth', 'Unhandled'],
    'migrations' : ['Migration'],
    'replica-migrations' : ['ReplicaMigration'],
    'outboxes' : ['SharedOutbox'],
    'destinations' : ['Destination'],
    'limits' : ['HandlerLimit'],
    'routing' : ['Routing'],
    'added-handlers' : ['AddedHandler'],
    'moved-handlers' : ['MovedHandler'],
    'module-moves' : ['ModuleMove'],
    'renamed-handlers' : ['RenamedHandler', 'RetiredHandler'],
    'processes' : ['Process'],
    'crashes' : ['Crash'],
    'crash-loops' : ['CrashLoop'],
    'servers' : ['Server'],
    'failovers' : ['Failover'],
    'payloads' : ['Payload', 'PayloadName'],
    'testing' : ['TestSupport', 'DeletedDatabase', 'InMemory'],
    'guides' : ['Guide', 'AdoptionPage', 'DataSource', 'Ado'],
    'rabbitmq' : ['Rabbit'],
  }
  # The cases mostly wait, so xUnit's default of one at a time for each core leaves the cores idle.
  main_tests = ['Trilha.Tests', 'xUnit.MaxParallelThreads=3x']
  # EF Core skips that one case itself.
  specification = ['Trilha.Specification.Tests', 'DisplayName!~Concurrency_issue_where_a_complex_type_nested_member_is_the_concurrency_token']
  programs = {'core' : [main_tests, 'Tier=core']}
  unlisted = []
  foreach topic, classes : topics
    listed = []
    foreach class : classes
      other = 'FullyQualifiedName!~.@0@Tests.'.format(class)
      assert(other not in unlisted, class + 'Tests is in two topics')
      unlisted += other
      listed += 'FullyQualifiedName~.@0@Tests.'.format(class)
    endforeach
    programs += {topic : [main_tests, 'Tier!=core', '|'.join(listed)]}
  endforeach
  # Each row of this theory migrates dozens of times.
  cut_theory = 'ReplicaMigrationTests.A_connection_that_ends_at_any_step'
  cut_cases = [programs['replica-migrations'], 'FullyQualifiedName~' + cut_theory]
  programs += {
    'replica-migrations' : [programs['replica-migrations'], 'FullyQualifiedName!~' + cut_theory],
    'cut-migrations-1' : [cut_cases, 'DisplayName~retries: True'],
    'cut-migrations-2' : [cut_cases, 'DisplayName!~retries: True', 'DisplayName~outbox audit'],
    'cut-migrations-3' : [cut_cases, 'DisplayName!~retries: True', 'DisplayName!~outbox audit'],
    'setups' : [main_tests, 'Tier!=core', unlisted],
    'simulation-sqlite' : ['Trilha.Simulation.Tests', 'FullyQualifiedName~OnSqlite'],
    'simulation-postgresql' : ['Trilha.Simulation.Tests', 'FullyQualifiedName~OnPostgres'],
    'simulation-requests' : ['Trilha.Simulation.Tests', 'FullyQualifiedName!~OnSqlite', 'FullyQualifiedName!~OnPostgres'],
    'purchasing' : ['Purchasing'],
    'specification-1' : [specification, 'FullyQualifiedName~.Tests.Sqlite'],
    'specification-2' : [specification, 'FullyQualifiedName!~.Tests.Sqlite'],
  }
  part_counts = {'commits' : 2, 'inbox' : 2, 'erasures' : 2, 'added-handlers' : 2, 'moved-handlers' : 2, 'purchasing' : 4}
  foreach name, arguments : programs
    foreach suffix, part : parts[part_counts.get(name, 1)]
      test('dotnet-' + name + suffix, find_program('scripts/test'), args : [meson.project_build_root(), arguments], env : part,
        protocol : 'tap', suite : ['dotnet', 'processes', 'plain'], depends : [exe_trilha, libs_trilha.get_shared_lib()], timeout : 600, priority : 2)
    endforeach
  endforeach
  # Each part of `package` follows the README's steps once, for its store.
  foreach name, variables : {
    'package-1' : ['TRILHA_TEST_STORE=sqlite'],
    'package-2' : ['TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST_PART=1/2'],
    'package-3' : ['TRILHA_TEST_STORE=postgresql', 'TRILHA_TEST_PART=2/2'],
    'shared' : [],
    'update-1' : ['TRILHA_TEST_PART=1/2'],
    'update-2' : ['TRILHA_TEST_PART=2/2'],
  }
    test('dotnet-' + name, python, args : [files('../../tests/dotnet/test_' + name.split('-')[0] + '.py'), meson.project_build_root()],
      env : variables + ['RunAnalyzers=false'], # they compile applications many times, and check no analyser's warning
      protocol : 'tap', suite : ['dotnet', 'processes', 'plain'], depends : [exe_trilha, libs_trilha.get_shared_lib()], timeout : 900)
  endforeach
endif
