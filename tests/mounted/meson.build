# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none'
  foreach host : ['aspnet', 'express-newest', 'express-oldest', 'fastify-newest', 'fastify-oldest']
    foreach group, count : {'access' : 1, 'hosting' : 1, 'pages' : 3}
      foreach suffix, part : parts[count]
        test('mounted-@0@-@1@@2@'.format(host, group, suffix), find_program('run'), args : [meson.project_build_root(), host.split('-')],
          env : part + ['TRILHA_TEST_GROUP=' + group], protocol : 'tap', suite : ['processes', 'plain'], timeout : 600,
          depends : [exe_trilha, host == 'aspnet' ? libs_trilha.get_shared_lib() : node_addon])
      endforeach
    endforeach
  endforeach
endif
