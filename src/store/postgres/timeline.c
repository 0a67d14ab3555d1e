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

static uint64_t mark_of(const trilha_pg_server *server) {
  const uint64_t id = (uint64_t)server->system_id;
  return ((id ^ id >> 32) & UINT32_MAX) << 32 | (uint64_t)server->timeline;
}

static trilha_status record(trilha_pg_target *target, const trilha_pg_server *server, trilha_error *err) {
  const uint64_t now = mark_of(server);
  uint64_t known = atomic_load(&target->newest_timeline);
  do {
    if (known >> 32 == now >> 32 && known > now)
      return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                              "the server is a former primary on timeline %lld, and this process has seen timeline "
                              "%lld: stop that server, or restart this process if it was restored on purpose",
                              (long long)server->timeline, (long long)(known & UINT32_MAX));
  } while (!atomic_compare_exchange_weak(&target->newest_timeline, &known, now));
  atomic_store(&target->trusted_start_us, server->started_us);
  if (known >> 32 == now >> 32 && known < now)
    trilha_pg_monitor_new_timeline(target->monitor, (int64_t)(known & UINT32_MAX), server->timeline);
  return TRILHA_OK;
}

/* A handle may have been idle during a whole failover, so that only another host knows about it. The share of the time
 * that is left over lets the caller go on to that host. */
static void ask_other_hosts(trilha_pg_target *target, const trilha_pg_server *server, trilha_deadline deadline) {
  const int64_t count = (int64_t)target->host_count;
  const int64_t ms = trilha_deadline_left_ms(deadline, TRILHA_PG_HOST_TIMEOUT_MS * count) / count;
  for (size_t i = 0; i < target->host_count; i++) {
    const trilha_pg_endpoint endpoint = {.host = &target->hosts[i]};
    trilha_pg_server other;
    if (endpoint.host != server->endpoint.host &&
        trilha_pg_ask_server(target, &endpoint, trilha_deadline_in_ms(ms), &other) && !other.read_only &&
        other.system_id == server->system_id && other.timeline > server->timeline)
      (void)record(target, &other, NULL);
  }
}

trilha_status trilha_pg_follow_timeline(trilha_pg_target *target, const trilha_pg_server *server,
                                        trilha_deadline deadline, trilha_error *err) {
  if (server->timeline == 0) return TRILHA_OK;
  if (target->host_count > 1 && atomic_load(&target->newest_timeline) == mark_of(server) &&
      atomic_load(&target->trusted_start_us) != server->started_us)
    ask_other_hosts(target, server, deadline);
  return record(target, server, err);
}
