/* relay/suspects: what a worker does with a claimed lane whose earlier leases ended in crashes (docs/adr/0106).
 *
 * Nothing is written before a call, so a crash counts against the head of every leased lane. Such a lane then settles
 * after each message, so that the next crash counts against the right one. isolation.c handles a second crash. */
#include "base/error.h"
#include "relay/relay_internal.h"

enum { LOG_LINES = 10, LOG_PERIOD_MS = 60000 };

/* Any message of the run may have been the cause. Forgetting a run only costs one more crash. */
void trilha_relay_shorten_suspect_run(trilha_sending *lane) {
  const trilha_lane_lease *lease = lane->lease;
  if (lane->count <= 1) return;
  trilha_relay_suspect_run *run = &lane->round->suspect_runs[(uint64_t)lease->aggregate_id % TRILHA_RELAY_SUSPECT_RUNS];
  if (lease->expired_leases > 0) {
    const size_t usual = lane->round->worker->relay->options.run;
    const size_t last = (lane->count < usual ? lane->count : usual) - 1;
    *run = (trilha_relay_suspect_run){lease->aggregate_id, lane->messages[last].aggregate_sequence};
  }
  if (run->aggregate_id != lease->aggregate_id || run->last_sequence < lease->head_sequence) return;
  lane->count = 1;
  lane->outcome.kind = TRILHA_LANE_RELEASED;
}

bool trilha_relay_fail_if_exhausted(trilha_sending *lane) {
  const trilha_relay_rules *rules = lane->round->rules;
  const int64_t crashes = lane->lease->expired_leases;
  const int64_t used = rules->policy.attempts_max != 0 ? lane->lease->attempts : crashes;
  /* If no send has failed, every attempt was a crash. A lane left by 0.3.0 or earlier has no count of crashes. */
  const int64_t in_a_row = lane->lease->failed_us == 0 && !lane->isolated ? lane->lease->attempts : crashes;
  const bool may_be_bystander = crashes > 0 && in_a_row < TRILHA_CRASHES_BEFORE_BLAME;
  if (used < rules->crashes_max || may_be_bystander) return false;
  trilha_error_set(&lane->result.error, TRILHA_TIMEOUT, "LEASES_RAN_OUT",
                   "no attempt is left after %lld of %lld: the last attempt's lease expired, or the limit was lowered",
                   (long long)used, (long long)rules->crashes_max);
  trilha_relay_fail(lane, TRILHA_CONFLICT, used);
  return true;
}

/* Thousands of lanes can share a first crash. */
void trilha_relay_log_if_suspect(const trilha_sending *lane) {
  if (lane->lease->expired_leases == 0) return;
  trilha_relay_round *round = lane->round;
  struct trilha_relay_log_limit *limit = &round->suspect_log;
  if (trilha_deadline_passed(limit->until))
    *limit = (struct trilha_relay_log_limit){.until = trilha_deadline_in_ms(LOG_PERIOD_MS)};
  if (!lane->isolated && ++limit->lines > LOG_LINES) return;
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "destination", round->transport->destination);
  trilha_fields_string(&fields, "message_id", lane->messages->message_id);
  trilha_fields_i64(&fields, "crashes", lane->lease->expired_leases);
  trilha_emit(&round->worker->relay->options.outbox.diagnostics, TRILHA_WARNING, "relay.suspect",
              "a process died or lost its lease while it held this message, which is now sent again", &fields);
}
