# Generated and fixed deployments in every host: see README.md. Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none' and host_machine.system() == 'linux'
  # Each host with its seeds and its number of programs.
  foreach host, plan : {'serve' : ['1-11', 4], 'nestjs' : ['1-6', 1], 'dotnet' : ['1,13-14', 5]}
    foreach suffix, part : parts[plan[1]]
      test('deploy-' + host + suffix, python, args : [files('test_deploy.py'), meson.project_build_root(), host, plan[0], node_addon],
        env : part, depends : [exe_trilha, libs_trilha.get_shared_lib()],
        protocol : 'tap', suite : ['deploy', 'processes', 'plain'], timeout : 900, priority : 1)
    endforeach
    test('deploy-' + host + '-interruptions', python, args : [files('test_interruptions.py'), meson.project_build_root(), host, node_addon],
      depends : [exe_trilha, libs_trilha.get_shared_lib()], protocol : 'tap', suite : ['deploy', 'processes', 'plain'], timeout : 900, priority : 1)
  endforeach
endif
