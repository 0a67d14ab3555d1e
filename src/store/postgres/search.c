/* store/postgres/search: finds a suitable server among a target's hosts and their addresses. libpq can walk a host list
 * itself, but its non-blocking interface has no deadline per address, so one silent host would hide all the others. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "postgres_internal.h"

typedef struct search {
  trilha_pg_target *target;
  trilha_pg_connection *c;
  trilha_deadline deadline;
  const char *attributes; /* replaces target_session_attrs; NULL: as given */
  bool primary_only;
  PGconn *fallback; /* the first read-only server, kept while a primary is looked for */
  trilha_pg_server fallback_server;
  bool refused_read_only;
  bool full;     /* a server had no connection left */
  bool hopeless; /* a failure that no other host can make up for */
  size_t failures;
  trilha_error error;                 /* the last failure */
  char report[TRILHA_ERROR_TEXT_MAX]; /* all failures */
} search;

typedef struct endpoints {
  trilha_pg_endpoint items[TRILHA_PG_ADDRESSES_MAX];
  size_t count;
} endpoints;

static uint64_t address_hash(const char *address) {
  uint64_t hash = 1;
  for (; *address != '\0'; address++) hash = hash * 131 + (unsigned char)*address;
  return hash;
}

static void note_failure(search *s, const trilha_pg_host *host, const trilha_error *error) {
  size_t used = strlen(s->report);
  if (host != NULL && used + 1 < sizeof s->report) {
    int written = snprintf(s->report + used, sizeof s->report - used, "%s%s:%s: %s", used == 0 ? "" : "; ",
                           *host->name != '\0' ? host->name : host->address, host->port, error->text);
    if (written < 0) s->report[used] = '\0';
  }
  s->error = *error;
  s->failures++;
  s->full |= strcmp(error->code, "STORE_CONNECTIONS") == 0;
  s->hopeless = error->status == TRILHA_NO_MEMORY || error->status == TRILHA_UNSUPPORTED;
}

/* --- addresses ---------------------------------------------------------------------------------------------------- */

static bool needs_lookup(const trilha_pg_host *host) {
  unsigned char binary[sizeof(struct in6_addr)];
  if (*host->address != '\0' || *host->name == '/' || *host->name == '@') return false;
  return inet_pton(AF_INET, host->name, binary) != 1 && inet_pton(AF_INET6, host->name, binary) != 1;
}

/* One IPv4 and one IPv6 address are taken for a single server, as with localhost. */
static void collect(const struct addrinfo *list, const trilha_pg_endpoint *model, endpoints *out) {
  size_t ipv4 = 0;
  for (; list != NULL && out->count < TRILHA_PG_ADDRESSES_MAX; list = list->ai_next) {
    trilha_pg_endpoint *e = &out->items[out->count];
    *e = *model;
    if (getnameinfo(list->ai_addr, (socklen_t)list->ai_addrlen, e->address, sizeof e->address, NULL, 0,
                    NI_NUMERICHOST) != 0)
      continue;
    bool repeated = false;
    for (size_t i = 0; i < out->count; i++) repeated = repeated || strcmp(out->items[i].address, e->address) == 0;
    if (repeated) continue;
    ipv4 += list->ai_family == AF_INET ? 1 : 0;
    out->count++;
  }
  if (ipv4 < 2 && out->count - ipv4 < 2) return;
  for (size_t i = 0; i < out->count; i++) out->items[i].has_alternatives = true;
}

static void resolve(search *s, const trilha_pg_host *host, endpoints *out) {
  const trilha_pg_endpoint model = {.host = host, .has_alternatives = s->target->host_count > 1};
  out->count = 0;
  if (host == NULL || !needs_lookup(host)) {
    out->items[out->count++] = model;
    return;
  }
  const struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
  struct addrinfo *list = NULL;
  int failed = getaddrinfo(host->name, NULL, &hints, &list);
  if (failed == 0) {
    collect(list, &model, out);
    freeaddrinfo(list);
  }
  if (out->count > 0) return;
  trilha_error error = {0};
  trilha_error_set(&error, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                   "PostgreSQL: could not translate host name \"%s\" to address: %s", host->name,
                   gai_strerror(failed == 0 ? EAI_NONAME : failed));
  note_failure(s, host, &error);
}

size_t trilha_pg_resolve(trilha_pg_target *target, const trilha_pg_host *host,
                         trilha_pg_endpoint out[TRILHA_PG_ADDRESSES_MAX]) {
  search s = {.target = target};
  endpoints all;
  resolve(&s, host, &all);
  memcpy(out, all.items, all.count * sizeof *out);
  return all.count;
}

/* --- one attempt -------------------------------------------------------------------------------------------------- */

/* `left` counts this address and those still to be tried: each gets a share of the remaining time. */
static trilha_deadline attempt_deadline(const search *s, size_t left) {
  int64_t ms = s->target->host_timeout_ms;
  if (ms == 0 && (left > 1 || s->target->host_count > 1)) ms = TRILHA_PG_HOST_TIMEOUT_MS;
  if (ms == 0) return s->deadline;
  int64_t share = trilha_deadline_left_ms(s->deadline, INT32_MAX) / (int64_t)left;
  return trilha_deadline_in_ms(share < ms ? share : ms);
}

/* A handle that never met a primary may be a reader that was given standbys on purpose. */
static bool may_fall_back(const search *s) {
  return !s->primary_only && (s->target->host_count < 2 || !atomic_load(&s->target->seen_primary));
}

/* Decides about a server that answered. False: the search goes on. */
static bool accept_server(search *s) {
  trilha_pg_connection *c = s->c;
  if (s->target->wanted != TRILHA_PG_WANTS_PRIMARY || !c->server.read_only) return true;
  if (may_fall_back(s) && !c->server.endpoint.has_alternatives) return true;
  if (may_fall_back(s) && s->fallback == NULL) {
    s->fallback = c->pg;
    s->fallback_server = c->server;
    c->pg = NULL;
  }
  trilha_error error = {0};
  trilha_error_set(&error, TRILHA_UNAVAILABLE, "STORE_READ_ONLY", "the server is a standby or in read-only mode");
  note_failure(s, c->server.endpoint.host, &error);
  s->refused_read_only = true;
  return false;
}

static bool try_endpoint(search *s, const trilha_pg_endpoint *endpoint, size_t left) {
  trilha_error error = {0};
  bool silent = false;
  trilha_deadline deadline = attempt_deadline(s, left);
  trilha_status status = trilha_pg_handshake(s->target, endpoint, s->attributes, s->c, deadline, &silent, &error);
  if (status == TRILHA_OK) status = trilha_pg_greet(s->c, deadline, &error);
  if (status == TRILHA_OK) status = trilha_pg_read_timeline(s->c, deadline, &error);
  if (status == TRILHA_OK) status = trilha_pg_follow_timeline(s->target, &s->c->server, deadline, &error);
  if (status == TRILHA_OK && accept_server(s)) return true;
  if (status != TRILHA_OK) note_failure(s, endpoint->host, &error);
  trilha_pg_disconnect(s->c);
  return false;
}

/* --- all of them -------------------------------------------------------------------------------------------------- */

static bool try_host(search *s, const trilha_pg_host *host, size_t hosts_after) {
  endpoints all;
  resolve(s, host, &all);
  size_t first = 0;
  uint64_t preferred = atomic_load(&s->target->preferred_address);
  for (size_t i = 0; i < all.count; i++)
    if (address_hash(all.items[i].address) == preferred) first = i;
  for (size_t i = 0; i < all.count && !s->hopeless; i++) {
    const trilha_pg_endpoint *endpoint = &all.items[(first + i) % all.count];
    if (!try_endpoint(s, endpoint, all.count - i + hosts_after)) continue;
    atomic_store(&s->target->preferred_address, address_hash(endpoint->address));
    return true;
  }
  return false;
}

/* Starting at the host that was accepted last keeps a handle away from an old primary that comes back. */
static bool try_hosts(search *s) {
  trilha_pg_target *target = s->target;
  if (target->host_count == 0) return try_host(s, NULL, 0);
  size_t first = atomic_load(&target->preferred_host);
  for (size_t i = 0; i < target->host_count && !s->hopeless; i++) {
    size_t at = (first + i) % target->host_count;
    if (!try_host(s, &target->hosts[at], target->host_count - i - 1)) continue;
    atomic_store(&target->preferred_host, at);
    return true;
  }
  return false;
}

/* The first pass gets half of the time, so that silent standbys leave some for the second. */
static bool try_standbys_first(search *s) {
  trilha_deadline whole = s->deadline;
  s->deadline = trilha_deadline_in_ms(trilha_deadline_left_ms(whole, INT32_MAX) / 2);
  s->attributes = "standby";
  if (try_hosts(s)) return true;
  s->deadline = whole;
  s->attributes = "any";
  s->report[0] = '\0';
  s->failures = 0;
  return try_hosts(s);
}

static trilha_status report_failure(const search *s, trilha_error *err) {
  if (s->failures == 1 || s->hopeless) return trilha_error_copy(err, &s->error);
  const bool no_primary = s->refused_read_only && !s->full;
  const char *code = s->full ? "STORE_CONNECTIONS" : no_primary ? "STORE_READ_ONLY" : "STORE_UNAVAILABLE";
  return trilha_error_set(err, TRILHA_UNAVAILABLE, code, "%s: %.*s",
                          no_primary ? "no host is the primary" : "no host can be used",
                          (int)trilha_utf8_boundary(s->report, strlen(s->report)), s->report);
}

trilha_status trilha_pg_search(trilha_pg_target *target, bool primary_only, trilha_pg_connection *c,
                               trilha_deadline deadline, trilha_error *err) {
  search s = {.target = target, .c = c, .deadline = deadline, .primary_only = primary_only};
  bool two_passes = target->wanted == TRILHA_PG_WANTS_STANDBY_FIRST && target->host_count > 0;
  bool found = two_passes ? try_standbys_first(&s) : try_hosts(&s);
  if (!found && s.fallback == NULL) return report_failure(&s, err);
  if (!found) {
    c->pg = s.fallback;
    c->server = s.fallback_server;
  } else if (s.fallback != NULL) {
    PQfinish(s.fallback);
  }
  if (!c->server.read_only) atomic_store(&target->seen_primary, true);
  c->server.follows_read_only =
      target->wanted == TRILHA_PG_WANTS_PRIMARY &&
      (target->host_count > 1 || (c->server.endpoint.has_alternatives && !c->server.read_only));
  return TRILHA_OK;
}
