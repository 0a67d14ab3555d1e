/* os/shell: advice in the syntax of the user's shell, which on Windows is PowerShell. */
#ifndef TRILHA_OS_SHELL_H
#define TRILHA_OS_SHELL_H

/* Both arguments are string literals. */
#ifdef _WIN32
#define TRILHA_OS_EXPORT(name, value) "$env:" name "=\"" value "\""
#define TRILHA_OS_EDITOR              "notepad"
#else
#define TRILHA_OS_EXPORT(name, value) "export " name "=" value
#define TRILHA_OS_EDITOR              "${EDITOR:-vi}"
#endif

#endif
