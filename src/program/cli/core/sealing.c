/* cli/core/sealing: see sealing.h. */
#include "cli/core/sealing.h"

#include <stdlib.h>

#include "trilha/subject.h"

enum { FILE_MAX = 1 << 20 };

trilha_status trilha_cli_use_sealing(trilha *handle, const trilha_config *config, trilha_error *error) {
  const trilha_sealing_options options = {
      .size = sizeof options,
      .key_database = trilha_config_text(config, TRILHA_SETTING_KEY_DATABASE).data,
      .erasure_ledger = trilha_config_text(config, TRILHA_SETTING_ERASURE_LEDGER).data};
  return trilha_sealing_configure(handle, &options, error);
}

static trilha_status load_setting(const trilha_cli *cli, trilha_text yaml, trilha_setting setting, trilha *handle,
                                  trilha_error *error) {
  const trilha_config_sources sources = {
      .yaml = yaml, .path = cli->config_path, .environment = getenv, .part = trilha_setting_name(setting)};
  trilha_config *config = NULL;
  /* A mistake in a file that does not mention the setting must not stop the subcommand. */
  if (strstr(yaml.data, sources.part) == NULL) return TRILHA_OK;
  trilha_status status = trilha_config_load(&sources, &config, error);
  if (status == TRILHA_OK) status = trilha_cli_use_sealing(handle, config, error);
  trilha_config_free(config);
  return status;
}

trilha_status trilha_cli_load_sealing(const trilha_cli *cli, trilha *handle, trilha_error *error) {
  TRILHA_BUFFER_SCOPED yaml = {0};
  if (cli->config_path == NULL || (cli->verb->shared & TRILHA_CLI_KEYRING) == 0) return TRILHA_OK;
  /* The loaders of the other settings report an unreadable file that was only found in the working folder. */
  trilha_status status = trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, cli->config_named ? error : NULL);
  if (status != TRILHA_OK) return cli->config_named ? status : TRILHA_OK;
  status = load_setting(cli, trilha_buffer_text(&yaml), TRILHA_SETTING_KEY_DATABASE, handle, error);
  if (status != TRILHA_OK) return status;
  return load_setting(cli, trilha_buffer_text(&yaml), TRILHA_SETTING_ERASURE_LEDGER, handle, error);
}
