# A locale with a decimal comma, made by hand where the machine has none (an empty folder where there is no localedef).
comma_locale = custom_target('comma-locale', output : 'locales', command : [files('comma-locale'), '@OUTPUT@'])
json_env = {
  'CMOCKA_MESSAGE_OUTPUT' : 'TAP',
  'TRILHA_SHARED' : meson.project_source_root() / '..' / 'shared',
  'LOCPATH' : meson.current_build_dir() / 'locales',
}
json_wraps = {'memory' : ['-Wl,--wrap=malloc', '-Wl,--wrap=calloc', '-Wl,--wrap=realloc', '-Wl,--wrap=free']}
foreach name : ['read', 'borders', 'conformance', 'faults', 'walk', 'diff', 'number', 'memory']
  test('json ' + name, executable('test_json_' + name, 'test_' + name + '.c', dependencies : [dep_json, dep_cmocka],
      link_args : json_wraps.get(name, [])),
    protocol : 'tap', env : json_env, suite : 'json', depends : comma_locale)
endforeach
json_probe = executable('json_probe', 'probe.c', dependencies : [dep_json, dep_cmocka])
test('json differential', python, args : [files('differential.py'), json_probe], protocol : 'tap', suite : 'json', timeout : 120)
