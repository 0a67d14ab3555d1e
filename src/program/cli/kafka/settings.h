/* cli/kafka_settings: the Kafka settings of a command, as the JSON that the library takes. */
#ifndef TRILHA_CLI_KAFKA_SETTINGS_H
#define TRILHA_CLI_KAFKA_SETTINGS_H

#include "cli/core/cli_internal.h"
#include "config/config.h"
#include "trilha/kafka.h"

/* Loads the file's section kafka, if it has one; `*ret_config` starts as NULL and is the caller's, also on failure.
 * Returns an exit status. */
int trilha_cli_kafka_config(trilha_cli *cli, bool required, trilha_config **ret_config);
/* Loads the section `kafka` of the command's configuration file; `out` stays empty when there are no settings.
 * Returns an exit status. With `required`, having none is a usage error. */
int trilha_cli_kafka_settings(trilha_cli *cli, bool required, trilha_buffer *out);
/* trilha_cli_open(), with those settings given to the handle. */
int trilha_cli_open_with_kafka(trilha_cli *cli, bool required, trilha **ret_handle);
/* Gives the handle the settings of a loaded configuration. */
trilha_status trilha_cli_use_kafka(trilha *handle, const trilha_config *config, trilha_error *error) TRILHA_MUST_USE;

/* move.c: `trilha consumers move` for a type that begins with "kafka:". Returns an exit status. */
int trilha_cli_move_partitions(trilha_cli *cli, const trilha_cli_args *args);

#endif
