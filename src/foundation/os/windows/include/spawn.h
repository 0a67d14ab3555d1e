/* os/windows: only the types, because Trilha starts no other programs here. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SPAWN_H
#define TRILHA_OS_WINDOWS_INCLUDE_SPAWN_H

typedef int posix_spawn_file_actions_t, posix_spawnattr_t;

#endif
