# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none'
  foreach host : ['aspnet', 'express-newest', 'express-oldest', 'fastify-newest', 'fastify-oldest']
    test('mounted-' + host, find_program('run'), args : [meson.project_build_root(), host.split('-')], protocol : 'tap',
      suite : ['processes', 'plain'], depends : [exe_trilha, host == 'aspnet' ? libs_trilha.get_shared_lib() : node_addon], timeout : 600, priority : 1)
  endforeach
endif
