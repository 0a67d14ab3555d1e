/* cli/core/sealing: see sealing.h. */
#include "cli/core/sealing.h"

#include <stdlib.h>

#include "base/store_url.h"
#include "trilha/subject.h"

enum { FILE_MAX = 1 << 20 };

trilha_status trilha_cli_use_sealing(trilha *handle, const trilha_config *config, trilha_error *error) {
  const trilha_sealing_options options = {
      .key_database = trilha_config_text(config, TRILHA_SETTING_KEY_DATABASE).data,
      .erasure_ledger = trilha_config_text(config, TRILHA_SETTING_ERASURE_LEDGER).data};
  return trilha_sealing_configure(handle, &options, error);
}

static trilha_status read_setting(const trilha_cli *cli, trilha_text yaml, trilha_setting setting,
                                  trilha_config **ret_config, trilha_error *error) {
  const trilha_config_sources sources = {
      .yaml = yaml, .path = cli->config_path, .environment = getenv, .part = trilha_setting_name(setting)};
  /* A mistake in a file that does not mention the setting must not stop the subcommand. */
  return strstr(yaml.data, sources.part) == NULL ? TRILHA_OK : trilha_config_load(&sources, ret_config, error);
}

static trilha_status load_setting(const trilha_cli *cli, trilha_text yaml, trilha_setting setting, trilha *handle,
                                  trilha_error *error) {
  trilha_config *config = NULL;
  trilha_status status = read_setting(cli, yaml, setting, &config, error);
  if (status == TRILHA_OK && config != NULL) status = trilha_cli_use_sealing(handle, config, error);
  trilha_config_free(config);
  return status;
}

void trilha_cli_find_ledger(const trilha_cli *cli, const trilha_config *service, const char *keyring,
                            trilha_buffer *out) {
  static const char file[] = "file:";
  const char *store = service == NULL ? cli->store_url : trilha_config_text(service, TRILHA_SETTING_STORE).data;
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_config *own = NULL;
  if (service == NULL && cli->config_path != NULL &&
      trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, NULL) == TRILHA_OK)
    (void)!read_setting(cli, trilha_buffer_text(&yaml), TRILHA_SETTING_ERASURE_LEDGER, &own, NULL);
  const trilha_config *config = service != NULL ? service : own;
  const char *named =
      config == NULL ? getenv("TRILHA_ERASURE_LEDGER") : trilha_config_text(config, TRILHA_SETTING_ERASURE_LEDGER).data;
  if (named != NULL && *named != '\0')
    trilha_buffer_add_string(out, named);
  else if (keyring != NULL && strncmp(keyring, file, strlen(file)) == 0 &&
           trilha_store_url_kind(trilha_text_of(store)) != TRILHA_STORE_KIND_POSTGRES)
    trilha_buffer_add_format(out, "%s" TRILHA_LEDGER_SUFFIX, keyring + strlen(file));
  trilha_config_free(own);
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
