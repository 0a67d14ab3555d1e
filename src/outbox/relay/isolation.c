/* relay/isolation: runs a message that has crashed twice alone in its process (docs/adr/0106).
 *
 * No usual claim leases such a lane. A round looks it up, waits for its turn in base/suspects, and only then claims it.
 * So it is never leased while another message can crash the process.
 *
 * A round looks at its start, after crashes were counted, when a claim has passed by a suspect, and when another
 * suspect holds it up. It looks again while it waits, because another process may take the lane. */
#include "relay/relay_internal.h"
#include "store/operator.h"

enum {
  LOOK_MS = 250,
  RECORD_MS = 500 /* to store that a suspect is accompanied, before its turn ends by itself */
};

void trilha_relay_look_for_suspect(trilha_relay_round *round) {
  round->isolation.look_by = (trilha_deadline){0};
}

void trilha_relay_withdraw_suspect(trilha_relay_round *round) {
  trilha_relay_isolation *s = &round->isolation;
  if (s->lane != NULL) return;
  trilha_suspects_withdraw(&s->ticket);
  s->aggregate_id = 0;
}

/* --- suspects without a handler ----------------------------------------------------------------------------------- */

/* Such a suspect keeps its count, and is offered twice in 30 s until its handler is back. It cannot crash this process,
 * so nothing need wait for it. */
static int64_t *find_unhandled(const trilha_relay_isolation *s, int64_t aggregate_id) {
  int64_t *ids = (void *)s->unhandled.data;
  for (size_t i = 0; i < s->unhandled.size / sizeof *ids; i++)
    if (ids[i] == aggregate_id) return &ids[i];
  return NULL;
}

static void note_handler(trilha_relay_isolation *s, const trilha_sending *lane) {
  const int64_t id = lane->lease->aggregate_id;
  int64_t *known = find_unhandled(s, id);
  if (known == NULL && lane->unhandled) trilha_buffer_append(&s->unhandled, &id, sizeof id);
  if (known == NULL || lane->unhandled) return;
  s->unhandled.size -= sizeof id;
  memmove(known, s->unhandled.data + s->unhandled.size, sizeof id);
}

/* --- looking ------------------------------------------------------------------------------------------------------ */

static bool gets_second_turn(const trilha_sql_next_suspect_row *row) {
  return row->was_accompanied && row->crashes < TRILHA_CRASHES_BEFORE_BLAME;
}

static trilha_status keep_suspect(void *user, const trilha_sql_next_suspect_row *row, trilha_error *err) {
  trilha_relay_round *round = user;
  trilha_relay_isolation *s = &round->isolation;
  const int64_t limit_ms = round->rules->timeout_ms;
  s->aggregate_id = row->aggregate_id;
  s->rank = (trilha_suspect_rank){row->crashes, row->due_us, TRILHA_SUSPECT_TURN_MS, row->any_blamed};
  if (gets_second_turn(row) && limit_ms > s->rank.patience_ms) s->rank.patience_ms = limit_ms;
  s->is_first_turn = !row->was_accompanied && row->crashes < TRILHA_CRASHES_BEFORE_BLAME;
  round->gate.any_expired = row->any_expired;
  return TRILHA_OK;
}

static trilha_status read_suspect(trilha_relay_round *round, trilha_error *err) {
  const trilha_claim claim = trilha_relay_claim_of(round, 1);
  const trilha_sql_next_suspect_params params = {.destination = claim.destination,
                                                 .failed_before_us = claim.failed_before_us,
                                                 .owner = claim.owner,
                                                 .quota = claim.quota,
                                                 .limits = claim.limits.json};
  round->isolation.aggregate_id = 0;
  return trilha_statement_on_outbox(round->worker->store, trilha_sql_next_suspect(&params, keep_suspect, round), err);
}

static trilha_status look(trilha_relay_round *round, trilha_error *err) {
  trilha_relay_isolation *s = &round->isolation;
  trilha_status status = read_suspect(round, err);
  if (status == TRILHA_OK && round->gate.any_expired) {
    status = trilha_relay_end_expired_leases(round, err);
    if (status == TRILHA_OK) status = read_suspect(round, err);
    round->gate.any_expired = false;
  }
  if (s->aggregate_id == 0) s->has_had_turn = false;
  if (status == TRILHA_OK) s->look_by = s->aggregate_id != 0 ? trilha_deadline_in_ms(LOOK_MS) : TRILHA_NO_DEADLINE;
  return status;
}

/* --- a turn ------------------------------------------------------------------------------------------------------- */

/* If the write fails, a crash during the rest of the call counts as if the suspect had been alone. */
static void let_others_in(trilha_relay_round *round) {
  trilha_relay_isolation *s = &round->isolation;
  const trilha_sql_suspect_accompanied_params params = {.destination = round->transport->destination,
                                                        .aggregate_id = s->lane->lease->aggregate_id,
                                                        .token = s->lane->lease->token};
  if (s->is_first_turn)
    (void)!trilha_statement_on_outbox(round->worker->store, trilha_sql_suspect_accompanied(&params), NULL);
  s->lane = NULL;
  trilha_relay_withdraw_suspect(round);
}

/* A usual claim meets the suspect again once there is room for it. */
static void leave_for_later(trilha_relay_round *round) {
  trilha_relay_withdraw_suspect(round);
  round->isolation.look_by = TRILHA_NO_DEADLINE;
  trilha_relay_rescan(round);
}

static trilha_status take_turn(trilha_relay_round *round, trilha_suspect_answer answer, trilha_error *err) {
  trilha_relay_isolation *s = &round->isolation;
  trilha_claim claim = trilha_relay_claim_of(round, 1);
  size_t count = 0;
  claim.suspect = s->aggregate_id;
  s->alone_until = trilha_deadline_in_ms(s->rank.patience_ms - RECORD_MS);
  const trilha_status status =
      trilha_relay_lanes(round).free > 0 ? trilha_relay_lease(round, &claim, &count, err) : TRILHA_OK;
  trilha_suspects_leave(); /* the lane's group has entered */
  if (count == 0)
    leave_for_later(round);
  else if (answer == TRILHA_SUSPECT_ACCOMPANIED)
    let_others_in(round);
  return status;
}

/* Whether the handler has given the suspect back in its first turn. Other messages may then run, or each retry of the
 * suspect would hold up the process. Its crash count is lowered only once, so it can still be blamed. */
static bool is_given_back(const trilha_relay_isolation *s) {
  return s->is_first_turn && s->lane->outcome.kind == TRILHA_LANE_SPARED && !s->lane->unhandled;
}

trilha_status trilha_relay_isolate(trilha_relay_round *round, trilha_error *err) {
  trilha_relay_isolation *s = &round->isolation;
  s->holds_round = false;
  if (s->lane != NULL && (trilha_deadline_passed(s->alone_until) || is_given_back(s))) let_others_in(round);
  if (s->lane != NULL || s->look_by.monotonic_ns == TRILHA_NO_DEADLINE.monotonic_ns) return TRILHA_OK;
  const trilha_status status =
      trilha_relay_may_claim(round->worker) && trilha_deadline_passed(s->look_by) ? look(round, err) : TRILHA_OK;
  if (status != TRILHA_OK || s->aggregate_id == 0 || !trilha_relay_may_claim(round->worker)) {
    trilha_relay_withdraw_suspect(round);
    return status;
  }
  if (round->open == 0 && trilha_relay_lanes(round).free == 0) { /* the transport takes nothing now */
    trilha_suspects_withdraw(&s->ticket);
    if (round->worker->relay->options.once) leave_for_later(round);
    return TRILHA_OK;
  }
  if (find_unhandled(s, s->aggregate_id) != NULL) {
    trilha_suspects_withdraw(&s->ticket);
    return trilha_suspects_enter() ? take_turn(round, TRILHA_SUSPECT_ALONE, err) : TRILHA_OK;
  }
  const trilha_suspect_answer answer = trilha_suspects_ask(&s->ticket, s->rank);
  /* This suspect may be innocent, so the destination's new messages must not crash the process before the first turn.
   */
  s->holds_round = answer == TRILHA_SUSPECT_YIELDS && s->rank.crashes < TRILHA_CRASHES_BEFORE_BLAME && !s->has_had_turn;
  s->has_had_turn |= answer >= TRILHA_SUSPECT_ALONE;
  return answer >= TRILHA_SUSPECT_ALONE ? take_turn(round, answer, err) : TRILHA_OK;
}

void trilha_relay_end_isolation(const trilha_sending *lane) {
  trilha_relay_round *round = lane->round;
  note_handler(&round->isolation, lane);
  trilha_relay_look_for_suspect(round);
  trilha_relay_rescan(round);
  if (round->isolation.lane != lane) return;
  round->isolation.lane = NULL;
  trilha_suspects_end_turn(&round->isolation.ticket);
}

trilha_deadline trilha_relay_next_isolation(const trilha_relay_round *round) {
  const trilha_relay_isolation *s = &round->isolation;
  if (s->lane != NULL) return s->alone_until;
  if (!trilha_relay_may_claim(round->worker))
    return s->aggregate_id != 0 ? trilha_deadline_in_ms(0) : TRILHA_NO_DEADLINE;
  return s->aggregate_id == 0 ? s->look_by
                              : trilha_deadline_earlier(s->look_by, trilha_deadline_in_ms(TRILHA_SUSPECT_POLL_MS));
}
