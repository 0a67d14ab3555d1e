/* store/postgres/target: reads the host list and the failover settings of a connection string. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "json/json.h"
#include "postgres_internal.h"

enum { HOST_TIMEOUT_SECONDS_MAX = 3600 };

static const char *value_of(const PQconninfoOption *options, const char *keyword) {
  const char *value = trilha_pg_conninfo_value(options, keyword);
  return value == NULL ? "" : value;
}

/* The invalid channel_binding makes libpq give up before it opens a socket. */
PGconn *trilha_pg_unconnected(const char *conninfo) {
  const char *const names[] = {"dbname", "channel_binding", NULL};
  const char *const values[] = {conninfo, "do-not-connect", NULL};
  return PQconnectStartParams(names, values, 1);
}

/* The options after libpq has applied the service file and the environment. libpq reveals them only for a connection
 * object. */
PQconninfoOption *trilha_pg_effective_options(const char *conninfo) {
  PGconn *pg = trilha_pg_unconnected(conninfo);
  if (pg == NULL) return NULL;
  PQconninfoOption *options = PQconninfo(pg);
  PQfinish(pg);
  return options;
}

static size_t list_length(const char *list) {
  size_t length = *list == '\0' ? 0 : 1;
  for (; *list != '\0'; list++) length += *list == ',' ? 1 : 0;
  return length;
}

/* Terminates the list's first element and moves past it. The last element is returned again and again. */
static const char *next_element(char **list) {
  char *element = *list, *comma = strchr(element, ',');
  if (comma != NULL) {
    *comma = '\0';
    *list = comma + 1;
  }
  return element;
}

/* Lists that do not match or have gaps are left to libpq, which reports or fills them. */
static trilha_status read_hosts(trilha_pg_target *target, const PQconninfoOption *options, trilha_error *err) {
  const char *names = value_of(options, "host"), *addresses = value_of(options, "hostaddr");
  const char *ports = value_of(options, "port");
  size_t name_count = list_length(names), address_count = list_length(addresses), port_count = list_length(ports);
  size_t count = address_count > 0 ? address_count : name_count;
  if (count == 0 || (name_count > 0 && name_count != count) || (port_count > 1 && port_count != count))
    return TRILHA_OK;
  size_t names_size = strlen(names) + 1, addresses_size = strlen(addresses) + 1, ports_size = strlen(ports) + 1;
  target->hosts = calloc(count, sizeof *target->hosts);
  target->host_texts = malloc(names_size + addresses_size + ports_size);
  if (target->hosts == NULL || target->host_texts == NULL) return trilha_error_no_memory(err);
  char *name = memcpy(target->host_texts, names, names_size);
  char *address = memcpy(name + names_size, addresses, addresses_size);
  char *port = memcpy(address + addresses_size, ports, ports_size);
  for (size_t i = 0; i < count; i++) {
    trilha_pg_host *host = &target->hosts[i];
    *host = (trilha_pg_host){next_element(&name), next_element(&address), next_element(&port)};
    if ((name_count > 0 && *host->name == '\0') || (address_count > 0 && *host->address == '\0')) return TRILHA_OK;
    if (*host->port == '\0') host->port = "5432";
  }
  target->host_count = count;
  if (strcmp(value_of(options, "load_balance_hosts"), "random") == 0)
    atomic_store(&target->preferred_host, (size_t)getpid() % count);
  return TRILHA_OK;
}

/* libpq reports "any" also when nothing was set, so only the string and the environment can ask for it. */
static trilha_pg_wanted read_wanted(const PQconninfoOption *given, const PQconninfoOption *effective) {
  const char *attributes = value_of(effective, "target_session_attrs");
  bool is_set = *value_of(given, "target_session_attrs") != '\0' || getenv("PGTARGETSESSIONATTRS") != NULL;
  if (strcmp(attributes, "prefer-standby") == 0) return TRILHA_PG_WANTS_STANDBY_FIRST;
  if (strcmp(attributes, "read-write") == 0 || strcmp(attributes, "primary") == 0) return TRILHA_PG_WANTS_PRIMARY;
  return strcmp(attributes, "any") == 0 && !is_set ? TRILHA_PG_WANTS_PRIMARY : TRILHA_PG_WANTS_AS_GIVEN;
}

/* trilha_pg_effective_options() hides the channel_binding. */
static trilha_status take_digest(trilha_pg_target *target, const PQconninfoOption *given,
                                 const PQconninfoOption *effective, trilha_error *err) {
  TRILHA_BUFFER_SCOPED all = {0};
  const char *binding = getenv("PGCHANNELBINDING");
  trilha_buffer_add_format(&all, "%d %s ", (int)target->wanted, value_of(given, "channel_binding"));
  if (binding != NULL) trilha_pg_conninfo_add(&all, "PGCHANNELBINDING", binding);
  for (const PQconninfoOption *option = effective; option->keyword != NULL; option++)
    if (option->val != NULL && strcmp(option->keyword, "password") != 0)
      trilha_pg_conninfo_add(&all, option->keyword, option->val);
  trilha_sha256(trilha_buffer_text(&all), target->digest);
  if (all.data != NULL) explicit_bzero(all.data, all.size);
  return trilha_buffer_check(&all, err);
}

static trilha_status identify_login(trilha_pg_target *target, const PQconninfoOption *effective, trilha_error *err) {
  static const char *const keywords[] = {"user", "host", "hostaddr", "port", "dbname"};
  TRILHA_BUFFER_SCOPED all = {0};
  for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
    trilha_pg_conninfo_add(&all, keywords[i], value_of(effective, keywords[i]));
  trilha_sha256(trilha_buffer_text(&all), target->login);
  return trilha_buffer_check(&all, err);
}

static bool is_loopback(const char *host) {
  return strcmp(host, "localhost") == 0 || strcmp(host, "::1") == 0 ||
         (strncmp(host, "127.", strlen("127.")) == 0 && host[strspn(host, "0123456789.")] == '\0');
}

/* Loopback has one name and no port, because a development container gets a new port at each run. */
static void add_address(trilha_buffer *list, const trilha_pg_host *host, const char *database) {
  TRILHA_BUFFER_SCOPED address = {0};
  const char *name = *host->name != '\0' ? host->name : host->address;
  for (const char *c = name; *c != '\0'; c++)
    trilha_buffer_add_char(&address, (char)(*name == '/' ? *c : tolower((unsigned char)*c)));
  if (is_loopback(trilha_buffer_text(&address).data)) {
    trilha_buffer_clear(&address);
    trilha_buffer_add_format(&address, "localhost/%s", database);
  } else {
    trilha_buffer_add_format(&address, ":%s/%s", host->port, database);
  }
  trilha_buffer_add_char(list, list->size == 0 ? '[' : ',');
  trilha_json_write_string(list, trilha_buffer_text(&address));
  if (address.failed != TRILHA_OK) list->failed = address.failed;
}

static trilha_status list_addresses(trilha_pg_target *target, const PQconninfoOption *effective, trilha_error *err) {
  TRILHA_BUFFER_SCOPED list = {0};
  const char *alias = getenv("TRILHA_DATABASE_ALIAS"), *database = value_of(effective, "dbname");
  const trilha_pg_host whole = {value_of(effective, "host"), "", value_of(effective, "port")};
  if (alias != NULL && *alias != '\0') {
    trilha_buffer_add_char(&list, '[');
    trilha_json_write_string(&list, trilha_text_of(alias));
  } else {
    for (size_t i = 0; i < target->host_count; i++) add_address(&list, &target->hosts[i], database);
    if (target->host_count == 0) add_address(&list, &whole, database);
  }
  trilha_buffer_add_char(&list, ']');
  const trilha_status status = trilha_buffer_check(&list, err);
  if (status != TRILHA_OK) return status;
  target->addresses = trilha_buffer_take(&list, NULL);
  return target->addresses == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
}

static trilha_status read_options(trilha_pg_target *target, const PQconninfoOption *given,
                                  const PQconninfoOption *effective, trilha_error *err) {
  const char *password = trilha_pg_conninfo_value(effective, "password");
  if (password != NULL) {
    target->password = strdup(password);
    if (target->password == NULL) return trilha_error_no_memory(err);
  }
  target->wanted = read_wanted(given, effective);
  long seconds = strtol(value_of(effective, "connect_timeout"), NULL, 10);
  if (seconds > HOST_TIMEOUT_SECONDS_MAX) seconds = HOST_TIMEOUT_SECONDS_MAX;
  if (seconds > 0) target->host_timeout_ms = INT64_C(1000) * seconds;
  trilha_status status = take_digest(target, given, effective, err);
  if (status == TRILHA_OK) status = identify_login(target, effective, err);
  if (status == TRILHA_OK) status = read_hosts(target, effective, err);
  return status == TRILHA_OK ? list_addresses(target, effective, err) : status;
}

trilha_status trilha_pg_target_init(trilha_pg_target *target, const char *conninfo, int64_t connect_timeout_ms,
                                    trilha_error *err) {
  target->connect_timeout_ms = connect_timeout_ms;
  target->conninfo = strdup(conninfo);
  PQconninfoOption *given = PQconninfoParse(conninfo, NULL), *effective = trilha_pg_effective_options(conninfo);
  trilha_status status = target->conninfo == NULL || given == NULL || effective == NULL
                             ? trilha_error_no_memory(err)
                             : read_options(target, given, effective, err);
  PQconninfoFree(given);
  PQconninfoFree(effective);
  return status;
}

void trilha_pg_free_secret(char *take_secret) {
  if (take_secret != NULL) explicit_bzero(take_secret, strlen(take_secret));
  free(take_secret);
}

void trilha_pg_target_done(trilha_pg_target *target) {
  trilha_pg_monitor_free(target->monitor);
  trilha_pg_free_secret(target->conninfo);
  trilha_pg_free_secret(target->password);
  free(target->hosts);
  free(target->host_texts);
  free(target->addresses);
}
