# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  test('nest-new', python, args : [files('test_generated.py'), exe_trilha, node_addon], protocol : 'tap', suite : ['processes'], timeout : 600, priority : 1)
endif
