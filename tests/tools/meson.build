# The project's own rules, then the tools that check and build it.
test('tidy', files('../../tools/tidy'), args : ['--tap'], protocol : 'tap', suite : 'tools')
foreach name : ['tidy', 'embed', 'lint', 'run_tests', 'shares', 'ci', 'private_postgres', 'install_deps', 'dist_cache', 'dist_pins']
  test('tools_' + name, python, args : files('test_' + name + '.py'), protocol : 'tap', suite : 'tools', timeout : 120)
endforeach
