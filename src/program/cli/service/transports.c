/* cli/service/transports: the transports webhook, exec, log and stdout, from a destination's entry. */
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "access/signature.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/consumer/exec.h"
#include "cli/outbox/webhook_settings.h"
#include "cli/service/supervisor.h"
#include "cli/service/transport.h"
#include "os/os.h"
#include "transport/exec/exec.h"
#include "trilha/webhook.h"

enum { STATUSES_MAX = TRILHA_CLI_STATUS_LAST - TRILHA_CLI_STATUS_FIRST + 1 };

/* --- webhook ---------------------------------------------------------------------------------------------------- */

static trilha_status read_secrets(bool of_flags, const trilha_config_node *node, trilha_buffer *text,
                                  const char **words, size_t *ret_count, trilha_error *error) {
  const char *path = trilha_node_text(node, "secret_file"), *given = trilha_node_text(node, "secrets");
  if (path == NULL && given == NULL) return TRILHA_OK;
  if (path != NULL && given != NULL)
    return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                            "a webhook takes secret_file or secrets, not both");
  trilha_status status = path == NULL ? TRILHA_OK : trilha_signer_read(path, text, error);
  if (given != NULL) trilha_buffer_add_string(text, given);
  if (status == TRILHA_OK) status = trilha_buffer_check(text, error);
  if (status != TRILHA_OK) return status;
  *ret_count = trilha_signer_words(text->data, words);
  if (*ret_count > 0) return TRILHA_OK;
  return trilha_error_set(error, of_flags ? TRILHA_USAGE : TRILHA_INVALID, "CONFIG_INVALID",
                          "%s holds no secret: add one, or remove %s", path == NULL ? "secrets" : path,
                          of_flags ? "--secret-file" : "the setting");
}

static trilha_webhook_options options_of(const trilha_config_node *node, const char **secrets,
                                         unsigned statuses[STATUSES_MAX]) {
  trilha_webhook_options options = {
      .url = trilha_node_text(node, "url"),
      .secrets = secrets,
      .authorization = trilha_node_text(node, "authorization"),
      .ca_file = trilha_node_text(node, "ca_file"),
      .proxy = trilha_node_text(node, "proxy"),
      .proxy_ca_file = trilha_node_text(node, "proxy_ca_file"),
      .proxy_resolves = trilha_node_flag(node, "proxy_resolves"),
      .id_per_revision = trilha_node_flag(node, "id_per_revision"),
      .client_certificate_file = trilha_node_text(node, "client_certificate"),
      .client_key_file = trilha_node_text(node, "client_key"),
      .permanent_statuses = trilha_node_member(node, "permanent_statuses") == NULL ? NULL : statuses};
  options.allow_networks = trilha_node_words(node, "allow_networks", &options.allow_network_count);
  if (trilha_node_flag(node, "structured")) options.mapper.map = trilha_map_cloudevents_structured;
  options.headers = trilha_node_words(node, "headers", &options.header_count);
  const char *const *words = trilha_node_words(node, "permanent_statuses", NULL);
  for (; *words != NULL && options.permanent_status_count < STATUSES_MAX; words++)
    statuses[options.permanent_status_count++] = (unsigned)strtoul(*words, NULL, 10);
  return options;
}

/* `worker run --webhook` reads these variables. The service does not: it has many receivers, and one's credentials must
 * not reach another. */
static void warn_of_ignored_variables(const trilha_part *part, const trilha_config_node *node) {
  const struct {
    const char *variable, *setting;
    bool is_set;
  } pairs[] = {{"TRILHA_WEBHOOK_SECRETS", "secrets",
                trilha_node_text(node, "secrets") != NULL || trilha_node_text(node, "secret_file") != NULL},
               {"TRILHA_WEBHOOK_AUTHORIZATION", "authorization", trilha_node_text(node, "authorization") != NULL},
               {"TRILHA_WEBHOOK_PROXY", "proxy", trilha_node_text(node, "proxy") != NULL},
               {"TRILHA_WEBHOOK_HEADERS", "headers", *trilha_node_words(node, "headers", NULL) != NULL}};
  for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
    const char *value = getenv(pairs[i].variable);
    if (pairs[i].is_set || value == NULL || *value == '\0') continue;
    TRILHA_BUFFER_SCOPED text = {0};
    trilha_buffer_add_format(
        &text, "%s ignores %s: set `%s` in this destination's webhook, where ${NAME} stands for a variable",
        part->foreground == NULL ? "the service" : "a worker without --webhook", pairs[i].variable, pairs[i].setting);
    trilha_emit(&part->diagnostics, TRILHA_WARNING, "webhook.variable_ignored", trilha_buffer_text(&text).data, NULL);
  }
}

static trilha_status open_webhook(const trilha_part *part, const trilha_config_node *node, trilha_transport *transport,
                                  void **ret_state, trilha_error *error) {
  const char *secrets[TRILHA_WEBHOOK_SECRETS_MAX + 1];
  unsigned statuses[STATUSES_MAX];
  trilha_webhook_options options = options_of(node, secrets, statuses);
  if (options.proxy == NULL) {
    const trilha_proxy proxy = trilha_config_proxy(part->config, trilha_node_text(node, "url"));
    options.proxy = proxy.url;
    if (options.proxy_ca_file == NULL) options.proxy_ca_file = proxy.ca_file;
  }
  options.diagnostics = part->diagnostics;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_webhook *webhook = NULL;
  warn_of_ignored_variables(part, node);
  trilha_status status = read_secrets(part->foreground != NULL, node, &text, secrets, &options.secret_count, error);
  if (status == TRILHA_OK) status = trilha_webhook_new(&options, &webhook, error);
  if (text.data != NULL) explicit_bzero(text.data, text.size);
  if (status == TRILHA_OK && part->foreground == NULL) status = trilha_webhook_check_address(webhook, error);
  if (status == TRILHA_OK) *transport = trilha_webhook_transport(webhook, transport->destination);
  *ret_state = webhook;
  return status;
}

trilha_status trilha_transport_check_webhook(const trilha_config_node *node, trilha_error *error) {
  const char *secrets[TRILHA_WEBHOOK_SECRETS_MAX + 1], *ca_file = trilha_node_text(node, "ca_file");
  unsigned statuses[STATUSES_MAX];
  trilha_webhook_options options = options_of(node, secrets, statuses);
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_webhook *webhook = NULL;
  if (ca_file != NULL && access(ca_file, R_OK) != 0)
    return trilha_error_set_errno(error, TRILHA_IO, "FILE_OPEN", errno, "cannot read %s", ca_file);
  trilha_status status = read_secrets(false, node, &text, secrets, &options.secret_count, error);
  if (status == TRILHA_OK) status = trilha_webhook_new(&options, &webhook, error);
  if (text.data != NULL) explicit_bzero(text.data, text.size);
  trilha_webhook_free(webhook);
  return status;
}

static void close_webhook(void *take_state) {
  trilha_webhook_free(take_state);
}

const trilha_transport_kind trilha_transport_kind_webhook = {
    .name = "webhook", .open = open_webhook, .close = close_webhook};

/* --- exec ------------------------------------------------------------------------------------------------------- */

static trilha_status open_exec(const trilha_part *part, const trilha_config_node *node, trilha_transport *transport,
                               void **ret_state, trilha_error *error) {
  const char *const *command = trilha_node_words(node, "command", NULL);
  trilha_exec_transport *exec = calloc(1, sizeof *exec);
  if (exec == NULL) return trilha_error_no_memory(error);
  *ret_state = transport->user = exec;
  *exec = (trilha_exec_transport){trilha_cli_exec_argv(command), part->cli->err.fd, trilha_cli_escape};
  transport->send = trilha_exec_transport_send;
  transport->at_once = 16; /* a worker's lanes, so that one tenant's programs cannot take every thread */
  transport->guarantee = TRILHA_GUARANTEE_DURABLE;
  if (exec->argv == NULL) return trilha_error_no_memory(error);
  /* Nothing restarts a subcommand, so there a missing program fails only the attempt. */
  return part->foreground != NULL && trilha_os_has.services ? TRILHA_OK : trilha_cli_exec_find(command[0], error);
}

static void close_exec(void *take_state) {
  trilha_exec_transport *exec = take_state;
  free((void *)exec->argv);
  free(exec);
}

const trilha_transport_kind trilha_transport_kind_exec = {.name = "exec", .open = open_exec, .close = close_exec};

/* --- the event log ---------------------------------------------------------------------------------------------- */

static trilha_status open_log(const trilha_part *part, const trilha_config_node *node, trilha_transport *transport,
                              void **ret_state, trilha_error *error) {
  transport->send = trilha_send_to_bus;
  transport->guarantee = TRILHA_GUARANTEE_DURABLE;
  return TRILHA_OK;
}

static trilha_status connect_log(trilha_part *part, trilha_transport *transport, void **state, trilha_error *error) {
  const trilha_status status = trilha_part_open_log(part, error);
  transport->user = part->log;
  return status;
}

const trilha_transport_kind trilha_transport_kind_log = {.name = "log", .open = open_log, .connect = connect_log};

/* --- standard output, which only a subcommand can choose --------------------------------------------------------- */

static trilha_status send_to_stdout(void *user, const trilha_envelope *envelope, trilha_error *error) {
  trilha_foreground *foreground = user;
  char *json = NULL;
  size_t size = 0;
  trilha_status status = trilha_envelope_to_json(envelope, &json, &size, error);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&foreground->cli_lock);
  trilha_cli_put(&foreground->cli->out, (trilha_text){json, size});
  trilha_cli_puts(&foreground->cli->out, "\n");
  const bool written = trilha_cli_flush(&foreground->cli->out);
  pthread_mutex_unlock(&foreground->cli_lock);
  trilha_free(json);
  if (written) return TRILHA_OK;
  trilha_supervisor_stop(foreground->supervisor); /* the message stays for the next worker */
  return trilha_error_set_errno(error, TRILHA_UNAVAILABLE, "OUTPUT_FAILED", foreground->cli->out.os_errno,
                                "standard output cannot be written");
}

static trilha_status open_stdout(const trilha_part *part, const trilha_config_node *node, trilha_transport *transport,
                                 void **ret_state, trilha_error *error) {
  transport->send = send_to_stdout;
  transport->user = part->foreground;
  transport->at_once = 1;
  transport->guarantee = TRILHA_GUARANTEE_BEST_EFFORT;
  transport->because = "the reader of standard output does not acknowledge lines";
  return TRILHA_OK;
}

const trilha_transport_kind trilha_transport_kind_stdout = {.name = "stdout", .open = open_stdout};
