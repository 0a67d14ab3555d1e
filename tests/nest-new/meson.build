# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  foreach suffix, part : parts[5]
    test('nest-new' + suffix, python, args : [files('test_generated.py'), exe_trilha, node_addon], protocol : 'tap', suite : ['processes'], timeout : 600, env : part)
  endforeach
endif
