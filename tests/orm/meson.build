# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  test('node-orm', find_program('run'), args : node_addon, protocol : 'tap', suite : ['node', 'processes'], timeout : 240, priority : 1)
endif
