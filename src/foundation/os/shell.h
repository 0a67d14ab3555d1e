/* os/shell: advice in the syntax of the user's shell, which on Windows is PowerShell. */
#ifndef TRILHA_OS_SHELL_H
#define TRILHA_OS_SHELL_H

/* All arguments are string literals. SET_BEFORE precedes a command, and its value must be quoted if QUOTE_VALUES is 1.
 * QUOTE is a single quote within single quotes. LIST_USERS and SHOW_DISK precede the path of a file. */
#ifdef _WIN32
#define TRILHA_OS_EXPORT(name, value)     "$env:" name "=\"" value "\""
#define TRILHA_OS_EDITOR                  "notepad"
#define TRILHA_OS_SET_BEFORE(name, value) "$env:" name "=" value "; "
#define TRILHA_OS_QUOTE_VALUES            1
#define TRILHA_OS_VARIABLE(name)          "\"$env:" name "\""
#define TRILHA_OS_QUOTE                   "''"
#define TRILHA_OS_LIST_USERS              "resmon # under CPU, search the associated handles for the name of"
#define TRILHA_OS_SHOW_DISK               "Get-PSDrive -PSProvider FileSystem #"
#else
#define TRILHA_OS_EXPORT(name, value)     "export " name "=" value
#define TRILHA_OS_EDITOR                  "${EDITOR:-vi}"
#define TRILHA_OS_SET_BEFORE(name, value) name "=" value " "
#define TRILHA_OS_QUOTE_VALUES            0
#define TRILHA_OS_VARIABLE(name)          "\"$" name "\""
#define TRILHA_OS_QUOTE                   "'\\''"
#define TRILHA_OS_LIST_USERS              "fuser -v"
#define TRILHA_OS_SHOW_DISK               "df -h"
#endif

#endif
