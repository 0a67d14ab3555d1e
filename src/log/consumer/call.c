/* consumer/call: the one path from a feed's events to a handler and back.
 *
 * A handler that confirms the delivery in its own transaction is judged by that transaction, not by what it returns:
 * a success that was rolled back is a failure, and a failure that was committed is a success. */
#include "base/error.h"
#include "consumer/consumer_internal.h"

void trilha_caller_done(trilha_caller *caller) {
  trilha_seal_scratch_done(&caller->scratch);
  trilha_arena_done(&caller->arena);
}

static void fail(trilha_outcome *outcome, const char *why, const char *code) {
  outcome->success = false;
  outcome->own_text = true;
  trilha_buffer_clear(&outcome->message);
  trilha_buffer_add_string(&outcome->message, why);
  if (code != NULL) trilha_buffer_add_format(&outcome->message, " [%s]", code);
}

/* Sealed fields are opened this late so that an erasure or a revoked grant also reaches events that were read earlier.
 * If the colony must not get an event, `outcome` says why. */
static trilha_status open_events(trilha_caller *caller, const trilha_call *call, const trilha_event **ret_events,
                                 trilha_outcome *outcome, trilha_error *err) {
  trilha_sealer *sealer = trilha_bus_sealer(caller->bus);
  const bool required = trilha_sealer_has_requirements(sealer);
  bool needed = required;
  for (size_t i = 0; i < call->count; i++) needed |= call->due[i].sealed.data != NULL;
  if (sealer == NULL || !needed) return TRILHA_OK;
  trilha_arena_reset(&caller->arena);
  trilha_event *events = trilha_arena_array(&caller->arena, call->count, sizeof *events);
  if (events == NULL) return trilha_error_no_memory(err);
  *ret_events = memcpy(events, call->events, call->count * sizeof *events);
  for (size_t i = 0; i < call->count; i++) {
    if (!required && call->due[i].sealed.data == NULL) continue;
    trilha_opening opening = {.colonia = caller->options->colonia,
                              .sealed = call->due[i].sealed,
                              .scratch = &caller->scratch,
                              .arena = &caller->arena};
    const trilha_status status = trilha_sealer_open(sealer, &opening, &events[i], err);
    if (status != TRILHA_OK) return status;
    if (opening.refusal.status == TRILHA_OK) continue;
    fail(outcome, opening.refusal.text, opening.refusal.code);
    outcome->permanent = true;
    break;
  }
  return trilha_buffer_check(&outcome->message, err);
}

static trilha_status confirm(trilha_call *call, void *connection, trilha_buffer *receipt, trilha_error *err) {
  const trilha_status status = call->op->confirm(call, connection, receipt, err);
  call->confirmed |= status == TRILHA_OK;
  return status;
}

static trilha_status advance_in(void *call, void *connection, trilha_error *err) {
  return confirm(call, connection, NULL, err);
}

static trilha_status write_receipt(void *call, trilha_buffer *out, trilha_error *err) {
  return confirm(call, NULL, out, err);
}

static int64_t attempt_of(const trilha_caller *caller, const trilha_call *call) {
  int64_t attempt = call->attempt;
  for (size_t i = 0; i < call->count && call->attempt == 0; i++)
    if (call->due[i].attempts >= attempt) attempt = call->due[i].attempts + 1;
  return attempt + (caller->retry == NULL ? 0 : atomic_load(&caller->retry->failures));
}

void trilha_call_state_done(trilha_call_state *state) {
  trilha_buffer_done(&state->name);
  trilha_outcome_done(&state->outcome);
}

trilha_status trilha_call_prepare(trilha_caller *caller, trilha_call *call, trilha_call_state *ret_state,
                                  trilha_error *err) {
  const trilha_consumer_options *o = caller->options;
  *ret_state = (trilha_call_state){.opened = call->events};
  trilha_status status = trilha_bus_can_call(caller->bus, o->colonia, err);
  if (status == TRILHA_OK) status = open_events(caller, call, &ret_state->opened, &ret_state->outcome, err);
  if (status != TRILHA_OK) return status;
  ret_state->attempt = (trilha_attempt){.event = ret_state->opened,
                                        .count = call->count,
                                        .colonia = o->colonia,
                                        .handler_nome = o->handler_nome,
                                        .handler = o->handler,
                                        .batch_handler = o->batch_handler,
                                        .user = o->user,
                                        .attempt = attempt_of(caller, call),
                                        .advance = advance_in,
                                        .receipt = write_receipt,
                                        .advance_user = call,
                                        .connection_socket = caller->store->delivery->connection_socket};
  for (size_t i = 0; i < call->count; i++)
    ret_state->attempt.opened |= ret_state->opened[i].payload != call->events[i].payload;
  return TRILHA_OK;
}

/* Without one, events go to the colony's subscriptions. */
static bool has_handler(const trilha_consumer_options *o) {
  return o->handler != NULL || o->batch_handler != NULL;
}

static trilha_status run_handler(const trilha_caller *caller, trilha_call_state *state, trilha_error *err) {
  const trilha_consumer_options *o = caller->options;
  if (!has_handler(o))
    return trilha_bus_deliver_now(caller->bus, o->colonia, state->opened, state->attempt.attempt, &state->outcome,
                                  &state->name, err);
  if (caller->run != NULL) return caller->run(caller->run_user, state, err);
  if (caller->current != NULL) {
    atomic_store(&caller->current->since_ns, trilha_clock_monotonic_ns());
    atomic_store(&caller->current->sequence_number, state->opened->sequence_number);
  }
  trilha_protected_call(caller->bus, &state->attempt, &state->outcome);
  if (caller->current != NULL) atomic_store(&caller->current->sequence_number, 0);
  return TRILHA_OK;
}

static trilha_status check_commit(const trilha_caller *caller, const trilha_call *call, trilha_outcome *outcome,
                                  trilha_error *err) {
  trilha_status status = TRILHA_OK;
  bool committed = false;
  if (outcome->success && call->confirmed) {
    status = call->op->is_committed(call, &committed, err);
    if (!committed)
      fail(outcome, "the handler succeeded, but the transaction that confirms the delivery was not committed", NULL);
  } else if (outcome->success && caller->options->guarantee == TRILHA_GUARANTEE_ATOMIC) {
    fail(outcome, "the consumer declares atomic, and the handler succeeded without trilha_delivery_advance_in()", NULL);
    outcome->permanent = true; /* each retry would repeat the effect */
  }
  if (status != TRILHA_OK || outcome->success || call->op->fence == NULL) return status;
  status = call->op->fence(call, &outcome->success, err);
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && call->confirmed)
    trilha_error_while(err, "waiting for the handler's transaction, which must end before the handler returns");
  return status;
}

static trilha_failed_delivery failure_of(const trilha_caller *caller, const trilha_event *event, trilha_text message) {
  return (trilha_failed_delivery){.event = event,
                                  .stored_payload = {event->payload, event->payload_size},
                                  .max_attempts = caller->options->max_attempts,
                                  .colonia = caller->options->colonia,
                                  .handler_nome = caller->options->handler_nome,
                                  .message = message,
                                  .own_text = true};
}

trilha_failed_delivery trilha_call_crashed(const trilha_caller *caller, const trilha_event *event) {
  return failure_of(caller, event,
                    TRILHA_TEXT("the process ended or stopped responding inside the handler [HANDLER_CRASHED]"));
}

/* An event that has a dead letter already was retried before, and is now an operator's to reprocess. */
static bool schedule_retry(const trilha_caller *caller, const trilha_call *call, const trilha_failed_delivery *why,
                           bool permanent) {
  if (caller->consumer == NULL || call->due->attempts > 0) return false;
  const trilha_attempt failed = {.event = call->events,
                                 .colonia = caller->options->colonia,
                                 .handler_nome = caller->options->handler_nome,
                                 .attempt = attempt_of(caller, call)};
  return trilha_consumer_schedule_retry(caller->consumer, caller->retry, &failed, why, permanent);
}

/* A batch that failed is left unsettled. */
static trilha_status settle(const trilha_caller *caller, const trilha_call *call, trilha_call_state *state,
                            trilha_error *err) {
  trilha_outcome *outcome = &state->outcome;
  trilha_status status = check_commit(caller, call, outcome, err);
  if (status != TRILHA_OK) return status;
  const bool fails = !outcome->success && call->count == 1;
  if (outcome->success) status = call->op->succeed(call, err);
  if (fails) {
    trilha_failed_delivery failed = failure_of(caller, call->events, trilha_buffer_text(&outcome->message));
    failed.event = state->opened;
    failed.own_text = outcome->own_text;
    failed.cause = outcome->cause;
    failed.stack = trilha_buffer_text(&outcome->stack);
    if (state->name.size != 0) failed.handler_nome = trilha_buffer_text(&state->name);
    if (schedule_retry(caller, call, &failed, outcome->permanent)) return call->op->postpone(call, err);
    status = call->op->fail(call, failed, err);
  }
  if (call->job != NULL)
    atomic_store(&caller->retry->failures, 0);
  else if (caller->consumer != NULL)
    trilha_consumer_end_retry(caller->consumer);
  return status;
}

trilha_status trilha_call_settle(trilha_caller *caller, trilha_call *call, trilha_call_state *state,
                                 trilha_error *err) {
  const bool can_cancel = !call->op->counts_attempt_first && has_handler(caller->options);
  if (!state->outcome.cancelled || !can_cancel) return settle(caller, call, state, err);
  /* The next run takes a stored attempt for a crash. */
  if (caller->consumer == NULL || !atomic_load(&caller->consumer->crashed))
    (void)!call->op->postpone(call, &(trilha_error){0});
  return trilha_error_set(err, TRILHA_CANCELLED, "ASYNC_CLOSED", "its handler or a shutdown cancelled the delivery");
}

/* *ret_split: a batch failed, and nothing was settled. */
static trilha_status call_and_settle(trilha_caller *caller, trilha_call *call, bool *ret_split, trilha_error *err) {
  trilha_call_state state;
  trilha_error given_back, *why = err;
  if (call->op->counts_attempt_first) why = memset(&given_back, 0, sizeof given_back);
  trilha_status status = trilha_call_prepare(caller, call, &state, why);
  if (status == TRILHA_OK && state.outcome.message.size == 0) status = run_handler(caller, &state, why);
  if (status != TRILHA_OK && why != err) fail(&state.outcome, why->text, why->code);
  if (status == TRILHA_OK || why != err) status = trilha_call_settle(caller, call, &state, err);
  if (status != TRILHA_OK && caller->consumer != NULL) trilha_consumer_end_retry(caller->consumer);
  *ret_split = !state.outcome.success && call->count > 1;
  trilha_call_state_done(&state);
  return status;
}

trilha_status trilha_call_deliver(trilha_caller *caller, trilha_call *call, trilha_error *err) {
  bool split = false, never = false;
  trilha_consumer *c = caller->consumer;
  if (c != NULL && trilha_consumer_is_retrying(c)) {
    if (strcmp(c->retry.event_id, call->events->event_id) == 0)
      call->count = 1;
    else
      trilha_consumer_end_retry(c);
  }
  trilha_status status = call_and_settle(caller, call, &split, err);
  for (size_t i = 0; status == TRILHA_OK && split && i < call->count; i++) {
    if (c == NULL || trilha_consumer_must_end(c) || trilha_consumer_is_retrying(c)) break;
    trilha_call alone = {
        .op = call->op, .feed = call->feed, .events = call->events + i, .due = call->due + i, .count = 1};
    status = call_and_settle(caller, &alone, &never, err);
  }
  return status;
}
