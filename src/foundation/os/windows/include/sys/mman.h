/* os/windows: writable mappings, from the start of a file or without one. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_MMAN_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_MMAN_H

#define MAP_FAILED ((void *)-1)
enum { PROT_READ = 1, PROT_WRITE = 2, MAP_SHARED = 1, MAP_PRIVATE = 2, MAP_ANONYMOUS = 4 };

#define mmap   trilha_windows_mmap
#define munmap trilha_windows_munmap

void *mmap(void *hint, size_t size, int rights, int flags, int fd, off_t at);
int munmap(void *pages, size_t size);

#endif
