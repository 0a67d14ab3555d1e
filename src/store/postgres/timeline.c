/* store/postgres/timeline: keeps a process away from an old primary that comes back. Each promotion starts a higher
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

/* --- remembering -------------------------------------------------------------------------------------------------- */

enum { HOST_LISTS_MAX = 64, SURVEY_MS = 1000 };

/* A hash of a cluster and a host list, then the newest timeline; 32 bits each. A worker has several handles, and the
 * one that was idle must not publish to the former primary what the others settle on the new one. A single address is
 * left out: a provider's proxy may serve independent copies of one cluster. */
static _Atomic uint64_t host_lists[HOST_LISTS_MAX];

static uint64_t hash_text(uint64_t hash, const char *text) {
  for (; *text != '\0'; text++) hash = hash * 131 + (unsigned char)*text;
  return hash * 131;
}

static uint64_t mark_of(uint64_t hash, int64_t timeline) {
  return ((hash ^ hash >> 32) & UINT32_MAX) << 32 | (uint64_t)timeline;
}

/* Records `timeline` for the whole process, and returns the newest. */
static int64_t share_timeline(const trilha_pg_target *target, int64_t system_id, int64_t timeline) {
  uint64_t hash = (uint64_t)system_id;
  for (const trilha_pg_host *h = target->hosts; h < target->hosts + target->host_count; h++)
    hash += hash_text(hash_text(hash_text(1, h->name), h->address), h->port); /* in any order */
  const uint64_t now = mark_of(hash, timeline);
  for (size_t i = 0; i < HOST_LISTS_MAX; i++) {
    uint64_t known = atomic_load(&host_lists[i]);
    while (known == 0 || known >> 32 == now >> 32) {
      if (known >= now) return (int64_t)(known & UINT32_MAX);
      if (atomic_compare_exchange_weak(&host_lists[i], &known, now)) return timeline;
    }
  }
  return timeline;
}

/* The process may have been idle during a whole failover, so that only another host knows about it. */
static void ask_other_hosts(const trilha_pg_target *target, const trilha_pg_server *server, trilha_deadline deadline) {
  const int64_t ms = trilha_deadline_left_ms(deadline, SURVEY_MS * (int64_t)target->host_count);
  for (const trilha_pg_host *h = target->hosts; h < target->hosts + target->host_count; h++) {
    if (h == server->endpoint.host) continue;
    const trilha_pg_endpoint endpoint = {.host = h};
    trilha_pg_server other;
    if (trilha_pg_ask_server(target, &endpoint, trilha_deadline_in_ms(ms / (int64_t)target->host_count), &other) &&
        other.system_id == server->system_id && !other.read_only)
      share_timeline(target, other.system_id, other.timeline);
  }
}

static trilha_status refuse(int64_t timeline, int64_t newest, trilha_error *err) {
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "STORE_UNAVAILABLE",
                          "the server is a former primary on timeline %lld, and this process has seen timeline "
                          "%lld: stop that server, or restart this process if it was restored on purpose",
                          (long long)timeline, (long long)newest);
}

trilha_status trilha_pg_follow_timeline(trilha_pg_target *target, const trilha_pg_server *server,
                                        trilha_deadline deadline, trilha_error *err) {
  if (server->timeline == 0) return TRILHA_OK;
  const uint64_t now = mark_of((uint64_t)server->system_id, server->timeline);
  uint64_t known = atomic_load(&target->newest_timeline);
  if (target->host_count > 1) {
    if (known == now && atomic_load(&target->trusted_start_us) != server->started_us)
      ask_other_hosts(target, server, deadline);
    const int64_t newest = share_timeline(target, server->system_id, server->timeline);
    if (newest > server->timeline) return refuse(server->timeline, newest, err);
  }
  do {
    if (known >> 32 == now >> 32 && known > now) return refuse(server->timeline, (int64_t)(known & UINT32_MAX), err);
  } while (!atomic_compare_exchange_weak(&target->newest_timeline, &known, now));
  atomic_store(&target->trusted_start_us, server->started_us);
  if (known >> 32 == now >> 32 && known < now)
    trilha_pg_monitor_new_timeline(target->monitor, (int64_t)(known & UINT32_MAX), server->timeline);
  return TRILHA_OK;
}
