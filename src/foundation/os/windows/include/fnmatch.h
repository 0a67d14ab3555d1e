/* os/windows: the shell's patterns, without named classes such as [:alpha:]. */
#ifndef TRILHA_OS_WINDOWS_INCLUDE_FNMATCH_H
#define TRILHA_OS_WINDOWS_INCLUDE_FNMATCH_H

enum { FNM_NOESCAPE = 1, FNM_PATHNAME = 2, FNM_CASEFOLD = 4, FNM_LEADING_DIR = 8 };

#define fnmatch trilha_windows_fnmatch
int fnmatch(const char *pattern, const char *text, int flags);

#endif
