/* relay/breaker: tells a destination's outage from a message's failure (docs/adr/0036-an-outage-kills-no-message.md).
 *
 * The evidence is what happened since the destination last accepted a message. A message that had already failed before
 * then has failed while others passed, so its next failure is its own.
 *
 * An open breaker holds lanes in one of two ways. During an outage it sets a gate (probe_us), and claims return one
 * probe at a time. A destination that refuses messages is up, so there is no gate: each refused head waits by its own
 * due time, and every other lane is sent as usual. */
#include "relay/breaker.h"

#include <string.h>

#include "base/uuid.h"

enum {
  LANES_FOR_GATE = 2,      /* with one failing lane, other lanes are not held back: they are the best probes */
  ANSWERING_DOUBLINGS = 3, /* of the pause, while the destination answers: good messages may wait behind bad ones */
  CHOSEN_DOUBLINGS = 4,    /* of a pause that the transport chose */
  DOUBLINGS = 20,
  RETRIES_A_RUN = 25, /* probes of messages that failed before, in a relay that ends when nothing is due */
  HOLD_BACKOFFS = 4   /* a refused head waits up to this many backoffs for each held lane */
};

static bool is_among(const char *code, const char *const *codes) {
  for (; *codes != NULL; codes++)
    if (strcmp(code, *codes) == 0) return true;
  return false;
}

trilha_failure_kind trilha_failure_classify(trilha_status status, const trilha_send_result *result) {
  /* Codes of the log and of reactions whose status alone would mislead. */
  static const char *const of_database[] = {"STORE_CANNOT_OPEN",
                                            "STORE_FILE_MISSING",
                                            "STORE_FOLDER_MISSING",
                                            "STORE_NOT_INITIALIZED",
                                            "STORE_OUTDATED",
                                            "OUTBOX_NOT_INSTALLED",
                                            "STORE_READ_ONLY",
                                            "STORE_FULL",
                                            "STORE_IO",
                                            NULL};
  static const char *const of_message[] = {"HANDLER_TIMED_OUT", "INBOX_HELD", "STORE_REFUSED", NULL};
  const char *code = result->error.code;
  if (result->held) return TRILHA_FAILURE_HOLD;
  if (is_among(code, of_database)) return TRILHA_FAILURE_OUTAGE;
  if (status == TRILHA_INVALID) return TRILHA_FAILURE_REFUSAL;
  if (status == TRILHA_CONFLICT || is_among(code, of_message)) return TRILHA_FAILURE_NONE;
  if (status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT || status == TRILHA_OUTCOME_UNKNOWN)
    return TRILHA_FAILURE_OUTAGE;
  return TRILHA_FAILURE_ERROR;
}

/* A program's "temporary failure" and a timeout count as an outage, but often concern only the one message. */
bool trilha_failure_is_answer(trilha_failure_kind kind, const trilha_send_result *result) {
  static const char *const codes[] = {"COMMAND_FAILED", "COMMAND_LATE", "WEBHOOK_LATE", NULL};
  return kind == TRILHA_FAILURE_ERROR || (kind == TRILHA_FAILURE_OUTAGE && is_among(result->error.code, codes));
}

bool trilha_stored_breaker_pass(trilha_stored_breaker *b) {
  if (b->retry_us > b->now_us) return false;
  *b = (trilha_stored_breaker){.version = b->version, .now_us = b->now_us};
  return true;
}

static bool failed_while_others_passed(const trilha_stored_breaker *b, const trilha_failure *f) {
  return f->failed_before_us != 0 && (b->failing_since_us == 0 || f->failed_before_us < b->failing_since_us);
}

bool trilha_stored_breaker_is_refusing(const trilha_stored_breaker *b) {
  return b->opened_us != 0 && b->probe_us == 0 && b->lanes >= TRILHA_BREAKER_FAILURES_MAX;
}

bool trilha_stored_breaker_explains(const trilha_stored_breaker *b, trilha_failure_kind kind) {
  if (b->opened_us == 0 || kind == TRILHA_FAILURE_NONE) return false;
  if (kind == TRILHA_FAILURE_ERROR) return b->failures >= TRILHA_BREAKER_FAILURES_MAX && b->lanes >= LANES_FOR_GATE;
  return kind != TRILHA_FAILURE_REFUSAL || b->lanes >= TRILHA_BREAKER_FAILURES_MAX;
}

static int64_t pause_ms(const trilha_stored_breaker *b, const trilha_failure *f, const trilha_relay_options *options) {
  if (f->pause_ms != 0) return (int64_t)f->pause_ms << (b->probes < CHOSEN_DOUBLINGS ? b->probes : CHOSEN_DOUBLINGS);
  int64_t doublings = DOUBLINGS;
  if (f->answered) doublings = f->failed_before_us == 0 ? 0 : ANSWERING_DOUBLINGS;
  int64_t pause = (int64_t)options->backoff_ms << (b->probes < doublings ? b->probes : doublings);
  if (pause > options->backoff_max_ms) pause = options->backoff_max_ms;
  return pause < TRILHA_BREAKER_PAUSE_MS_MAX ? pause : TRILHA_BREAKER_PAUSE_MS_MAX;
}

/* A relay that ends when nothing is due would leave one message to each later run. So while the destination answers, it
 * probes without a pause: every new message, and some of those that failed before. Overtime ends a busy run. */
static int64_t gate_ms(const trilha_stored_breaker *b, const trilha_failure *f, const trilha_relay_options *options) {
  const bool retried_enough = f->probe && f->failed_before_us != 0 && b->probes % RETRIES_A_RUN == 0;
  const bool goes_on = options->once && f->answered && f->pause_ms == 0 && !retried_enough && !f->overtime;
  return goes_on || f->retry_after_ms > 0 ? 0 : pause_ms(b, f, options);
}

int64_t trilha_stored_breaker_delay_ms(const trilha_stored_breaker *b, const trilha_failure *f,
                                       const trilha_relay_options *options) {
  if (b->probe_us != 0) return f->retry_after_ms; /* the gate spaces the probes */
  if (f->kind != TRILHA_FAILURE_REFUSAL) return pause_ms(b, f, options);
  if (b->opened_us == 0) return 0;
  /* Spread so that about one head is tried in two backoffs, however many are held. */
  int64_t most = b->lanes * HOLD_BACKOFFS * options->backoff_ms;
  uint32_t random = 0;
  (void)!trilha_random_bytes(&random, sizeof random);
  return 1 + random % (most < TRILHA_BREAKER_HOLD_MS_MAX ? most + 1 : TRILHA_BREAKER_HOLD_MS_MAX);
}

/* `own`: the message has failed while others passed. */
static void count(trilha_stored_breaker *b, const trilha_failure *f, bool own) {
  if (b->failing_since_us == 0) b->failing_since_us = b->now_us;
  b->failures++;
  if (f->kind != TRILHA_FAILURE_HOLD && (own || f->failed_before_us == 0)) b->lanes++;
}

void trilha_stored_breaker_reach(trilha_stored_breaker *b) {
  if (b->retry_us <= b->now_us) b->probe_us = b->probes = 0;
}

static void refuse(trilha_stored_breaker *b, const trilha_failure *f) {
  if (f->probe) trilha_stored_breaker_reach(b);
  if (b->probe_us == 0) b->probes = 0;
  /* Counted, a set of bad messages would open the breaker again each time that a good one closed it. */
  if (failed_while_others_passed(b, f)) return;
  count(b, f, false);
  if (b->opened_us == 0 && b->lanes >= TRILHA_BREAKER_FAILURES_MAX) b->opened_us = b->now_us;
}

void trilha_stored_breaker_fail(trilha_stored_breaker *b, const trilha_failure *f,
                                const trilha_relay_options *options) {
  b->requested = false;
  if (f->kind == TRILHA_FAILURE_REFUSAL && f->retry_after_ms == 0) {
    refuse(b, f);
    return;
  }
  const bool was_open = b->opened_us != 0, was_gated = b->probe_us != 0, down = f->kind == TRILHA_FAILURE_OUTAGE;
  const bool refusing = trilha_stored_breaker_is_refusing(b), own = failed_while_others_passed(b, f);
  const int64_t most = f->failures_max != 0 ? f->failures_max : TRILHA_BREAKER_FAILURES_MAX;
  const bool at_once = f->kind == TRILHA_FAILURE_HOLD || f->retry_after_ms > 0;
  count(b, f, own);
  /* A transport that chose its own numbers gets them, on however few lanes. */
  const bool gates =
      at_once || b->lanes >= LANES_FOR_GATE || (b->failures >= most && (f->failures_max != 0 || f->pause_ms != 0));
  /* A high threshold does not let an outage take a last attempt. */
  const bool enough = b->failures >= most || (f->fatal && b->failures >= TRILHA_BREAKER_FAILURES_MAX);
  const bool opens = at_once || (enough && (down || gates));
  if (!was_open && !opens) return;
  if (!was_open) b->opened_us = b->now_us;
  if (refusing && !at_once) { /* the counts are those of refusals, so `probes` counts the other failures in a row */
    b->probes += down || f->failed_before_us == 0;
    if (b->probes < most) return;
    b->probes = 0;
  } else if (was_open && (f->probe || !was_gated)) { /* a send that was under way when the gate closed is no probe */
    b->probes++;
  }
  int64_t asked_us = b->now_us + f->retry_after_ms * 1000;
  if (f->retry_after_ms > 0 && asked_us > b->retry_us) b->retry_us = asked_us;
  if (was_gated ? f->probe : gates) b->probe_us = b->now_us + gate_ms(b, f, options) * 1000;
  if (b->probe_us != 0 && b->probe_us < b->retry_us) b->probe_us = b->retry_us;
}

void trilha_stored_breaker_hasten(trilha_stored_breaker *b) {
  if (b->probe_us != 0) b->probe_us = b->retry_us > b->now_us ? b->retry_us : b->now_us;
}

bool trilha_stored_breaker_spares(const trilha_stored_breaker *b, bool was_open, const trilha_failure *f) {
  if (f->retry_after_ms > 0 && f->kind != TRILHA_FAILURE_REFUSAL) return was_open || f->fatal;
  if (!trilha_stored_breaker_explains(b, f->kind)) return false;
  if (!failed_while_others_passed(b, f)) return was_open || f->fatal;
  /* A head that used attempts failed in another way before: this is not its second refusal. */
  return was_open && (f->kind == TRILHA_FAILURE_REFUSAL ? f->used_attempts : f->kind != TRILHA_FAILURE_ERROR);
}
