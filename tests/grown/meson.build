# Twenty modules on three replicas: see README.md. They run alone, because each fills two cores.
if get_option('tests') and get_option('b_sanitize') == 'none' and host_machine.system() == 'linux'
  foreach language : ['dotnet', 'nestjs']
    foreach suffix, part : parts[4]
      test('grown-' + language + suffix, python, args : [files('test_grown.py'), meson.project_build_root(), language, bench_hosted[0], node_addon],
        depends : [exe_trilha, libs_trilha.get_shared_lib()], env : part + own_server, protocol : 'tap', suite : ['processes', 'plain'], timeout : 900, is_parallel : false)
    endforeach
    foreach suffix, part : parts[language == 'dotnet' ? 2 : 1]
      test('grown-operations-' + language + suffix, python, args : [files('test_operations.py'), meson.project_build_root(), language, bench_hosted[0], node_addon],
        depends : [exe_trilha, libs_trilha.get_shared_lib()], env : part + own_server, protocol : 'tap', suite : ['processes', 'plain'], timeout : 900)
    endforeach
  endforeach
endif
