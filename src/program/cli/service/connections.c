/* cli/service/connections: see connections.h. */
#include "cli/service/connections.h"

#include <stdio.h>

#include "base/store_url.h"
#include "cli/service/plan.h"

enum {
  CONNECTIONS_MAX = 12, /* TRILHA_PG_POOL_SIZE and BESIDE_POOL */
  BESIDE_POOL = 2,      /* the listener, and the probe of a server that seems silent */
  BESIDE_WORKERS = 3    /* of one source: its setup, its purge and its health checks */
};

static void add(trilha_connection_budget *budget, const char *setting, trilha_text url, int64_t callers) {
  if (url.data == NULL || strncmp(trilha_store_url_kind_name(url), "postgres", strlen("postgres")) != 0) return;
  trilha_doctor_pool *pool = budget->pools;
  while (pool < budget->pools + budget->count && strcmp(pool->url, url.data) != 0) pool++;
  if (pool == budget->pools + budget->count) {
    *pool = (trilha_doctor_pool){.url = url.data, .connections = BESIDE_POOL};
    snprintf(pool->setting, sizeof pool->setting, "%s", setting);
    budget->count++;
  }
  pool->connections += callers;
  if (pool->connections > CONNECTIONS_MAX) pool->connections = CONNECTIONS_MAX;
}

static int64_t callers_of(const trilha_plan *plan, const trilha_config_source *source) {
  int64_t callers = BESIDE_WORKERS;
  if (plan->runs_api) callers += trilha_config_number(plan->config, TRILHA_SETTING_LIMITS_WORKERS);
  for (size_t i = 0; i < plan->count; i++)
    if (plan->parts[i]->kind == &trilha_part_kind_worker && plan->parts[i]->part.spec.source == source)
      callers += source->weight;
  return callers;
}

void trilha_count_connections(const trilha_cli *cli, const trilha_config *config,
                              trilha_connection_budget *ret_budget) {
  static const trilha_setting logs[] = {TRILHA_SETTING_STORE, TRILHA_SETTING_KEY_DATABASE,
                                        TRILHA_SETTING_ERASURE_LEDGER};
  trilha_plan plan = {.cli = cli, .config = config};
  trilha_error error = {0};
  *ret_budget = (trilha_connection_budget){.count = 0};
  if (trilha_plan_make(&plan, &error) == TRILHA_OK) {
    size_t count = 0;
    const trilha_config_source *sources = trilha_config_outboxes(config, &count);
    ret_budget->serves = plan.declares_parts || plan.configures_api;
    for (size_t i = 0; !plan.without_log && i < sizeof logs / sizeof logs[0]; i++)
      add(ret_budget, trilha_setting_name(logs[i]), trilha_config_text(config, logs[i]), CONNECTIONS_MAX);
    for (size_t i = 0; i < count; i++) {
      char setting[sizeof ret_budget->pools[0].setting];
      snprintf(setting, sizeof setting, "sources[%zu].store", i);
      add(ret_budget, setting, sources[i].store, callers_of(&plan, &sources[i]));
    }
  }
  trilha_plan_done(&plan);
  for (size_t i = 0; i < ret_budget->count; i++) ret_budget->total += ret_budget->pools[i].connections;
}
