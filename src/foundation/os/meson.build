os_variant = not is_mac and get_option('os') == 'native' ? 'linux.c' : 'portable.c'
os_system = is_mac ? files('system_darwin.c') : files('system_linux.c', 'process_one.c')
os_portable = files('portable.c')
lib_os = static_library('trilha_os', os_variant, os_system, include_directories : include_modules, dependencies : dep_threads)
