/* store/postgres/hosts: asks every host of a connection string what it is, for `trilha doctor`. */
#include "base/error.h"
#include "postgres_internal.h"

enum { PRIMARIES_MAX = 8 };

typedef struct survey {
  int64_t started_us[PRIMARIES_MAX]; /* of the primaries: two addresses may lead to one server */
  int64_t primary_count, unreachable_count;
  trilha_buffer primaries, unreachable; /* as lists for people */
} survey;

static void add_name(trilha_buffer *list, const trilha_pg_host *host, const char *address) {
  const char *name = *address != '\0' ? address : *host->name != '\0' ? host->name : host->address;
  trilha_buffer_add_format(list, "%s%s:%s", list->size == 0 ? "" : ", ", name, host->port);
}

static void add_primary(survey *v, const trilha_pg_server *server) {
  for (int64_t i = 0; i < v->primary_count; i++)
    if (v->started_us[i] == server->started_us) return;
  if (v->primary_count == PRIMARIES_MAX) return;
  v->started_us[v->primary_count++] = server->started_us;
  add_name(&v->primaries, server->endpoint.host, server->endpoint.address);
  if (server->timeline != 0) trilha_buffer_add_format(&v->primaries, " (timeline %lld)", (long long)server->timeline);
}

bool trilha_pg_ask_server(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint, trilha_deadline deadline,
                          trilha_pg_server *ret_server) {
  trilha_pg_connection c = {0};
  bool silent = false;
  bool answered = trilha_pg_handshake(target, endpoint, "any", &c, deadline, &silent, NULL) == TRILHA_OK &&
                  trilha_pg_greet(&c, deadline, NULL) == TRILHA_OK &&
                  trilha_pg_read_timeline(&c, deadline, NULL) == TRILHA_OK;
  *ret_server = c.server;
  trilha_pg_disconnect(&c);
  return answered;
}

static bool ask(const trilha_pg_target *target, const trilha_pg_endpoint *endpoint, survey *v) {
  const int64_t ms = target->host_timeout_ms > 0 ? target->host_timeout_ms : TRILHA_PG_HOST_TIMEOUT_MS;
  trilha_pg_server server;
  if (!trilha_pg_ask_server(target, endpoint, trilha_deadline_in_ms(ms), &server)) return false;
  if (!server.read_only) add_primary(v, &server);
  return true;
}

/* A host is unreachable only if all its addresses are: a server may listen on IPv4 alone. */
static void ask_host(trilha_pg_target *target, const trilha_pg_host *host, survey *v) {
  trilha_pg_endpoint endpoints[TRILHA_PG_ADDRESSES_MAX];
  size_t count = trilha_pg_resolve(target, host, endpoints);
  if (count > 0 && !endpoints[0].has_alternatives) return;
  bool answered = false;
  for (size_t i = 0; i < count; i++) answered = ask(target, &endpoints[i], v) || answered;
  if (answered) return;
  v->unreachable_count++;
  add_name(&v->unreachable, host, "");
}

trilha_status trilha_pg_inspect_hosts(trilha_pg_target *target, trilha_fact_visit visit, void *user,
                                      trilha_error *err) {
  survey v = {0};
  trilha_buffer_init(&v.primaries, 0);
  trilha_buffer_init(&v.unreachable, 0);
  for (size_t i = 0; i < target->host_count; i++) ask_host(target, &target->hosts[i], &v);
  trilha_status status = trilha_buffer_check(&v.primaries, err);
  if (status == TRILHA_OK) status = trilha_buffer_check(&v.unreachable, err);
  if (status == TRILHA_OK && v.primary_count > 0)
    status = visit(user, "primaries", v.primary_count, trilha_buffer_text(&v.primaries));
  if (status == TRILHA_OK && v.unreachable_count > 0)
    status = visit(user, "hosts_unreachable", v.unreachable_count, trilha_buffer_text(&v.unreachable));
  trilha_buffer_done(&v.primaries);
  trilha_buffer_done(&v.unreachable);
  return status;
}
