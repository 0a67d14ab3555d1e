/* os/windows: the system's name and version. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_SYS_UTSNAME_H
#define TRILHA_OS_WINDOWS_INCLUDE_SYS_UTSNAME_H

struct utsname {
  char sysname[32], release[32], machine[16];
};

#define uname trilha_windows_uname
int uname(struct utsname *out);

#endif
