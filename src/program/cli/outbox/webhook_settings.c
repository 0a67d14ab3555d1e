/* cli/outbox/webhook_settings: lays flags and the environment over a `webhook` object. Secrets come only from a file or
 * the environment, because other users can read a command line. */
#include "cli/outbox/webhook_settings.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/assert.h"
#include "cli/core/messages.h"
#include "cli/core/pem_files.h"
#include "cli/service/transport.h"
#include "trilha/webhook.h"

#define SAY_STATUS_LIST                                                                          \
  "--permanent-status must be statuses from 300 to 599, such as 400,404-406, or none; not '%s'", \
      "--permanent-status pede status de 300 a 599, como 400,404-406, ou none; não '%s'"
#define SAY_PROXY_PASSWORD                                                                                            \
  "other users can read the command line: put a proxy URL with credentials in TRILHA_WEBHOOK_PROXY, not in --proxy",  \
      "outros usuários podem ler a linha de comando: ponha a URL do proxy com credenciais em TRILHA_WEBHOOK_PROXY, " \
      "não em --proxy"
#define SAY_UNUSABLE \
  "warning: continuing without the %s that %s declares: %s", "aviso: continuando sem o %s que %s declara: %s"

enum { STATUS_COUNT = TRILHA_CLI_STATUS_LAST - TRILHA_CLI_STATUS_FIRST + 1, MEMBERS_MAX = 32 };

/* Each list has one item more than the library takes, so that it sees too many, and ends with NULL. */
struct trilha_cli_webhook_settings {
  trilha_config_node node, members[MEMBERS_MAX];
  const char *headers[TRILHA_WEBHOOK_EXTRA_HEADERS_MAX + 2], *networks[TRILHA_WEBHOOK_NETWORKS_MAX + 2];
  const char *statuses[STATUS_COUNT + 1];
  char status_digits[STATUS_COUNT][4];
  trilha_buffer header_lines;
};

static const struct {
  const char *setting, *option, *variable;
} scalars[] = {{"url", "webhook", NULL},
               {"secret_file", "secret-file", NULL},
               {"authorization", NULL, "TRILHA_WEBHOOK_AUTHORIZATION"},
               {"structured", "structured", NULL},
               {"ca_file", "ca-file", NULL},
               {"proxy", "proxy", "TRILHA_WEBHOOK_PROXY"},
               {"proxy_ca_file", "proxy-ca-file", NULL},
               {"proxy_resolves", "proxy-resolves", NULL},
               {"client_certificate", "client-cert", NULL},
               {"client_key", "client-key", NULL},
               {"id_per_revision", "id-per-revision", NULL}};

/* The variables belong to the URL of --webhook. */
static const char *variable(const trilha_cli_args *args, const char *name) {
  const char *value = name == NULL || !trilha_cli_has(args, "webhook") ? NULL : getenv(name);
  return value == NULL || value[strspn(value, " \t\r\n")] == '\0' ? NULL : value;
}

static trilha_config_node *add_member(trilha_cli_webhook_settings *out, const char *name) {
  trilha_config_node *member = &out->members[out->node.count++];
  member->name = name;
  return member;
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
  trilha_config_node *list = add_member(out, "permanent_statuses");
  list->words = out->statuses;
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
  for (unsigned status = TRILHA_CLI_STATUS_FIRST; status <= TRILHA_CLI_STATUS_LAST; status++) {
    if (!listed[status]) continue;
    snprintf(out->status_digits[list->count], sizeof out->status_digits[0], "%u", status);
    out->statuses[list->count] = out->status_digits[list->count];
    list->count++;
  }
  return true;
}

static trilha_config_node *add_list(trilha_cli_webhook_settings *out, const char *name, const char **words, size_t max,
                                    const trilha_cli_args *args, const char *option) {
  trilha_config_node *list = add_member(out, name);
  list->words = words;
  for (size_t i = 0; i < args->given_count && list->count <= max; i++)
    if (strcmp(args->given[i].option->name, option) == 0) words[list->count++] = args->given[i].value;
  return list;
}

static bool read_headers(const trilha_cli_args *args, trilha_cli_webhook_settings *out) {
  enum { MAX = TRILHA_WEBHOOK_EXTRA_HEADERS_MAX };
  trilha_config_node *list = add_list(out, "headers", out->headers, MAX, args, "header");
  const char *lines = variable(args, "TRILHA_WEBHOOK_HEADERS");
  if (lines == NULL) return true;
  trilha_buffer_add_string(&out->header_lines, lines);
  if (trilha_buffer_check(&out->header_lines, NULL) != TRILHA_OK) return false;
  char *rest = NULL;
  for (char *line = strtok_r(out->header_lines.data, "\r\n", &rest); line != NULL && list->count <= MAX;
       line = strtok_r(NULL, "\r\n", &rest))
    out->headers[list->count++] = line;
  return true;
}

/* --- the declared entry ----------------------------------------------------------------------------------------- */

static bool has_header(const char *const *headers, size_t count, const char *header) {
  for (size_t i = 0; i < count; i++)
    if (strncasecmp(headers[i], header, strcspn(header, ":") + 1) == 0) return true;
  return false;
}

static trilha_config_node *find_member(trilha_cli_webhook_settings *out, const char *name) {
  for (size_t i = 0; i < out->node.count; i++)
    if (strcmp(out->members[i].name, name) == 0) return &out->members[i];
  return add_member(out, name);
}

static void inherit_headers(trilha_cli_webhook_settings *out, const trilha_config_node *declared) {
  trilha_config_node *list = find_member(out, "headers");
  const size_t given = list->count;
  const bool has_authorization = trilha_node_text(&out->node, "authorization") != NULL;
  for (const char *const *header = trilha_node_words(declared, "headers", NULL); *header != NULL; header++) {
    if (has_authorization && has_header(header, 1, "Authorization:")) continue;
    if (list->count <= TRILHA_WEBHOOK_EXTRA_HEADERS_MAX && !has_header(out->headers, given, *header))
      out->headers[list->count++] = *header;
  }
}

static bool is_replaced(const trilha_cli_webhook_settings *given, const char *setting) {
  /* A command line with --webhook keeps its wire format and its route. The others only make sense with the setting they
   * go with. */
  static const struct {
    const char *setting, *by;
  } pairs[] = {{"structured", "url"},      {"id_per_revision", "url"},
               {"proxy", "url"},           {"proxy_resolves", "url"},
               {"proxy_ca_file", "url"},   {"secrets", "secret_file"},
               {"secret_file", "secrets"}, {"proxy_resolves", "proxy"},
               {"proxy_ca_file", "proxy"}, {"client_key", "client_certificate"}};
  for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++)
    if (strcmp(pairs[i].setting, setting) == 0 && trilha_node_text(&given->node, pairs[i].by) != NULL) return true;
  const size_t headers = trilha_node_member(&given->node, "headers")->count;
  if (strcmp(setting, "authorization") == 0 && has_header(given->headers, headers, "Authorization:")) return true;
  const trilha_config_node *own = trilha_node_member(&given->node, setting);
  if (own == NULL) return false;
  return own->words == given->networks ? own->count > 0 : own->text != NULL || own->words != NULL;
}

/* A command line with --webhook is complete, and its user may not be able to read the service's files. */
static bool is_usable(trilha_cli *cli, const trilha_config_node *declared, const trilha_config_node *setting) {
  trilha_config_node members[3] = {*trilha_node_member(declared, "url"), *setting};
  trilha_config_node alone = {.name = "webhook", .children = members, .count = 2};
  if (strncmp(setting->name, "client_", strlen("client_")) == 0) {
    const char *other = strcmp(setting->name, "client_key") == 0 ? "client_certificate" : "client_key";
    members[alone.count++] = (trilha_config_node){.name = other, .text = trilha_node_text(declared, other)};
  }
  trilha_error error = {0};
  if (trilha_transport_check_webhook(&alone, &error) == TRILHA_OK) return true;
  trilha_cli_say(cli, SAY_UNUSABLE, setting->name, cli->config_path, error.text);
  return false;
}

static void inherit(trilha_cli *cli, trilha_cli_webhook_settings *out, const trilha_config_node *declared) {
  const bool has_flag = trilha_node_text(&out->node, "url") != NULL;
  const trilha_config_node *headers = trilha_node_member(declared, "headers");
  bool taken[MEMBERS_MAX];
  TRILHA_ASSERT(out->node.count + declared->count <= MEMBERS_MAX);
  if (headers != NULL && has_flag && !is_usable(cli, declared, headers)) headers = NULL;
  for (size_t i = 0; i < declared->count; i++)
    taken[i] = !is_replaced(out, declared->children[i].name) &&
               (!has_flag || is_usable(cli, declared, &declared->children[i]));
  if (headers != NULL) inherit_headers(out, declared);
  for (size_t i = 0; i < declared->count; i++)
    if (taken[i]) *find_member(out, declared->children[i].name) = declared->children[i];
}

int trilha_cli_webhook_settings_read(trilha_cli *cli, const trilha_cli_args *args, const trilha_config_node *declared,
                                     trilha_cli_webhook_settings **ret_settings) {
  const char *proxy = trilha_cli_value(args, "proxy"), *statuses = trilha_cli_value(args, "permanent-status");
  if (proxy != NULL && strchr(proxy, '@') != NULL) return trilha_cli_usage(cli, SAY_PROXY_PASSWORD);
  static const char *const pem_options[] = {"ca-file", "proxy-ca-file", "client-cert", "client-key"};
  for (size_t i = 0; i < sizeof pem_options / sizeof pem_options[0]; i++)
    if (!trilha_cli_check_pem_file(cli, trilha_cli_value(args, pem_options[i]))) return TRILHA_EXIT_REFUSED;
  trilha_cli_webhook_settings *out = *ret_settings = calloc(1, sizeof *out);
  if (out == NULL) return trilha_cli_usage(cli, SAY_NO_MEMORY);
  out->node = (trilha_config_node){.name = "webhook", .children = out->members};
  for (size_t i = 0; i < sizeof scalars / sizeof scalars[0]; i++) {
    const char *text = variable(args, scalars[i].variable);
    for (size_t k = 0; scalars[i].option != NULL && k < args->given_count; k++)
      if (strcmp(args->given[k].option->name, scalars[i].option) == 0)
        text = args->given[k].option->kind == TRILHA_CLI_FLAG ? "true" : args->given[k].value;
    add_member(out, scalars[i].setting)->text = text;
  }
  if (!trilha_cli_has(args, "secret-file")) add_member(out, "secrets")->text = variable(args, "TRILHA_WEBHOOK_SECRETS");
  add_list(out, "allow_networks", out->networks, TRILHA_WEBHOOK_NETWORKS_MAX, args, "allow-network");
  if (statuses != NULL && !read_statuses(statuses, out)) return trilha_cli_usage(cli, SAY_STATUS_LIST, statuses);
  if (!read_headers(args, out)) return trilha_cli_usage(cli, SAY_NO_MEMORY);
  if (declared != NULL) inherit(cli, out, declared);
  return TRILHA_EXIT_OK;
}

const trilha_config_node *trilha_cli_webhook_settings_node(const trilha_cli_webhook_settings *settings) {
  return &settings->node;
}

void trilha_cli_webhook_settings_free(trilha_cli_webhook_settings *settings) {
  if (settings == NULL) return;
  if (settings->header_lines.data != NULL) explicit_bzero(settings->header_lines.data, settings->header_lines.size);
  trilha_buffer_done(&settings->header_lines);
  free(settings);
}
