/* cli/serve/reload: `trilha serve --reload`: asks every running instance to reload, and waits for the results. */
#include "base/clock.h"
#include "base/error.h"
#include "cli/serve/serve_internal.h"
#include "doctor/instances.h"
#include "trilha/instances.h"

enum { POLL_MS = 100 };

/* The instance after its next reload; NULL: it has not got there. */
static const trilha_instance_state *after_reload(const trilha_instances *now, const trilha_instance_state *before) {
  for (size_t i = 0; now != NULL && i < now->count; i++)
    if (strcmp(now->items[i]->name, before->name) == 0 && now->items[i]->reloads > before->reloads)
      return now->items[i];
  return NULL;
}

static bool all_reloaded(const trilha_instances *before, const trilha_instances *now) {
  for (size_t i = 0; i < before->count; i++)
    if (!before->items[i]->silent && after_reload(now, before->items[i]) == NULL) return false;
  return true;
}

static int put_result(trilha_cli *cli, const trilha_instance_state *before, const trilha_instance_state *after) {
  trilha_cli_put_safe(&cli->out, trilha_text_of(before->name));
  if (after == NULL) {
    trilha_cli_tell(cli, ": no answer; read its log\n", ": sem resposta; leia o seu log\n");
    return TRILHA_EXIT_FAILED;
  }
  if (after->reload_code == NULL) {
    trilha_cli_tell(cli, ": reloaded\n", ": recarregada\n");
    return TRILHA_EXIT_OK;
  }
  trilha_cli_tell(cli, ": refused, and keeps the old configuration: ", ": recusou, e mantém a configuração antiga: ");
  trilha_cli_put_safe(&cli->out, trilha_text_of(after->reload_cause));
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_EXIT_REFUSED;
}

static trilha_status ask_all(trilha *log, const trilha_instances *instances, trilha_error *error) {
  if (trilha_instances_running(instances) == NULL)
    return trilha_error_set(error, TRILHA_NOT_FOUND, "INSTANCE_NOT_FOUND",
                            "no instance of the service runs on this store; start one with `trilha serve`");
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < instances->count; i++)
    if (!instances->items[i]->silent)
      status = trilha_instance_request(log, trilha_text_of(instances->items[i]->name), TRILHA_TEXT("reload"),
                                       (trilha_text){0}, TRILHA_TEXT("trilha serve --reload"), error);
  return status;
}

int trilha_cli_reload_service(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_config *config = NULL;
  int code = trilha_cli_load_config(cli, args, &config);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_options options = {.store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data,
                                  .user = cli->user};
  trilha *log = NULL;
  trilha_instances *before = NULL, *now = NULL;
  trilha_error error = {0};
  const bool without_log = trilha_text_is(trilha_config_text(config, TRILHA_SETTING_SERVE_EVENT_LOG), "false");
  trilha_status status =
      without_log ? trilha_error_set(&error, TRILHA_USAGE, "LOG_NOT_OPEN",
                                     "without an event log the instances cannot be reached: send SIGHUP to each")
                  : trilha_open(&options, &log, &error);
  if (status == TRILHA_OK) status = trilha_instances_read(log, NULL, &before, &error);
  if (status == TRILHA_OK) status = ask_all(log, before, &error);
  const trilha_deadline until = trilha_deadline_in_ms(TRILHA_INSTANCE_SILENT_MS);
  while (status == TRILHA_OK && !all_reloaded(before, now) && !trilha_deadline_passed(until)) {
    trilha_clock_sleep_ms(POLL_MS);
    trilha_instances_free(now);
    now = NULL;
    status = trilha_instances_read(log, NULL, &now, &error);
  }
  if (status != TRILHA_OK) code = trilha_cli_fail(cli, &error);
  for (size_t i = 0; status == TRILHA_OK && i < before->count; i++) {
    const trilha_instance_state *instance = before->items[i];
    const int result = instance->silent ? TRILHA_EXIT_OK : put_result(cli, instance, after_reload(now, instance));
    if (result > code) code = result;
  }
  trilha_instances_free(before);
  trilha_instances_free(now);
  trilha_close(log);
  trilha_config_free(config);
  return code;
}
