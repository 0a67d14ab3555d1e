/* doctor/connections: compares the connections that the service may open with PostgreSQL's limits. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "doctor/check.h"
#include "doctor_fixes.h"
#include "trilha/inspect.h"

enum { SERVER, ROLE, DATABASE, SCOPES };
enum { NAME_SIZE = 160 }; /* a quoted identifier, or a time */

typedef struct limit {
  bool applies;
  int64_t allowed;
  char name[NAME_SIZE];
} limit;

typedef struct pool_limits {
  limit of[SCOPES];
  bool behind_pooler; /* then the limits are the pooler's concern */
} pool_limits;

static trilha_status keep_limit(void *user, const char *name, int64_t value, trilha_text detail) {
  static const char *const facts[SCOPES] = {"connections_of_server", "connections_of_role", "connections_of_database"};
  pool_limits *limits = user;
  limits->behind_pooler = limits->behind_pooler || strcmp(name, "transaction_pooler") == 0;
  for (size_t i = 0; i < SCOPES; i++) {
    if (strcmp(name, facts[i]) != 0) continue;
    limits->of[i] = (limit){.applies = true, .allowed = value};
    snprintf(limits->of[i].name, NAME_SIZE, "%.*s", TEXT_ARGUMENTS(detail));
  }
  return TRILHA_OK;
}

static bool count_together(const pool_limits *a, const pool_limits *b, size_t scope) {
  return b->of[scope].applies && !b->behind_pooler && strcmp(a->of[SERVER].name, b->of[SERVER].name) == 0 &&
         strcmp(a->of[scope].name, b->of[scope].name) == 0;
}

/* The remedy allows one more instance, as a rolling deployment runs. */
static void report(trilha_doctor *d, size_t scope, const limit *l, long long each, long long instances) {
  static const char *const objects[SCOPES] = {"max_connections", "ROLE ", "DATABASE "};
  const char *name = scope == SERVER ? "" : l->name;
  char argument[2 * NAME_SIZE];
  snprintf(argument, sizeof argument, "%s%s CONNECTION LIMIT %lld", objects[scope], name, each * (instances + 1));
  if (scope == SERVER)
    trilha_doctor_fix_sql(d, trilha_sql_fix_list_connections, NULL);
  else
    trilha_doctor_fix_sql(d, trilha_sql_fix_limit_connections, argument);
  d->about = (trilha_finding_about){.kind = "connection_limit", .count = each * instances};
  trilha_doctor_report(d, TRILHA_FINDING_WARNING,
                       "the service may open %lld connections (%lld for each instance), and %s%s allows %lld. Raise "
                       "that limit, add a pooler, or run fewer instances",
                       "o serviço pode abrir %lld conexões (%lld por instância), e %s%s permite %lld. Aumente esse "
                       "limite, use um pooler ou execute menos instâncias",
                       each * instances, each, objects[scope], name, (long long)l->allowed);
}

/* Each limit is compared at the first pool that it applies to. */
static void compare(trilha_doctor *d, const pool_limits *all, size_t at, size_t scope, int64_t instances) {
  const trilha_doctor_declared *declared = &d->options->declared;
  int64_t each = 0;
  for (size_t i = 0; i < declared->pool_count; i++) {
    if (!count_together(&all[at], &all[i], scope)) continue;
    if (i < at) return;
    each += declared->pools[i].connections;
  }
  if (each * instances > all[at].of[scope].allowed) report(d, scope, &all[at].of[scope], each, instances);
}

void trilha_doctor_connections(trilha_doctor *d) {
  const trilha_doctor_declared *declared = &d->options->declared;
  int64_t instances = 0;
  for (size_t i = 0; d->instances != NULL && i < d->instances->count; i++) instances += !d->instances->items[i]->silent;
  if (instances == 0 && declared->serves) instances = 1;
  if (instances == 0 || declared->pool_count == 0) return;
  trilha_error error = {0};
  pool_limits *all = calloc(declared->pool_count, sizeof *all);
  trilha_status status = all == NULL ? trilha_error_no_memory(&error) : TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < declared->pool_count; i++)
    status = trilha_inspect_database(declared->pools[i].url, keep_limit, &all[i], &error);
  trilha_doctor_begin(d, "connections");
  if (status != TRILHA_OK)
    trilha_doctor_report(d, TRILHA_FINDING_SKIPPED, "the limits could not be read (%s)",
                         "os limites não puderam ser lidos (%s)", error.code);
  for (size_t i = 0; all != NULL && status == TRILHA_OK && i < declared->pool_count; i++)
    for (size_t scope = 0; scope < SCOPES; scope++)
      if (all[i].of[scope].applies && !all[i].behind_pooler) compare(d, all, i, scope, instances);
  trilha_doctor_end(d);
  free(all);
}
