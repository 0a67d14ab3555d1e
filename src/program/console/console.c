/* console/console: makes a console from the configuration, or for loopback.
 *
 * Locks and ownership: the server's threads share a console; console_internal.h says what each lock guards.
 * `provider_turn` is taken before `mutex`, and `store_turn` is held with neither. The gate's rules own the console.
 * trilha_console_adopt() takes no mutex, because its caller holds the gate's write lock. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "config/node.h"
#include "console/console_internal.h"

enum { LOCAL_SESSION_S = 12 * 3600 };

static trilha_console *console_new(void) {
  trilha_console *console = calloc(1, sizeof *console);
  if (console == NULL) return NULL;
  pthread_mutex_init(&console->mutex, NULL);
  pthread_mutex_init(&console->store_turn, NULL);
  pthread_mutex_init(&console->provider_turn, NULL);
  return console;
}

void trilha_console_free(trilha_console *console) {
  if (console == NULL) return;
  if (console->authorization != NULL) explicit_bzero(console->authorization, strlen(console->authorization));
  char *texts[] = {console->origin,     console->issuer,  console->client_id, console->authorization, console->scope,
                   console->user_claim, console->ca_file, console->proxy,     console->proxy_ca_file};
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) free(texts[i]);
  for (size_t i = 0; i < TRILHA_CONSOLE_SESSIONS_MAX; i++) free(console->sessions[i].identity);
  pthread_mutex_destroy(&console->mutex);
  pthread_mutex_destroy(&console->store_turn);
  pthread_mutex_destroy(&console->provider_turn);
  free(console);
}

trilha_status trilha_console_new_local(const char *user, bool read_only, trilha_console **ret_console,
                                       trilha_error *err) {
  trilha_console *console = console_new();
  if (console == NULL) return trilha_error_no_memory(err);
  console->local = true;
  console->session_s = LOCAL_SESSION_S;
  console->local_identity = (trilha_token_identity){.all_tenants = true, .lists_sources = true, .read_only = read_only};
  snprintf(console->local_identity.subject, sizeof console->local_identity.subject, "%s", user);
  *ret_console = console;
  return TRILHA_OK;
}

bool trilha_console_new_code(trilha_console *console, char ret_code[TRILHA_CONSOLE_SECRET_SIZE]) {
  if (!trilha_console_secret(ret_code)) return false;
  pthread_mutex_lock(&console->mutex);
  memcpy(console->code, ret_code, sizeof console->code);
  pthread_mutex_unlock(&console->mutex);
  return true;
}

/* --- from the configuration ----------------------------------------------------------------------------------- */

/* Segments of unreserved characters, none of dots alone: a browser sends such a path as it is written. */
static bool is_plain_path(const char *path) {
  static const char unreserved[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._~";
  while (*path == '/' && strspn(path + 1, unreserved) > strspn(path + 1, ".")) path += 1 + strspn(path + 1, unreserved);
  return *path == '\0';
}

static void drop_suffix(char *text, const char *suffix) {
  const size_t size = strlen(text), suffix_size = strlen(suffix);
  if (size >= suffix_size && strcmp(text + size - suffix_size, suffix) == 0) text[size - suffix_size] = '\0';
}

/* Takes the URL as people copy it from the address bar, and keeps the origin as a browser writes it. */
static trilha_status take_origin(trilha_console *console, const char *url, trilha_error *err) {
  const char *authority = strstr(url, "://");
  size_t size = authority == NULL ? 0 : (size_t)(authority - url) + strlen("://");
  size += strcspn(url + size, "/?#@");
  snprintf(console->prefix, sizeof console->prefix, "%s", url + size);
  drop_suffix(console->prefix, "/");
  drop_suffix(console->prefix, "/console");
  if (!is_plain_path(console->prefix) || !trilha_console_url_is_safe((trilha_text){url, size}))
    return trilha_error_set(
        err, TRILHA_INVALID, "CONSOLE_URL_INVALID",
        "console.url must be https://HOST[:PORT][/PATH], with only letters, digits and -._~ between "
        "the path's slashes; http is allowed only on loopback");
  console->secure = strncmp(url, "https:", strlen("https:")) == 0;
  const char *port = console->secure ? ":443" : ":80";
  if (memcmp(url + size - strlen(port), port, strlen(port)) == 0) size -= strlen(port);
  console->origin = strndup(url, size);
  return console->origin == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

/* HTTP Basic, whose two parts OAuth wants form-encoded first. */
static void add_basic(trilha_buffer *header, trilha_text credentials) {
  trilha_buffer_add_string(header, "Authorization: Basic ");
  size_t from = header->size;
  if (!trilha_buffer_reserve(header, credentials.size * 2 + 4)) return;
  header->size += trilha_base64url((const unsigned char *)credentials.data, credentials.size, header->data + from);
  for (char *c = header->data + from; c < header->data + header->size; c++) {
    if (*c == '-') *c = '+';
    if (*c == '_') *c = '/';
  }
  while ((header->size - from) % 4 != 0 && header->failed == TRILHA_OK) trilha_buffer_add_char(header, '=');
}

static trilha_status take_secret(trilha_console *console, const char *path, trilha_error *err) {
  TRILHA_BUFFER_SCOPED file, credentials, header;
  bool is_private = false;
  trilha_buffer_init(&file, 0);
  trilha_buffer_init(&credentials, 0);
  trilha_buffer_init(&header, 0);
  trilha_status status = trilha_key_file_read(path, &file, &is_private, err);
  if (status != TRILHA_OK) return status;
  trilha_text secret = trilha_buffer_text(&file);
  while (secret.size > 0 && (unsigned char)secret.data[secret.size - 1] <= ' ') secret.size--;
  trilha_buffer_add_percent_encoded(&credentials, trilha_text_of(console->client_id), "");
  trilha_buffer_add_char(&credentials, ':');
  trilha_buffer_add_percent_encoded(&credentials, secret, "");
  add_basic(&header, trilha_buffer_text(&credentials));
  if (file.size > 0) explicit_bzero(file.data, file.size);
  if (credentials.size > 0) explicit_bzero(credentials.data, credentials.size);
  console->authorization = trilha_buffer_take(&header, NULL);
  if (console->authorization == NULL || credentials.failed != TRILHA_OK) return trilha_error_no_memory(err);
  if (is_private) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_DENIED, "KEY_FILE_OPEN_TO_OTHERS", "others may read %s: run chmod 600 on it",
                          path);
}

static trilha_status take_provider(trilha_console *console, const trilha_config_node *oidc, trilha_error *err) {
  const struct {
    const char *name;
    char **text;
  } settings[] = {{"issuer", &console->issuer},
                  {"client_id", &console->client_id},
                  {"scope", &console->scope},
                  {"user_claim", &console->user_claim},
                  {"ca_file", &console->ca_file}};
  for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
    const char *value = trilha_node_text(oidc, settings[i].name);
    if (value != NULL && (*settings[i].text = strdup(value)) == NULL) return trilha_error_no_memory(err);
  }
  if (!trilha_console_url_is_safe(trilha_text_of(console->issuer)))
    return trilha_error_set(err, TRILHA_INVALID, "CONSOLE_URL_INVALID",
                            "console.oidc.issuer must be an https URL; http is allowed only on loopback");
  console->rules.issuer = trilha_text_of(console->issuer);
  console->rules.audience = trilha_text_of(console->client_id);
  const char *logout = trilha_node_text(oidc, "logout");
  console->logs_out_at_provider = strcmp(logout, "console") != 0;
  console->returns_after_logout = strcmp(logout, "provider_and_return") == 0;
  const char *secret_file = trilha_node_text(oidc, "client_secret_file");
  return secret_file == NULL ? TRILHA_OK : take_secret(console, secret_file, err);
}

static trilha_status take_proxy(trilha_console *console, trilha_proxy proxy, trilha_error *err) {
  const bool copied = (proxy.url == NULL || (console->proxy = strdup(proxy.url)) != NULL) &&
                      (proxy.ca_file == NULL || (console->proxy_ca_file = strdup(proxy.ca_file)) != NULL);
  return copied ? TRILHA_OK : trilha_error_no_memory(err);
}

trilha_status trilha_console_new(const trilha_config *config, const trilha_token_rules *rules,
                                 const trilha_diagnostics *diagnostics, trilha_console **ret_console,
                                 trilha_error *err) {
  const trilha_config_node *section = trilha_config_section(config, "console");
  if (section == NULL) return TRILHA_OK;
  trilha_console *console = console_new();
  if (console == NULL) return trilha_error_no_memory(err);
  console->diagnostics = diagnostics;
  console->rules = *rules;
  console->session_s = trilha_node_number(section, "session_s");
  trilha_status status = take_origin(console, trilha_node_text(section, "url"), err);
  if (status == TRILHA_OK) status = take_provider(console, trilha_node_member(section, "oidc"), err);
  if (status == TRILHA_OK) status = take_proxy(console, trilha_config_proxy(config, console->issuer), err);
  if (status == TRILHA_OK)
    *ret_console = console;
  else
    trilha_console_free(console);
  return status;
}

void trilha_console_share(trilha_console *console, trilha_console_logins logins) {
  if (console != NULL) console->logins = logins;
}

void trilha_console_adopt(trilha_console *console, trilha_console *old) {
  if (console == NULL || old == NULL || console->session_s != old->session_s) return;
  const trilha_token_rules *a = &console->rules, *b = &old->rules;
  const trilha_text pairs[][2] = {{a->issuer, b->issuer},
                                  {a->audience, b->audience},
                                  {a->role_claim, b->role_claim},
                                  {a->role, b->role},
                                  {a->viewer_role, b->viewer_role},
                                  {a->sources_role, b->sources_role},
                                  {a->tenant_claim, b->tenant_claim}};
  for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++)
    if (!trilha_text_equal(pairs[i][0], pairs[i][1])) return;
  memcpy(console->sessions, old->sessions, sizeof old->sessions);
  memset(old->sessions, 0, sizeof old->sessions);
}
