# comma_locale: tests/foundation/json/meson.build
redaction_env = {'CMOCKA_MESSAGE_OUTPUT' : 'TAP', 'LOCPATH' : comma_locale.full_path()}
foreach name : ['keyring', 'check', 'nfc', 'redact']
  test('redaction ' + name, executable('test_redaction_' + name, 'test_' + name + '.c', dependencies : [dep_redaction, dep_cmocka]),
    protocol : 'tap', env : redaction_env, suite : 'redaction', depends : comma_locale)
endforeach
