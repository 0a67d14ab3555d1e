# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  foreach name : ['orm', 'adapters', 'joining', 'lost-updates', 'recipes', 'sqlite']
    test(name == 'orm' ? 'node-orm' : 'node-orm-' + name, find_program('run'), args : [files(name + '.test.ts'), node_addon], protocol : 'tap',
      suite : ['node', 'processes'], timeout : 720)
  endforeach
  foreach suffix, part : parts[2]
    test('node-readme' + suffix, python, args : [files('test_readme.py'), exe_trilha, node_addon], protocol : 'tap', suite : ['node', 'processes'],
      timeout : 240, env : part)
  endforeach
endif
