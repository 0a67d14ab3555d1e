/* relay/failure: what a transport's result means to the failure policy. */
#include <stdlib.h>

#include "relay/relay_internal.h"
#include "relay/sending.h"

bool trilha_relay_is_transient(trilha_status status) {
  return status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT || status == TRILHA_OUTCOME_UNKNOWN;
}

void trilha_sending_set_unreachable(trilha_sending *sending) {
  sending->unreachable = true;
}

void trilha_sending_hold_only_tenant(trilha_sending *sending) {
  sending->holds_only_tenant = true;
}

void trilha_sending_set_handler_failed(trilha_sending *sending) {
  sending->of_handler = true;
}

void trilha_sending_set_cause(trilha_sending *sending, const trilha_cause *cause) {
  free(sending->cause);
  sending->cause = trilha_cause_copy(cause);
}

static bool is_among(const char *code, const char *const *codes) {
  for (; *codes != NULL; codes++)
    if (strcmp(code, *codes) == 0) return true;
  return false;
}

/* It concerns only this process, which is closing or had no free handler. */
static bool is_withdrawn(const trilha_sending *lane) {
  return lane->result.held && strcmp(lane->result.error.code, "ASYNC_CLOSED") == 0;
}

static trilha_result_kind kind_of(const trilha_sending *lane, trilha_status status) {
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
                                            "STORE_UNREACHABLE",
                                            NULL};
  static const char *const of_message[] = {"HANDLER_TIMED_OUT", "INBOX_HELD", "STORE_REFUSED", NULL};
  static const char *const of_access[] = {"WEBHOOK_CREDENTIALS", "WEBHOOK_GONE", NULL};
  const char *code = lane->result.error.code;
  if (lane->deferred || is_withdrawn(lane)) return TRILHA_RESULT_REACHED;
  if (lane->unreachable || is_among(code, of_database)) return TRILHA_RESULT_UNREACHABLE;
  if (lane->result.held) return TRILHA_RESULT_UNAVAILABLE;
  if (status == TRILHA_INVALID) return TRILHA_RESULT_REFUSED;
  if (status == TRILHA_CONFLICT) return TRILHA_RESULT_REACHED;
  if (is_among(code, of_access)) return TRILHA_RESULT_DENIED;
  if (is_among(code, of_message)) return TRILHA_RESULT_MESSAGE_ERROR;
  if (trilha_relay_is_transient(status)) return TRILHA_RESULT_UNAVAILABLE;
  return TRILHA_RESULT_ERROR;
}

void trilha_relay_note_failure(trilha_sending *lane, trilha_status status) {
  trilha_relay_round *round = lane->round;
  const int64_t now_ns = trilha_clock_monotonic_ns();
  lane->failure = kind_of(lane, status);
  lane->slow = !lane->deferred && !is_withdrawn(lane) &&
               trilha_ticket_note_failure(&lane->ticket, (now_ns - lane->begun_ns) / 1000000, now_ns / 1000000);
  /* The waiting lanes may hang too. Given back, they return one for each tenant. */
  if (lane->slow && trilha_budget_note_slow(&round->budget, &lane->ticket, now_ns / 1000000))
    trilha_relay_give_back(round);
  if (lane->failure == TRILHA_RESULT_REACHED || (!lane->result.held && trilha_relay_asked_pause_ms(lane) == 0)) return;
  lane->hold = lane->holds_only_tenant ? TRILHA_HOLD_TENANT : TRILHA_HOLD_DESTINATION;
  /* A rate limiter rejects quickly, which would pass for spare capacity and make each burst larger. */
  if (!lane->probe) trilha_relay_window_init(round);
  if (lane->holds_only_tenant)
    trilha_ticket_hold(&lane->ticket, now_ns);
  else
    round->gate.shut = true;
}

/* A refusal, or one failing Kafka topic, never delays a message that has not been tried. */
trilha_lane_use trilha_relay_use_of(const trilha_sending *lane) {
  if (lane->at > lane->skipped) return TRILHA_LANE_USEFUL;
  if (lane->failure == TRILHA_RESULT_ACCEPTED) return TRILHA_LANE_UNUSED;
  const bool final = lane->failure == TRILHA_RESULT_REFUSED || lane->failure == TRILHA_RESULT_REACHED;
  return final && !lane->ticket.retry && !lane->slow ? TRILHA_LANE_USEFUL : TRILHA_LANE_WASTED;
}
