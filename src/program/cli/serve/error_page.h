/* cli/error_page: a code's row of docs/reference/error-codes.md, which is built in. */
#ifndef TRILHA_CLI_SERVE_ERROR_PAGE_H
#define TRILHA_CLI_SERVE_ERROR_PAGE_H

#include "cli/core/cli_internal.h"

/* Prints the code's meaning and what to do about it on standard output. Returns false if the page lacks the code. */
bool trilha_cli_put_error_advice(trilha_cli *cli, const char *code);

#endif
