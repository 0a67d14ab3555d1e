# Both variants, whichever the build has. `make test-portable` runs the library's tests on the portable one.
foreach variant : ['linux', 'portable']
  test('os ' + variant, executable('test_os_' + variant, 'test_os.c', get_variable('os_' + variant),
      dependencies : [dep_base, dep_cmocka]),
    protocol : 'tap', env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : ['os', 'threads'], timeout : 120)
endforeach
# A linker takes the object before the library's member.
exe_portable = executable('trilha-portable', '../../../src/program/cli/main.c', os_portable, dependencies : program_code)
os_faults = shared_module('os_faults', 'faults.c', dependencies : dep_dl, override_options : 'b_sanitize=none')
foreach variant : [['linux', exe_trilha], ['portable', exe_portable]]
  test('os self-test ' + variant[0], python, args : [files('test_self_test.py'), variant[1], os_faults], protocol : 'tap',
    suite : ['os', 'plain'], timeout : 300)
endforeach
