/* relay/breaker: tells a destination's outage from a message's failure (docs/adr/0036-an-outage-kills-no-message.md).
 *
 * The evidence is what happened since the destination last accepted a message. A message that had already failed before
 * then has failed while others passed, so its next failure is its own. */
#include "relay/breaker.h"

#include <string.h>

enum {
  LANES_FOR_GATE = 2,      /* with one failing lane, other lanes are not held back: they are the best probes */
  ANSWERING_DOUBLINGS = 3, /* of the pause, while the destination answers: good messages may wait behind bad ones */
  DOUBLINGS = 20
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

bool trilha_stored_breaker_pass(trilha_stored_breaker *b) {
  if (b->retry_us > b->now_us) return false;
  *b = (trilha_stored_breaker){.version = b->version, .now_us = b->now_us};
  return true;
}

static bool failed_while_others_passed(const trilha_stored_breaker *b, const trilha_failure *f) {
  return f->failed_before_us != 0 && f->failed_before_us < b->failing_since_us;
}

static bool has_evidence(const trilha_stored_breaker *b, trilha_failure_kind kind) {
  switch (kind) {
    case TRILHA_FAILURE_OUTAGE:
      return b->failures >= TRILHA_BREAKER_FAILURES_MAX;
    case TRILHA_FAILURE_ERROR:
      return b->failures >= TRILHA_BREAKER_FAILURES_MAX && b->lanes >= LANES_FOR_GATE;
    case TRILHA_FAILURE_REFUSAL:
      return b->lanes >= TRILHA_BREAKER_FAILURES_MAX;
    case TRILHA_FAILURE_HOLD:
      return true;
    case TRILHA_FAILURE_NONE:
      break;
  }
  return false;
}

bool trilha_stored_breaker_explains(const trilha_stored_breaker *b, trilha_failure_kind kind) {
  return b->opened_us != 0 && (kind == TRILHA_FAILURE_OUTAGE || has_evidence(b, kind));
}

int64_t trilha_stored_breaker_pause_ms(const trilha_stored_breaker *b, const trilha_failure *f,
                                       const trilha_relay_options *options) {
  bool answers = f->kind == TRILHA_FAILURE_ERROR || f->kind == TRILHA_FAILURE_REFUSAL;
  int64_t doublings = DOUBLINGS;
  if (answers) doublings = f->failed_before_us == 0 ? 0 : ANSWERING_DOUBLINGS;
  int64_t pause = (int64_t)options->backoff_ms << (b->probes < doublings ? b->probes : doublings);
  if (pause > options->backoff_max_ms) pause = options->backoff_max_ms;
  return pause < TRILHA_BREAKER_PAUSE_MS_MAX ? pause : TRILHA_BREAKER_PAUSE_MS_MAX;
}

static void count(trilha_stored_breaker *b, const trilha_failure *f) {
  if (b->failing_since_us == 0) b->failing_since_us = b->now_us;
  bool own = failed_while_others_passed(b, f);
  /* Counted, a set of bad messages would open the breaker again each time that a good one closed it. */
  if (own && f->kind == TRILHA_FAILURE_REFUSAL) return;
  b->failures++;
  if (f->kind != TRILHA_FAILURE_HOLD && (own || f->failed_before_us == 0)) b->lanes++;
}

void trilha_stored_breaker_fail(trilha_stored_breaker *b, const trilha_failure *f,
                                const trilha_relay_options *options) {
  bool was_open = b->opened_us != 0, was_gated = b->probe_us != 0;
  bool at_once = f->kind == TRILHA_FAILURE_HOLD || f->retry_after_ms > 0;
  count(b, f);
  b->requested = false;
  if (!was_open && !at_once && !has_evidence(b, f->kind)) return;
  if (!was_open) b->opened_us = b->now_us;
  /* A send that was under way when the gate closed is no probe. */
  if (was_open && (f->probe || !was_gated)) b->probes++;
  int64_t asked_us = b->now_us + f->retry_after_ms * 1000;
  if (f->retry_after_ms > 0 && asked_us > b->retry_us) b->retry_us = asked_us;
  if (was_gated ? f->probe : at_once || b->lanes >= LANES_FOR_GATE)
    b->probe_us = b->now_us + (f->retry_after_ms > 0 ? 0 : trilha_stored_breaker_pause_ms(b, f, options) * 1000);
  if (b->probe_us != 0 && b->probe_us < b->retry_us) b->probe_us = b->retry_us;
}

void trilha_stored_breaker_hasten(trilha_stored_breaker *b) {
  if (b->probe_us != 0) b->probe_us = b->retry_us > b->now_us ? b->retry_us : b->now_us;
}

bool trilha_stored_breaker_spares(const trilha_stored_breaker *b, bool was_open, const trilha_failure *f) {
  if (f->retry_after_ms > 0 && f->kind != TRILHA_FAILURE_REFUSAL) return was_open || f->fatal;
  if (!trilha_stored_breaker_explains(b, f->kind)) return false;
  if (failed_while_others_passed(b, f)) return was_open && f->kind != TRILHA_FAILURE_ERROR;
  return was_open || f->fatal;
}
