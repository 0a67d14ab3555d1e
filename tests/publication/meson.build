# Read after bindings/node/meson.build, which defines the addon.
if get_option('tests') and get_option('b_sanitize') == 'none'
  test('publication-freeze', python, args : files('test_freeze.py'), protocol : 'tap', suite : 'tools', timeout : 120)
  foreach suffix, part : parts[6]
    test('publication-publish' + suffix, python, args : [files('test_publish.py'), exe_trilha, libs_trilha.get_shared_lib(), node_addon],
      protocol : 'tap', suite : ['processes', 'plain'], timeout : 1200, env : part)
  endforeach
endif
