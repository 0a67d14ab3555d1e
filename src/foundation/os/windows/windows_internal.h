/* os/windows: what the files of this folder share. Private header. */
#ifndef TRILHA_OS_WINDOWS_WINDOWS_INTERNAL_H
#define TRILHA_OS_WINDOWS_WINDOWS_INTERNAL_H

#include <ws2tcpip.h>

#include "os/os.h"

/* Sets errno from GetLastError(), and returns -1. */
int trilha_windows_fail(void);
/* Sizes count characters, the terminator included. False, with errno set, if the text does not fit. */
bool trilha_windows_widen(const char *text, wchar_t *out, size_t size);
bool trilha_windows_narrow(const wchar_t *text, char *out, size_t size);
/* The caller frees the result. NULL: no memory. */
char *trilha_windows_narrow_copy(const wchar_t *text);
/* An absolute path, with the prefix \\?\ if it is too long to work without. */
bool trilha_windows_path(const char *path, wchar_t out[PATH_MAX]);
/* Opens an existing file or folder, and shares it with everybody. */
HANDLE trilha_windows_open_existing(const char *path, DWORD rights);
/* INVALID_HANDLE_VALUE for a negative descriptor, for which the C runtime would end the process. */
HANDLE trilha_windows_handle(int fd);
/* Virus scanners and indexers open new files for a moment. After such a failure, pauses and returns true, until
 * `*tries`, which starts at 0, has counted two seconds. */
bool trilha_windows_retry(bool also_denied, int *tries);
struct timespec trilha_windows_unix_time(FILETIME moment);
/* A descriptor that admits only the user and the system. Release it with LocalFree(). NULL after a failure. */
PSECURITY_DESCRIPTOR trilha_windows_private_descriptor(void);

#endif
