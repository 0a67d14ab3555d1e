/* bus/retry: the backoff between the calls of a failing handler. */
#include "bus/retry.h"

#include "base/error.h"
#include "base/uuid.h"
#include "bus/live.h"

trilha_status trilha_retry_policy_read(const trilha_handler_options *given, trilha_retry_policy *ret_policy,
                                       trilha_error *err) {
  trilha_handler_options o = given != NULL ? *given : (trilha_handler_options){0};
  *ret_policy = (trilha_retry_policy){0};
  if (o.concurrency <= 1 && o.window == 0 && o.order_by.size == 0) return trilha_retry_policy_of(&o, ret_policy, err);
  return trilha_error_set(err, TRILHA_USAGE, "CONSUMER_OPTION_INVALID",
                          "a subscription handles one event at a time: use a durable consumer for concurrency");
}

trilha_status trilha_retry_policy_of(const trilha_handler_options *options, trilha_retry_policy *ret_policy,
                                     trilha_error *err) {
  trilha_handler_options o = *options;
  *ret_policy = (trilha_retry_policy){0};
  if (o.retry_attempts == 0 && (o.retry_delay_ms != 0 || o.retry_max_delay_ms != 0))
    return trilha_error_set(err, TRILHA_USAGE, "CONSUMER_OPTION_INVALID",
                            "a retry delay has no effect alone: set the number of retry attempts too");
  if (o.retry_attempts == 0) return TRILHA_OK;
  if (o.retry_delay_ms == 0) o.retry_delay_ms = TRILHA_RETRY_DELAY_MS;
  if (o.retry_max_delay_ms == 0)
    o.retry_max_delay_ms = o.retry_delay_ms > TRILHA_RETRY_MAX_DELAY_MS ? o.retry_delay_ms : TRILHA_RETRY_MAX_DELAY_MS;
  *ret_policy = (trilha_retry_policy){o.retry_attempts, o.retry_delay_ms, o.retry_max_delay_ms};
  return TRILHA_OK;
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
