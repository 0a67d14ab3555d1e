/* store/postgres: connection strings. libpq repeats parts of a malformed one in its errors, so it is only ever given
 * keyword/value pairs that were parsed and checked here. */
#include "url.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

void trilha_pg_conninfo_add(trilha_buffer *out, const char *keyword, const char *value) {
  trilha_buffer_add_string(out, keyword);
  trilha_buffer_add_string(out, "='");
  for (const char *at = value; *at != '\0'; at++) {
    if (*at == '\'' || *at == '\\') trilha_buffer_add_char(out, '\\');
    trilha_buffer_add_char(out, *at);
  }
  trilha_buffer_add_string(out, "' ");
}

trilha_status trilha_pg_url_translate(trilha_text url, trilha_buffer *out, bool *ret_pooled, trilha_error *err) {
  trilha_url_pairs pairs = {0};
  trilha_status status = trilha_url_split(url, &pairs, err);
  if (status == TRILHA_OK) status = trilha_libpq_load(err);
  if (status == TRILHA_OK) status = trilha_pg_url_map(&pairs, out, ret_pooled, err);
  if (status == TRILHA_OK) status = trilha_pg_url_add_trust(pairs.dialect, out, err);
  trilha_url_pairs_done(&pairs);
  return status;
}

static void add_shown(trilha_buffer *b, const char *before, const char *value) {
  if (value == NULL || *value == '\0') return;
  trilha_buffer_add_string(b, before);
  trilha_buffer_add_string(b, value);
}

/* libpq keeps hosts and ports in two lists, and a single port applies to every host. */
static void add_hosts(trilha_buffer *b, const char *hosts, const char *ports) {
  if (hosts == NULL) hosts = "";
  if (ports == NULL) ports = "";
  for (;;) {
    size_t host = strcspn(hosts, ","), port = strcspn(ports, ",");
    trilha_buffer_append(b, hosts, host);
    if (port > 0) trilha_buffer_add_format(b, ":%.*s", (int)port, ports);
    if (hosts[host] == '\0') return;
    trilha_buffer_add_char(b, ',');
    hosts += host + 1;
    if (ports[port] == ',') ports += port + 1;
  }
}

const char *trilha_pg_conninfo_value(const PQconninfoOption *options, const char *keyword) {
  for (; options->keyword != NULL; options++)
    if (strcmp(options->keyword, keyword) == 0) return options->val;
  return NULL;
}

trilha_status trilha_pg_url_display(const char *url, char **ret_display, trilha_error *err) {
  PQconninfoOption *options = PQconninfoParse(url, NULL); /* its message may repeat the URL: not asked for */
  if (options == NULL) return trilha_error_no_memory(err);
  TRILHA_BUFFER_SCOPED b;
  trilha_buffer_init(&b, 0);
  trilha_buffer_add_string(&b, "postgresql://");
  const char *user = trilha_pg_conninfo_value(options, "user"), *host = trilha_pg_conninfo_value(options, "host");
  if (user != NULL && *user != '\0') trilha_buffer_add_string(&b, user), trilha_buffer_add_char(&b, '@');
  if (host == NULL) host = trilha_pg_conninfo_value(options, "hostaddr");
  add_hosts(&b, host, trilha_pg_conninfo_value(options, "port"));
  add_shown(&b, "/", trilha_pg_conninfo_value(options, "dbname"));
  PQconninfoFree(options);
  return trilha_buffer_finish(&b, ret_display, NULL, err);
}
