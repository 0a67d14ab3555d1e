os_linux = files('linux.c')
os_portable = files('portable.c', 'portable_descriptors.c')
if is_windows
  os_sources = files('portable.c', 'windows/account.c', 'windows/clone.c', 'windows/environment.c', 'windows/files.c', 'windows/folders.c',
    'windows/libraries.c', 'windows/paths.c', 'windows/signals.c', 'windows/sockets.c', 'windows/streams.c', 'windows/system.c',
    'windows/text.c', 'windows/threads.c')
elif is_mac
  os_sources = os_portable + files('system_darwin.c', 'unix.c')
else
  os_sources = (get_option('os') == 'native' ? os_linux : os_portable) + files('system_linux.c', 'process_one.c', 'unix.c')
endif
lib_os = static_library('trilha_os', os_sources, include_directories : include_modules, dependencies : dep_threads)
