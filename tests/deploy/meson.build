# Generated and fixed deployments in every host: see README.md. Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none' and host_machine.system() == 'linux'
  deploy = [files('test_deploy.py'), meson.project_build_root()]
  test('deploy-quick', python, args : [deploy, 'serve,nestjs,dotnet', 'sqlite,postgresql', 'quick', node_addon], env : ['TRILHA_DEPLOY_JOBS=10'],
    depends : [exe_trilha, libs_trilha.get_shared_lib()], protocol : 'tap', suite : ['deploy', 'processes', 'plain'], timeout : 300, priority : 1)
  foreach host, seeds : {'serve' : '1-11', 'nestjs' : '1-6', 'dotnet' : '1,13-14'}
    test('deploy-' + host, python, args : [deploy, host, 'sqlite,postgresql', seeds, node_addon],
      depends : [exe_trilha, libs_trilha.get_shared_lib()], protocol : 'tap', suite : ['deploy', 'processes', 'plain'], timeout : 900, priority : 1)
  endforeach
endif
