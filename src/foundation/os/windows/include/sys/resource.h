/* os/windows: there are no such limits. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_RESOURCE_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_RESOURCE_H

typedef uint64_t rlim_t;
struct rlimit {
  rlim_t rlim_cur, rlim_max;
};

#define getrlimit(resource, limit) (*(limit) = (struct rlimit){UINT64_MAX, UINT64_MAX}, 0)
#define setrlimit(resource, limit) (errno = ENOSYS, -1)

#endif
