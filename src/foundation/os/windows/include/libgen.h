/* os/windows: the folder of a UTF-8 path. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_LIBGEN_H
#define TRILHA_OS_WINDOWS_INCLUDE_LIBGEN_H

#define dirname trilha_windows_dirname
const char *dirname(char *path);

#endif
