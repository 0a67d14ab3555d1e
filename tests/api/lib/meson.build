test('lib_library', python, args : [files('test_library.py'), meson.project_source_root(), libs_trilha.get_shared_lib(),
  libs_trilha.get_static_lib(), cc.cmd_array()[-1], meson.get_compiler('cpp').cmd_array()[-1]], protocol : 'tap', suite : ['lib', 'gcc'],
  depends : [libs_trilha.get_shared_lib(), libs_trilha.get_static_lib()])
