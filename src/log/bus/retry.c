/* bus/retry: the backoff between the calls of a failing handler. */
#include "bus/retry.h"

#include "base/error.h"
#include "base/uuid.h"
#include "bus/live.h"

trilha_status trilha_retry_policy_complete(trilha_retry_policy *policy, trilha_error *err) {
  if (policy->attempts == 0 && (policy->delay_ms != 0 || policy->max_delay_ms != 0))
    return trilha_error_set(err, TRILHA_USAGE, "CONSUMER_OPTION_INVALID",
                            "a retry delay has no effect alone: set the number of retry attempts too");
  if (policy->attempts == 0) return TRILHA_OK;
  if (policy->delay_ms == 0) policy->delay_ms = TRILHA_RETRY_DELAY_MS;
  if (policy->max_delay_ms == 0)
    policy->max_delay_ms = policy->delay_ms > TRILHA_RETRY_MAX_DELAY_MS ? policy->delay_ms : TRILHA_RETRY_MAX_DELAY_MS;
  return TRILHA_OK;
}

trilha_status trilha_retry_policy_of(const trilha_subscription *s, trilha_retry_policy *ret_policy, trilha_error *err) {
  *ret_policy = (trilha_retry_policy){s->retry_attempts, s->retry_delay_ms, s->retry_max_delay_ms};
  return trilha_retry_policy_complete(ret_policy, err);
}

int64_t trilha_retry_delay_ms(const trilha_retry_policy *policy, int64_t failures, bool permanent) {
  if (permanent || (policy->attempts != TRILHA_RETRY_FOREVER && failures >= policy->attempts)) return 0;
  int64_t delay_ms = policy->delay_ms;
  for (int64_t i = 1; i < failures && delay_ms < policy->max_delay_ms; i++) delay_ms *= 2;
  if (delay_ms > policy->max_delay_ms) delay_ms = policy->max_delay_ms;
  unsigned char jitter = 0; /* handlers that failed together must not all return together */
  (void)!trilha_random_bytes(&jitter, 1);
  return delay_ms - delay_ms * jitter / 1024;
}

void trilha_retry_log(const trilha_bus *bus, const trilha_attempt *failed, int64_t delay_ms) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", failed->colonia);
  trilha_fields_text(&fields, "handler_nome", failed->handler_nome);
  trilha_fields_string(&fields, "tipo", failed->event->tipo);
  trilha_fields_string(&fields, "event_id", failed->event->event_id);
  trilha_fields_i64(&fields, "sequence_number", failed->event->sequence_number);
  trilha_fields_i64(&fields, "attempt", failed->attempt);
  trilha_fields_i64(&fields, "delay_ms", delay_ms);
  trilha_emit(&bus->diagnostics, TRILHA_WARNING, "event.retry_scheduled",
              "a handler failed and is called again after the delay; the events that must follow it wait", &fields);
}

void trilha_delivery_mark_permanent(trilha_delivery *delivery) {
  delivery->outcome->permanent = true;
}
