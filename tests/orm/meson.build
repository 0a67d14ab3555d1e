# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests')
  foreach name : ['orm', 'adapters', 'joining', 'lost-updates', 'recipes', 'sqlite']
    foreach suffix, part : parts[{'orm' : 2, 'lost-updates' : 2, 'sqlite' : 3}.get(name, 1)]
      test((name == 'orm' ? 'node-orm' : 'node-orm-' + name) + suffix, find_program('run'), args : [files(name + '.test.ts'), node_addon],
        protocol : 'tap', suite : ['node', 'processes'], timeout : 720, env : part)
    endforeach
  endforeach
  foreach suffix, part : parts[2]
    test('node-readme' + suffix, python, args : [files('test_readme.py'), exe_trilha, node_addon], protocol : 'tap', suite : ['node', 'processes'],
      timeout : 240, env : part)
  endforeach
endif
