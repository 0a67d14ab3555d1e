/* store/postgres/timeline: keeps a handle away from an old primary that comes back. Each promotion starts a higher
 * timeline, and what is written on a lower one afterwards is discarded when that server rejoins. */
#include "base/error.h"
#include "postgres_internal.h"

trilha_status trilha_pg_read_timeline(trilha_pg_connection *c, trilha_deadline deadline, trilha_error *err) {
  static const char *const queries[] = {trilha_sql_postgres_server_timeline,
                                        trilha_sql_postgres_server_timeline_fallback};
  for (size_t i = 0; !c->server.in_recovery && i < sizeof queries / sizeof *queries; i++) {
    const trilha_pg_step step = {.sql = queries[i], .once = true};
    TRILHA_PG_RESULT_SCOPED *result = NULL;
    trilha_pg_reach reach;
    trilha_error error = {0};
    if (trilha_pg_run(c, &step, 1, deadline, &result, &reach, &error) == TRILHA_OK) {
      c->server.system_id = trilha_pg_get_i64(result, 0, 0);
      c->server.timeline = trilha_pg_get_i64(result, 0, 1);
      break;
    }
    if (c->pg == NULL || !trilha_pg_is_refusal(&error)) return trilha_error_copy(err, &error);
  }
  return TRILHA_OK;
}

trilha_status trilha_pg_follow_timeline(trilha_pg_target *target, const trilha_pg_server *server, trilha_error *err) {
  if (server->timeline == 0) return TRILHA_OK;
  const uint64_t id = (uint64_t)server->system_id, cluster = (id ^ id >> 32) & UINT32_MAX;
  const uint64_t now = cluster << 32 | (uint64_t)server->timeline;
  uint64_t known = atomic_load(&target->newest_timeline);
  do {
    if (known >> 32 == cluster && known > now)
      return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                              "the server is a former primary on timeline %lld, and this process has used timeline "
                              "%lld: stop that server, or restart this process if it was restored on purpose",
                              (long long)server->timeline, (long long)(known & UINT32_MAX));
  } while (!atomic_compare_exchange_weak(&target->newest_timeline, &known, now));
  if (known >> 32 == cluster && known < now)
    trilha_pg_monitor_new_timeline(target->monitor, (int64_t)(known & UINT32_MAX), server->timeline);
  return TRILHA_OK;
}
