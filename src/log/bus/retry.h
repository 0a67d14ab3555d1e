/* bus/retry: whether and when a failed handler is called again, for consumers and subscriptions. Module header. */
#ifndef TRILHA_BUS_RETRY_H
#define TRILHA_BUS_RETRY_H

#include "bus/deliver.h"
#include "deadletter/deadletter.h"
#include "trilha/retry.h"

/* All zero: no retries. */
typedef struct trilha_retry_policy {
  unsigned attempts, delay_ms, max_delay_ms;
} trilha_retry_policy;

/* Validates a policy as the caller gave it, and applies the defaults. */
trilha_status trilha_retry_policy_complete(trilha_retry_policy *policy, trilha_error *err) TRILHA_MUST_USE;
/* The same for a subscription's. */
trilha_status trilha_retry_policy_of(const trilha_subscription *subscription, trilha_retry_policy *ret_policy,
                                     trilha_error *err) TRILHA_MUST_USE;
/* The wait after so many failures of one event; 0: the event becomes a dead letter. */
int64_t trilha_retry_delay_ms(const trilha_retry_policy *policy, int64_t failures, bool permanent);
/* Logs that the failed call will be repeated. */
void trilha_retry_log(const trilha_bus *bus, const trilha_attempt *failed, int64_t delay_ms);

/* retry_reason.c. An empty text or a NULL cause is unknown. Free the cause with free(). */
enum { TRILHA_RETRY_REASON_SIZE = 512 };
typedef struct trilha_retry_reason {
  char text[TRILHA_RETRY_REASON_SIZE];
  trilha_cause *cause;
} trilha_retry_reason;
/* Remembers why an event is retried after `delay_ms`. Thread-safe, and does not use the store. */
void trilha_retry_keep_reason(trilha_bus *bus, const trilha_failed_delivery *failed, int64_t delay_ms);
/* The last such reason. It has no text if the event has sealed fields, because an erasure does not reach a lease.
 * It may use the store. */
trilha_retry_reason trilha_retry_reason_of(trilha_bus *bus, trilha_text colonia, int64_t sequence_number);
void trilha_retry_reasons_free(trilha_bus *bus);

#endif
