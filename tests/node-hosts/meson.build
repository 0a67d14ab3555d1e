# Read after bindings/node/meson.build, which defines the addon. They bring their own Node, so they are not in the suite `node`.
if get_option('tests')
  foreach hosts : ['oldest', 'newest']
    test('node-hosts-' + hosts, find_program('run'), args : [hosts, node_addon], protocol : 'tap', suite : ['processes', 'plain'],
      timeout : 600, priority : 1)
  endforeach
endif
