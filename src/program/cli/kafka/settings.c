/* cli/kafka/settings: finds the Kafka settings of a command. */
#include "cli/kafka/settings.h"

#include "base/error.h"
#include "cli/serve/serve_internal.h"
#include "config/kafka.h"

enum { CONFIG_BYTES = 1 << 20 };

/* A fault in a file that says nothing of Kafka must not stop a consumer of the log. A file in another encoding
 * cannot be searched, so it counts, and loading it says how to save it. */
static bool may_mention_kafka(const trilha_cli *cli) {
  TRILHA_BUFFER_SCOPED yaml = {0};
  if (cli->config_path == NULL) return false;
  const trilha_status status = trilha_cli_read_file(cli->config_path, CONFIG_BYTES, &yaml, NULL);
  return status == TRILHA_OK ? strstr(trilha_buffer_text(&yaml).data, "kafka") != NULL : status == TRILHA_INVALID;
}

int trilha_cli_kafka_config(trilha_cli *cli, bool required, trilha_config **ret_config) {
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_error error = {0};
  const int code = may_mention_kafka(cli) ? trilha_cli_load_section(cli, "kafka", ret_config) : TRILHA_EXIT_OK;
  if (code != TRILHA_EXIT_OK) return code;
  if (trilha_config_kafka(*ret_config, &settings, &error) == TRILHA_OK && required && settings.size == 0)
    trilha_error_set(&error, TRILHA_USAGE, "KAFKA_NOT_CONFIGURED",
                     "there are no Kafka settings: add a kafka section to trilha.yaml, or set TRILHA_KAFKA");
  return error.status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

int trilha_cli_kafka_settings(trilha_cli *cli, bool required, trilha_buffer *out) {
  trilha_config *config = NULL;
  trilha_error error = {0};
  int code = trilha_cli_kafka_config(cli, required, &config);
  if (code == TRILHA_EXIT_OK && trilha_config_kafka(config, out, &error) != TRILHA_OK)
    code = trilha_cli_fail(cli, &error);
  trilha_config_free(config);
  return code;
}

int trilha_cli_open_with_kafka(trilha_cli *cli, bool required, trilha **ret_handle) {
  TRILHA_BUFFER_SCOPED settings = {0};
  trilha_error error = {0};
  int code = trilha_cli_kafka_settings(cli, required, &settings);
  if (code == TRILHA_EXIT_OK) code = trilha_cli_open(cli, ret_handle);
  if (code != TRILHA_EXIT_OK || settings.size == 0) return code;
  if (trilha_set_kafka(*ret_handle, trilha_buffer_text(&settings), &error) == TRILHA_OK) return TRILHA_EXIT_OK;
  trilha_close(*ret_handle);
  *ret_handle = NULL;
  return trilha_cli_fail(cli, &error);
}

trilha_status trilha_cli_use_kafka(trilha *handle, const trilha_config *config, trilha_error *error) {
  TRILHA_BUFFER_SCOPED settings = {0};
  const trilha_status status = trilha_config_kafka(config, &settings, error);
  if (status != TRILHA_OK || settings.size == 0) return status;
  return trilha_set_kafka(handle, trilha_buffer_text(&settings), error);
}
