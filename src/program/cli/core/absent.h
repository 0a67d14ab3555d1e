/* cli/absent: the error of a command whose log or outbox is missing.
 *
 * The library advises creating it. That is wrong for a reader who forgot --store, or whose application has only an
 * outbox: afterwards, every command would report on something empty. */
#ifndef TRILHA_CLI_CORE_ABSENT_H
#define TRILHA_CLI_CORE_ABSENT_H

#include "cli/core/cli_internal.h"

/* Whether neither an option, the environment nor a configuration file names a database. */
bool trilha_cli_uses_default_store(const trilha_cli *cli);
/* Appends the URL of the folder's only SQLite file besides the default one, going by names: it opens none. */
void trilha_cli_add_nearby_store(trilha_buffer *url);
/* Names the installed service's configuration. False: there is none. */
bool trilha_cli_hint_at_service(trilha_cli *cli);
/* Reports the error with a better fix than the library's. False: there is none, and nothing was printed. */
bool trilha_cli_report_absent(trilha_cli *cli, const trilha_error *error);

#endif
