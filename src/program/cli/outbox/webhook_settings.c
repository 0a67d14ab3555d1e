/* cli/outbox/webhook_settings: from flags and the environment to trilha_webhook_settings. */
#include "cli/outbox/webhook_settings.h"

#include <stdlib.h>

#include "cli/core/messages.h"
#include "cli/core/pem_files.h"

#define SAY_STATUS_LIST                                                                          \
  "--permanent-status must be statuses from 300 to 599, such as 400,404-406, or none; not '%s'", \
      "--permanent-status pede status de 300 a 599, como 400,404-406, ou none; não '%s'"
#define SAY_PROXY_PASSWORD                                                                                            \
  "other users can read the command line: put a proxy URL with credentials in TRILHA_WEBHOOK_PROXY, not in --proxy",  \
      "outros usuários podem ler a linha de comando: ponha a URL do proxy com credenciais em TRILHA_WEBHOOK_PROXY, " \
      "não em --proxy"

static const char *variable(const char *name) {
  const char *value = getenv(name);
  return value == NULL || value[0] == '\0' ? NULL : value;
}

/* Three digits, with the spaces around them; 0 when they are no status of a failure. */
static unsigned take_status(const char **at) {
  *at += strspn(*at, " ");
  size_t digits = strspn(*at, "0123456789");
  unsigned status = digits == 3 ? (unsigned)strtoul(*at, NULL, 10) : 0;
  *at += digits + strspn(*at + digits, " ");
  return status >= TRILHA_CLI_STATUS_FIRST && status <= TRILHA_CLI_STATUS_LAST ? status : 0;
}

static bool read_statuses(const char *at, trilha_cli_webhook_settings *out) {
  bool listed[TRILHA_CLI_STATUS_LAST + 1] = {false};
  out->settings.permanent_statuses = out->statuses;
  if (strcmp(at, "none") == 0) return true;
  do {
    unsigned first = take_status(&at), last = first;
    if (*at == '-') {
      at++;
      last = take_status(&at);
    }
    if (first == 0 || last < first || (*at != ',' && *at != '\0')) return false;
    for (unsigned status = first; status <= last; status++) listed[status] = true;
  } while (*at++ == ',');
  for (unsigned status = TRILHA_CLI_STATUS_FIRST; status <= TRILHA_CLI_STATUS_LAST; status++)
    if (listed[status]) out->statuses[out->settings.permanent_status_count++] = status;
  return true;
}

static void add_header(trilha_cli_webhook_settings *out, const char *line) {
  if (out->settings.header_count <= TRILHA_WEBHOOK_EXTRA_HEADERS_MAX) out->headers[out->settings.header_count++] = line;
}

static bool read_headers(const trilha_cli_args *args, trilha_cli_webhook_settings *out) {
  size_t count = 0;
  trilha_text *given = trilha_cli_values(args, "header", &count);
  bool read = given != NULL || !trilha_cli_has(args, "header");
  for (size_t i = 0; given != NULL && i < count; i++) add_header(out, given[i].data);
  free(given);
  const char *lines = variable("TRILHA_WEBHOOK_HEADERS");
  if (lines == NULL) return read;
  out->header_lines = strdup(lines);
  if (out->header_lines == NULL) return false;
  out->header_bytes = strlen(lines);
  char *rest = NULL;
  for (char *line = strtok_r(out->header_lines, "\r\n", &rest); line != NULL; line = strtok_r(NULL, "\r\n", &rest))
    add_header(out, line);
  return read;
}

int trilha_cli_webhook_settings_read(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_webhook_settings *out) {
  const char *proxy = trilha_cli_value(args, "proxy"), *statuses = trilha_cli_value(args, "permanent-status");
  if (proxy != NULL && strchr(proxy, '@') != NULL) return trilha_cli_usage(cli, SAY_PROXY_PASSWORD);
  static const char *const pem_options[] = {"ca-file", "proxy-ca-file", "client-cert", "client-key"};
  for (size_t i = 0; i < sizeof pem_options / sizeof pem_options[0]; i++)
    if (!trilha_cli_check_pem_file(cli, trilha_cli_value(args, pem_options[i]))) return TRILHA_EXIT_REFUSED;
  out->settings = (trilha_webhook_settings){.size = sizeof out->settings,
                                            .proxy = proxy != NULL ? proxy : variable("TRILHA_WEBHOOK_PROXY"),
                                            .proxy_ca_file = trilha_cli_value(args, "proxy-ca-file"),
                                            .proxy_resolves = trilha_cli_has(args, "proxy-resolves"),
                                            .client_certificate_file = trilha_cli_value(args, "client-cert"),
                                            .client_key_file = trilha_cli_value(args, "client-key"),
                                            .headers = out->headers,
                                            .id_per_revision = trilha_cli_has(args, "id-per-revision")};
  if (statuses != NULL && !read_statuses(statuses, out)) return trilha_cli_usage(cli, SAY_STATUS_LIST, statuses);
  return read_headers(args, out) ? TRILHA_EXIT_OK : trilha_cli_usage(cli, SAY_NO_MEMORY);
}

void trilha_cli_webhook_default_proxy(trilha_webhook_settings *settings, const trilha_config *config, const char *url) {
  if (settings->proxy != NULL) return;
  const trilha_proxy proxy = trilha_config_proxy(config, url);
  settings->proxy = proxy.url;
  if (settings->proxy_ca_file == NULL) settings->proxy_ca_file = proxy.ca_file;
}

void trilha_cli_webhook_settings_done(trilha_cli_webhook_settings *settings) {
  if (settings->header_lines != NULL) explicit_bzero(settings->header_lines, settings->header_bytes);
  free(settings->header_lines);
}
