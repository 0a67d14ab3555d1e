/* cli/sources: registered outboxes as --source and --all-sources choose them. Room: cli. */
#ifndef TRILHA_CLI_OUTBOX_SOURCES_H
#define TRILHA_CLI_OUTBOX_SOURCES_H

#include "cli/core/cli_internal.h"
#include "config/config.h"
#include "trilha/outbox.h"

typedef struct trilha_cli_sources {
  trilha_config *config; /* whose the sources are; NULL: none was asked for */
  const trilha_config_source *list[TRILHA_CONFIG_SOURCES_MAX];
  size_t count;
} trilha_cli_sources;

/* The sources that --source names or --all-sources means, in the order of the configuration; count 0: neither was
 * given. --store and --schema beside them are a usage error. The exit status. */
int trilha_cli_sources_take(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_sources *sources);
void trilha_cli_sources_done(trilha_cli_sources *sources);
/* SOURCE_NOT_FOUND, said; the exit status. */
int trilha_cli_source_unknown(trilha_cli *cli, const char *name);
bool trilha_cli_source_serves(const trilha_config_source *source, trilha_text destination);
/* The section `sources`; NULL if there is no file, or it has a fault. */
trilha_config *trilha_cli_load_sources_quietly(const trilha_cli *cli);
/* The retry_days of the outbox that the command works on, in milliseconds; 0 if it is not registered. */
int64_t trilha_cli_retry_ms(trilha_cli *cli, trilha_outbox_options where);

#endif
