/* relay/transition: decides on each message while a deployment changes its destination's handlers (outbox/declare.h).
 *
 * A fetch reports that its destination is in transition, as of the messages that it reads. Only then does this file
 * ask the outbox anything.
 *
 * Once. A moved handler gets a message at one step of its move: among those that the message was routed to, the last
 * that had begun when it was enqueued, and else the first. At any other step the handler is *elsewhere*. A message
 * whose handlers are all elsewhere loses this destination, and is settled without a call. So no later message names it
 * as its predecessor, for which an ordered receiver would wait.
 *
 * In order. A message waits while an earlier one of its aggregate is unfinished at another step, and is due there to a
 * handler that has come to this destination. It also waits if its own handler moves between the same two destinations,
 * in either direction. A type without a move is a *sibling* of the moved types that a live build declares under the
 * same name, and each waits for the other. Every wait is for an earlier message, so waits form no cycle.
 *
 * Paused. A message waits wherever it runs, while the name that its handler has in a live build is paused.
 *
 * Whole. A message is offered to the other processes while a live build has more handlers for it. A build that
 * keeps failing at its start stays live. So a message from after its last worker waits only for the time of one start.
 *
 * Retired. A retired handler that shares its destination has no route to lose. So it is elsewhere for the messages
 * that were enqueued after the last build that had it in service, under the name "PLACE>".
 *
 * Owed. Release 0.8.0 recorded the messages that waited when the last build with a class ended as owed to that class
 * (outbox_debt). Before such a message is sent, it gets a destination of that handler's own, which is a step of its
 * move. No message waits for an absent handler. At its own destination a message waits until the shared one has
 * finished it: only the host there can tell whether the handler took part in a commit that was never settled.
 *
 * A waiting lane pauses. Whoever settles its predecessor wakes it, and its own worker asks again after storing the
 * pause. Each looks after its commit, so one of them sees the other. The pause covers a worker that ends in between. */
#include "base/error.h"
#include "relay/relay_internal.h"
#include "relay/sending.h"
#include "store/operator.h"

enum { PAUSE_MS_MIN = 250 };

void trilha_relay_deliver_elsewhere(trilha_relay *relay) {
  relay->delivers_elsewhere = true;
}

static void add_run(trilha_buffer *runs, const trilha_sending *lane, int64_t first, int64_t last) {
  trilha_buffer_add_format(runs, "%c[%lld,%lld,%lld]", runs->size == 0 ? '[' : ',',
                           (long long)lane->lease->aggregate_id, (long long)first, (long long)last);
}

static trilha_status ask(trilha_relay_round *round, trilha_buffer *runs,
                         trilha_status (*visit)(void *, const trilha_sql_transition_row *, trilha_error *), void *user,
                         trilha_error *err) {
  trilha_buffer_add_char(runs, ']');
  const trilha_status status = trilha_buffer_check(runs, err);
  if (status != TRILHA_OK) return status;
  const trilha_sql_transition_params params = {.destination = round->transport->destination,
                                               .runs = trilha_buffer_text(runs)};
  return trilha_statement_on_outbox(round->worker->store, trilha_sql_transition(&params, visit, user), err);
}

/* --- deciding ----------------------------------------------------------------------------------------------------- */

typedef struct handler {
  struct handler *next;
  trilha_sql_transition_row row;
} handler;

typedef struct reading {
  trilha_relay_group *group;
  handler *handlers;   /* of all live builds */
  trilha_buffer *owed; /* the messages that lack an absent handler's destination */
} reading;

static trilha_status keep_handler(reading *r, const trilha_sql_transition_row *row, trilha_error *err) {
  const trilha_sql_transition_row *last = r->handlers != NULL ? &r->handlers->row : NULL;
  if (last != NULL && trilha_text_equal(last->message_type, row->message_type) &&
      trilha_text_equal(last->build, row->build) && trilha_text_equal(last->handler, row->handler))
    return TRILHA_OK;
  handler *kept = trilha_arena_alloc(&r->group->arena, sizeof *kept);
  if (kept == NULL) return trilha_error_no_memory(err);
  *kept = (handler){r->handlers, *row};
  r->handlers = kept;
  return trilha_sql_transition_keep(&kept->row, &r->group->arena) ? TRILHA_OK : trilha_error_no_memory(err);
}

static trilha_status keep_row(void *user, const trilha_sql_transition_row *row, trilha_error *err) {
  reading *r = user;
  if (!row->has_run) return keep_handler(r, row, err);
  trilha_sending *lane = &r->group->lanes[row->run];
  trilha_sql_transition_row kept = *row;
  if (!trilha_sql_transition_keep(&kept, &r->group->arena)) return trilha_error_no_memory(err);
  if (row->owed_to != 0) add_run(r->owed, lane, row->sequence, row->owed_to);
  const bool waits = row->waits || row->owed_to != 0;
  for (size_t at = 0; at < lane->count; at++)
    if (lane->messages[at].aggregate_sequence == row->sequence)
      lane->placements[at] = (trilha_relay_placement){.action = waits ? TRILHA_ACTION_WAIT : TRILHA_ACTION_SEND,
                                                      .elsewhere = kept.elsewhere,
                                                      .is_awaited = row->is_awaited,
                                                      .is_vacated = row->is_vacated};
  return TRILHA_OK;
}

static bool lists(trilha_text moves, trilha_text move) {
  for (const char *end; moves.size > 0 && (end = trilha_text_find(moves, '\n')) != NULL;) {
    const size_t size = (size_t)(end - moves.data);
    if (trilha_text_equal((trilha_text){moves.data, size}, move)) return true;
    moves = (trilha_text){end + 1, moves.size - size - 1};
  }
  return moves.size > 0 && trilha_text_equal(moves, move);
}

/* The handlers that a message has at this destination. */
typedef struct tally {
  size_t own, own_here; /* in this relay's build, and those of them that are not elsewhere */
  size_t most_here;     /* in any live build */
  size_t most_awaited;  /* in any build for which the message still waits */
  bool is_unaware;      /* this build would run one that is elsewhere */
} tally;

/* By the database's clock. */
static int64_t age_ms_of(const trilha_sending *lane, size_t at) {
  const int64_t now_us = lane->lease->until_us - trilha_deadline_left_ms(lane->lease_end, INT32_MAX) * 1000;
  return (now_us - lane->messages[at].created_at_us) / 1000;
}

static bool has_retired(const handler *h, const trilha_sending *lane, size_t at) {
  return h->row.retired_us != 0 && lane->messages[at].created_at_us > h->row.retired_us;
}

static trilha_status leave_out_retired(const reading *r, const char *own_build, trilha_sending *lane, size_t at,
                                       trilha_error *err) {
  trilha_text *elsewhere = &lane->placements[at].elsewhere;
  for (const handler *h = r->handlers; h != NULL; h = h->next) {
    if (!has_retired(h, lane, at) || !trilha_text_is(h->row.build, own_build) ||
        !trilha_text_equal(h->row.message_type, lane->messages[at].message_type))
      continue;
    TRILHA_BUFFER_SCOPED list = {0};
    if (elsewhere->size > 0) trilha_buffer_add_format(&list, "%.*s\n", (int)elsewhere->size, elsewhere->data);
    trilha_buffer_add_format(&list, "%.*s>", (int)h->row.place.size, h->row.place.data);
    const char *kept = trilha_arena_copy(&r->group->arena, trilha_buffer_text(&list));
    if (kept == NULL || list.failed != TRILHA_OK) return trilha_error_no_memory(err);
    *elsewhere = (trilha_text){kept, list.size};
  }
  return TRILHA_OK;
}

static tally count_handlers(const handler *handlers, const char *own_build, const trilha_sending *lane, size_t at) {
  const trilha_text type = lane->messages[at].message_type, elsewhere = lane->placements[at].elsewhere;
  const bool awaits_starts = age_ms_of(lane, at) < TRILHA_BUILD_START_MS;
  tally t = {0};
  trilha_text build = {0};
  size_t of_build = 0;
  for (const handler *h = handlers; h != NULL; h = h->next) {
    if (!trilha_text_equal(h->row.message_type, type)) continue;
    const bool is_here = !lists(elsewhere, h->row.move) && !has_retired(h, lane, at);
    of_build = (trilha_text_equal(h->row.build, build) ? of_build : 0) + is_here;
    build = h->row.build;
    if (of_build > t.most_here) t.most_here = of_build;
    if (of_build > t.most_awaited && (awaits_starts || lane->messages[at].created_at_us <= h->row.ran_until_us))
      t.most_awaited = of_build;
    if (!trilha_text_is(build, own_build)) continue;
    t.own++;
    t.own_here += is_here;
    t.is_unaware |= !is_here && h->row.is_unaware;
  }
  return t;
}

/* A relay that declares no handler here stands for whichever the destination has. */
static trilha_relay_action decide(const trilha_relay_round *round, const trilha_relay_placement *p, tally t) {
  const bool is_empty = t.most_here == 0 && (t.own > 0 || p->is_vacated);
  if (is_empty && !(round->in_process && round->worker->relay->delivers_elsewhere)) return TRILHA_ACTION_SKIP;
  if (p->action == TRILHA_ACTION_WAIT) return TRILHA_ACTION_WAIT;
  const size_t needed = t.own_here > 0 ? t.most_awaited : t.most_here;
  return t.is_unaware || (t.own > 0 && t.own_here < needed) ? TRILHA_ACTION_OFFER : TRILHA_ACTION_SEND;
}

static trilha_status place(trilha_relay_round *round, trilha_relay_group *group, trilha_buffer *owed,
                           trilha_error *err) {
  TRILHA_BUFFER_SCOPED runs = {0};
  for (trilha_sending *lane = group->lanes; lane < group->lanes + group->count; lane++) {
    add_run(&runs, lane, lane->lease->head_sequence,
            lane->count > 0 ? lane->messages[lane->count - 1].aggregate_sequence : 0);
    if (lane->count == 0) continue;
    lane->placements = trilha_arena_array(&group->arena, lane->count, sizeof *lane->placements);
    if (lane->placements == NULL) return trilha_error_no_memory(err);
    memset(lane->placements, 0, lane->count * sizeof *lane->placements);
  }
  reading r = {.group = group, .owed = owed};
  trilha_status status = ask(round, &runs, keep_row, &r, err);
  for (trilha_sending *lane = group->lanes; status == TRILHA_OK && lane < group->lanes + group->count; lane++)
    for (size_t at = 0; status == TRILHA_OK && at < lane->count; at++) {
      trilha_relay_placement *p = &lane->placements[at];
      p->action = decide(round, p, count_handlers(r.handlers, round->worker->relay->build_id, lane, at));
      status = leave_out_retired(&r, round->worker->relay->build_id, lane, at, err);
    }
  return status;
}

/* A message that still lacks a destination, because a producer holds its aggregate, waits and is woken at once. */
static trilha_status place_with_debts(trilha_relay_round *round, trilha_relay_group *group, trilha_error *err) {
  TRILHA_BUFFER_SCOPED owed = {0};
  trilha_status status = place(round, group, &owed, err);
  if (status != TRILHA_OK || owed.size == 0) return status;
  trilha_buffer_add_char(&owed, ']');
  const trilha_sql_transition_owe_params params = {.messages = trilha_buffer_text(&owed)};
  status = trilha_buffer_check(&owed, err);
  if (status == TRILHA_OK)
    status = trilha_statement_on_outbox(round->worker->store, trilha_sql_transition_owe(&params), err);
  return status == TRILHA_OK ? place(round, group, &owed, err) : status;
}

static trilha_status withdraw_skipped(trilha_relay_round *round, trilha_relay_group *group, trilha_error *err) {
  TRILHA_BUFFER_SCOPED skipped = {0};
  for (trilha_sending *lane = group->lanes; lane < group->lanes + group->count; lane++)
    for (size_t at = 0; at < lane->count; at++) {
      if (lane->placements[at].action != TRILHA_ACTION_SKIP) continue;
      add_run(&skipped, lane, lane->messages[at].aggregate_sequence, 0);
      if (at + 1 == lane->count) continue;
      lane->messages[at + 1].previous_sequence = lane->messages[at].previous_sequence;
      lane->messages[at + 1].sent_previous = lane->messages[at].sent_previous;
    }
  if (skipped.size > 0) trilha_buffer_add_char(&skipped, ']');
  const trilha_status status = trilha_buffer_check(&skipped, err);
  if (status != TRILHA_OK || skipped.size == 0) return status;
  const trilha_sql_transition_withdraw_params params = {.destination = round->transport->destination,
                                                        .messages = trilha_buffer_text(&skipped)};
  return trilha_statement_on_outbox(round->worker->store, trilha_sql_transition_withdraw(&params), err);
}

trilha_status trilha_relay_place(trilha_relay_round *round, trilha_relay_group *group, trilha_error *err) {
  if (!group->in_transition) return TRILHA_OK;
  const trilha_status status = place_with_debts(round, group, err);
  return status == TRILHA_OK ? withdraw_skipped(round, group, err) : status;
}

trilha_text trilha_sending_elsewhere(const trilha_sending *sending) {
  return sending->placements != NULL ? sending->placements[sending->at].elsewhere : (trilha_text){0};
}

/* --- waiting ------------------------------------------------------------------------------------------------------ */

/* The message's age, so that the pauses double. */
int64_t trilha_relay_moving_pause_ms(const trilha_sending *lane) {
  const int64_t age_ms = age_ms_of(lane, lane->at);
  if (age_ms < PAUSE_MS_MIN) return PAUSE_MS_MIN;
  return age_ms < TRILHA_RELAY_DEFER_MS_MAX ? age_ms : TRILHA_RELAY_DEFER_MS_MAX;
}

static bool has_paused(const trilha_sending *lane) {
  return lane->outcome.kind == TRILHA_LANE_HELD && trilha_relay_action_of(lane, lane->at) == TRILHA_ACTION_WAIT;
}

static bool has_passed_awaited(const trilha_sending *lane) {
  for (size_t at = 0; lane->placements != NULL && at < lane->at; at++)
    if (lane->placements[at].is_awaited) return true;
  return false;
}

static trilha_status note_waiting(void *user, const trilha_sql_transition_row *row, trilha_error *err) {
  bool *waits = user;
  if (row->has_run && row->waits) waits[row->run] = true;
  return TRILHA_OK;
}

/* After a failure the lanes keep their pauses. */
void trilha_relay_wake_followers(trilha_relay_round *round) {
  TRILHA_BUFFER_SCOPED runs = {0}, waits = {0}, aggregates = {0};
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next) {
    if (!has_paused(lane)) continue;
    add_run(&runs, lane, lane->outcome.next_sequence, lane->outcome.next_sequence);
    trilha_buffer_append(&waits, &(bool){false}, sizeof(bool));
  }
  if (waits.failed != TRILHA_OK) return;
  if (waits.size > 0 && ask(round, &runs, note_waiting, waits.data, NULL) != TRILHA_OK) return;
  const bool *still_waits = (const void *)waits.data;
  for (const trilha_sending *lane = round->finished.head; lane != NULL; lane = lane->next)
    if ((has_paused(lane) && !*still_waits++) || has_passed_awaited(lane))
      trilha_buffer_add_format(&aggregates, "%c%lld", aggregates.size == 0 ? '[' : ',',
                               (long long)lane->lease->aggregate_id);
  if (aggregates.size == 0) return;
  trilha_buffer_add_char(&aggregates, ']');
  trilha_relay_worker *worker = round->worker;
  const trilha_sql_transition_wake_params params = {.aggregates = trilha_buffer_text(&aggregates)};
  int64_t woken = 0;
  if (aggregates.failed != TRILHA_OK ||
      trilha_statement_on_outbox(worker->store, trilha_sql_transition_wake_into(&params, &woken), NULL) != TRILHA_OK)
    return;
  for (size_t i = 0; woken > 0 && i < worker->relay->options.transport_count; i++)
    trilha_relay_rescan(&worker->rounds[i]);
}
