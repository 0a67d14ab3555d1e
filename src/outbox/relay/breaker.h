/* relay/breaker: the rules of a destination's circuit breaker, without I/O. */
#ifndef TRILHA_RELAY_BREAKER_H
#define TRILHA_RELAY_BREAKER_H

#include "store/outbox.h"

/* Limits (docs/reference/limits.md). */
enum {
  TRILHA_BREAKER_FAILURES_MAX = 5,     /* in a row, or lanes refused in a row: then the breaker opens */
  TRILHA_BREAKER_PAUSE_MS_MAX = 60000, /* between two probes */
  TRILHA_BREAKER_HOLD_MS_MAX = 3600000 /* between two tries of one refused head */
};

/* What a failed send suggests about the destination. */
typedef enum trilha_failure_kind {
  TRILHA_FAILURE_NONE,    /* nothing: no send failed, or the cause is certainly the message */
  TRILHA_FAILURE_OUTAGE,  /* it is unreachable, silent or unavailable */
  TRILHA_FAILURE_ERROR,   /* it answered with an error, which the message may have caused */
  TRILHA_FAILURE_REFUSAL, /* it refused the message permanently, as it would with a wrong secret */
  TRILHA_FAILURE_HOLD     /* the transport reports that it takes nothing now */
} trilha_failure_kind;

typedef struct trilha_failure {
  trilha_failure_kind kind;
  int64_t failed_before_us;        /* when the same message last failed, by the database's clock; 0: never */
  int64_t retry_after_ms;          /* 0: the destination named no time */
  bool answered;                   /* or timed out, so the next message may fare better */
  bool overtime;                   /* a relay that ends when nothing is due has run for two leases */
  bool probe;                      /* the lane was claimed as a probe */
  bool fatal;                      /* counted as an attempt, it would make a dead letter */
  bool used_attempts;              /* in earlier failures */
  unsigned failures_max, pause_ms; /* of trilha_sending_set_breaker(); 0: the default */
} trilha_failure;

trilha_failure_kind trilha_failure_classify(trilha_status status, const trilha_send_result *result);
bool trilha_failure_is_answer(trilha_failure_kind kind, const trilha_send_result *result);

/* The destination accepted a message. Returns false if a Retry-After keeps the breaker open. */
bool trilha_stored_breaker_pass(trilha_stored_breaker *b);
void trilha_stored_breaker_fail(trilha_stored_breaker *b, const trilha_failure *f, const trilha_relay_options *options);
/* A probe has reached the destination without being accepted. Ends the gate, unless a Retry-After forbids it. */
void trilha_stored_breaker_reach(trilha_stored_breaker *b);
/* Lets the next probe go now, unless a Retry-After forbids it. */
void trilha_stored_breaker_hasten(trilha_stored_breaker *b);
/* Whether refusals keep the breaker open. It then holds the refused heads, and lets all other lanes through. */
bool trilha_stored_breaker_is_refusing(const trilha_stored_breaker *b);
/* Whether the destination's state accounts for failures of this kind. */
bool trilha_stored_breaker_explains(const trilha_stored_breaker *b, trilha_failure_kind kind);
/* Whether a failure that `b` has counted uses no attempt. `was_open`: before the batch of that failure. */
bool trilha_stored_breaker_spares(const trilha_stored_breaker *b, bool was_open, const trilha_failure *f);
/* When a spared head is due again. */
int64_t trilha_stored_breaker_delay_ms(const trilha_stored_breaker *b, const trilha_failure *f,
                                       const trilha_relay_options *options);

#endif
