/* view/metrics: see metrics.h. */
#include "view/metrics.h"

#include <stdlib.h>

#include "base/error.h"

const trilha_metric trilha_outbox_metrics[] = {
    {"head_age_us", "trilha_outbox_head_age_seconds", "gauge", "destination",
     "Age of the oldest message at the head of a lane.", true},
    {"backlog", "trilha_outbox_backlog_messages", "gauge", "destination",
     "Upper bound of the undelivered messages: an aggregate's messages for other destinations count too.", false},
    {"ready", "trilha_outbox_lanes_ready", "gauge", "destination", "Lanes that wait for a worker.", false},
    {"waiting", "trilha_outbox_lanes_waiting", "gauge", "destination",
     "Lanes whose head failed and waits for its next attempt.", false},
    {"held", "trilha_outbox_lanes_held", "gauge", "destination",
     "Lanes that are held; trilha outbox status gives the reason.", false},
    {"breaker_open", "trilha_outbox_breaker_open", "gauge", "destination",
     "Whether the destination's circuit breaker is open, unless only one of several tenants fails.", false},
    {"tenants_failing", "trilha_outbox_tenants_failing", "gauge", "destination",
     "Tenants that have lanes and an open circuit breaker, and are not paused.", false},
    {"tenant_failing", "trilha_outbox_tenant_failing", "gauge", "tenant",
     "Destinations at which a tenant is failing, for up to 100 tenants.", false, .tenants = true},
    {"failing_age_us", "trilha_outbox_failing_age_seconds", "gauge", "destination",
     "The longest time for which a message has kept failing outside an outage.", true},
    {"leased", "trilha_outbox_lanes_leased", "gauge", "destination", "Lanes under a live lease.", false},
    {"expired", "trilha_outbox_leases_expired", "gauge", "destination",
     "Lanes whose lease has expired and that no worker has claimed since.", false},
    {"dead", "trilha_outbox_lanes_dead", "gauge", "destination", "Lanes that a dead letter blocks.", false},
    {"behind_dead", "trilha_outbox_messages_behind_dead", "gauge", "destination",
     "Upper bound of the messages behind dead letters: those for other destinations count too.", false},
    {"tenants_at_quota", "trilha_outbox_tenants_at_quota", "gauge", "destination",
     "Tenants that are at their quota of lanes in flight and have more lanes due.", false},
    {"tenant_quota", "trilha_outbox_tenant_quota", "gauge", "destination",
     "Quota of lanes in flight for one tenant: the smallest configured one, or the sum of the workers' defaults.",
     false},
    {"tenant_at_quota", "trilha_outbox_tenant_at_quota_lanes", "gauge", "destination",
     "Lanes in flight of a tenant that is at its quota and has more lanes due.", false, .tenants = true},
    {"tenant", "trilha_outbox_tenant_lanes", "gauge", "tenant",
     "Non-empty lanes, dead ones included, of the tenants that have the most.", false, .tenants = true},
    {"sent", "trilha_outbox_sent_total", "counter", NULL,
     "Messages that destinations accepted, as reported by workers.", false},
    {"failed", "trilha_outbox_attempts_failed_total", "counter", NULL, "Attempts that failed, as reported by workers.",
     false},
    {"dead_letters", "trilha_outbox_dead_letters_total", "counter", NULL,
     "Messages that were dead-lettered, as reported by workers.", false},
    {"fenced", "trilha_outbox_leases_fenced_total", "counter", NULL,
     "Leases that a worker had lost when it tried to renew or settle them.", false},
    {"restore_in_progress", "trilha_outbox_restore_in_progress", "gauge", NULL,
     "Whether the outbox is between restore begin and finish.", false},
    {"database_changed", "trilha_outbox_database_changed", "gauge", NULL,
     "Whether the outbox's database has another identity than recorded, or a sequence behind its table.", false},
    {"workers", "trilha_outbox_workers", "gauge", NULL, "Workers with a recent heartbeat.", false},
    {"workers_silent", "trilha_outbox_workers_silent", "gauge", NULL,
     "Workers of the last day whose heartbeat stopped without a clean exit.", false},
    {"delayed", "trilha_outbox_delayed_messages", "gauge", NULL,
     "Delayed messages that wait; an estimate above 100000.", false},
    {"delayed_overdue", "trilha_outbox_delayed_overdue", "gauge", NULL,
     "Delayed messages and schedules that have been due for over a minute, counted up to 100000.", false},
    {"delayed_late_us", "trilha_outbox_delayed_late_seconds", "gauge", NULL,
     "For how long the first waiting delayed message has been due.", true},
    {"inbox_duplicates", "trilha_inbox_duplicates", "gauge", NULL,
     "Duplicates with the same content recorded in the inbox, counted up to 10000.", false},
    {"inbox_conflicts", "trilha_inbox_conflicts", "gauge", NULL,
     "Duplicates with different content recorded in the inbox, counted up to 10000.", false},
    {"applied_us", "trilha_outbox_time_to_applied_seconds", "gauge", NULL,
     "Median time from enqueue to the Applied receipt, over the last 1000 receipts.", true},
    {"transaction_us", "trilha_outbox_oldest_transaction_seconds", "gauge", NULL,
     "Age of the oldest open transaction of the producer's database.", true},
    {0},
};

bool trilha_metric_database_changed(const trilha_restore_state *state) {
  return state->identity_changed || state->sequences_behind > 0;
}

static trilha_status read_restore(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                  trilha_error *err) {
  trilha_restore *restore = NULL;
  trilha_restore_state state = {0};
  trilha_error own = {0};
  trilha_status status = trilha_restore_of_outbox(outbox, &restore, &own);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, &state, &own);
  trilha_restore_free(restore);
  if (status != TRILHA_OK) return status == TRILHA_NOT_FOUND ? TRILHA_OK : trilha_error_copy(err, &own);
  status = visit(user, &(trilha_outbox_gauge){.name = TRILHA_TEXT("restore_in_progress"), .value = state.in_progress});
  if (status != TRILHA_OK) return status;
  return visit(user, &(trilha_outbox_gauge){.name = TRILHA_TEXT("database_changed"),
                                            .value = trilha_metric_database_changed(&state)});
}

trilha_status trilha_metrics_read_outbox(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                         trilha_error *err) {
  const trilha_status status = read_restore(outbox, visit, user, err);
  return status == TRILHA_OK ? trilha_outbox_gauges(outbox, visit, user, err) : status;
}

/* An age is negative after the clock was set back. */
void trilha_metric_write_value(trilha_buffer *out, const trilha_metric *metric, int64_t value) {
  if (metric->seconds)
    trilha_buffer_add_format(out, "%s%lld.%06lld", value < 0 ? "-" : "", llabs(value / 1000000),
                             llabs(value % 1000000));
  else
    trilha_buffer_add_format(out, "%lld", (long long)value);
}
