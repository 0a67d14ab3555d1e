test('typefile', executable('test_typefile', 'test_typefile.c', dependencies : [dep_typefile, dep_cmocka]), protocol : 'tap',
  env : ['CMOCKA_MESSAGE_OUTPUT=TAP'], suite : 'registry', workdir : meson.project_source_root())
