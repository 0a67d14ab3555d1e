/* cli/pem_files: PEM files that libcurl reads itself, and that therefore cannot be converted. */
#ifndef TRILHA_CLI_CORE_PEM_FILES_H
#define TRILHA_CLI_CORE_PEM_FILES_H

#include "cli/core/cli_internal.h"

/* Reports a file whose encoding or line ends libcurl cannot read, and then returns false. `path` may be NULL. A file
 * that cannot be read passes, since it may appear later; so does a pipe, which can be read only once. */
bool trilha_cli_check_pem_file(trilha_cli *cli, const char *path);

#endif
