# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  test('node-orm', find_program('run'), args : node_addon, protocol : 'tap', suite : ['node', 'processes'], timeout : 720, priority : 1)
  test('node-readme', python, args : [files('test_readme.py'), exe_trilha, node_addon], protocol : 'tap', suite : ['node', 'processes'],
    timeout : 240, priority : 1)
endif
