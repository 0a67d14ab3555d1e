/* cli/lines: the records of a file of many JSON values, in bounded memory. */
#ifndef TRILHA_CLI_CORE_LINES_H
#define TRILHA_CLI_CORE_LINES_H

#include "cli/core/cli_internal.h"
#include "input/records.h"

/* Reads once from `fd` and feeds `records`; at the end of the file records->ended is set. A signal that is no request
 * to stop feeds nothing. Errors: IO, CANCELLED, INVALID (FILE_ENCODING), NO_MEMORY. */
trilha_status trilha_cli_read_records(int fd, trilha_records *records, trilha_error *error);

#endif
