/* transport/reaction/call: what a reaction's handler is given, and a call of it that can be abandoned. */
#include "transport/reaction/call.h"

#include <stdlib.h>

#include "base/error.h"
#include "transport/reaction/envelopes.h"

static trilha_inbox_message message_of(const trilha_reaction_options *o, const trilha_envelope *e) {
  trilha_inbox_message message = {.tenant_id = e->tenant_id,
                                  .consumer = o->consumer == NULL ? e->destination : trilha_text_of(o->consumer),
                                  .message_id = e->message_id,
                                  .payload = e->payload};
  if (o->ordered) {
    message.aggregate_type = e->aggregate_type;
    message.aggregate_key = e->aggregate_key;
    message.aggregate_sequence = e->aggregate_sequence;
    message.previous_sequence = e->previous_sequence;
  }
  return message;
}

void trilha_reaction_call_fill(trilha_reaction_call *call, const trilha_reaction_options *options) {
  call->scope = trilha_envelope_scope(call->envelopes);
  if (call->of_batches)
    call->scope.correlation_id = call->scope.causation_id = call->scope.traceparent = (trilha_text){0};
  for (size_t i = 0; i < call->count; i++) call->messages[i] = message_of(options, &call->envelopes[i]);
}

typedef struct timed_call {
  trilha_timed_job job; /* first */
  trilha_arena arena;
  trilha_reaction_options options;
  trilha_reaction_call call;
  trilha_status status;
  trilha_error error;
} timed_call;

static void run(trilha_timed_job *job) {
  timed_call *t = (timed_call *)(void *)job;
  t->status = trilha_reaction_call_handler(&t->call, &t->options, &t->error);
}

static void expire(trilha_timed_job *job) {
  trilha_reaction_store *store = ((timed_call *)(void *)job)->call.store;
  store->op->abandon(store);
}

static void timed_call_free(timed_call *take_call) {
  trilha_arena_done(&take_call->arena);
  free(take_call);
}

static void discard(trilha_timed_job *take_job) {
  timed_call *t = (timed_call *)(void *)take_job;
  trilha_reaction_store *store = t->call.store;
  store->op->abort(store);
  store->op->close(store);
  timed_call_free(t);
}

static bool copy_call(timed_call *t, const trilha_reaction_call *call, unsigned timeout_ms) {
  if (t->options.consumer != NULL) {
    t->options.consumer = trilha_arena_copy(&t->arena, trilha_text_of(t->options.consumer));
    if (t->options.consumer == NULL) return false;
  }
  t->call = *call;
  t->call.envelopes = trilha_envelopes_copy(&t->arena, call->envelopes, call->count, timeout_ms);
  t->call.messages = trilha_arena_array(&t->arena, call->count, sizeof *t->call.messages);
  if (t->call.envelopes == NULL || t->call.messages == NULL) return false;
  trilha_reaction_call_fill(&t->call, &t->options);
  return true;
}

trilha_status trilha_reaction_call_timed(trilha_reaction_call *call, const trilha_reaction_options *options,
                                         trilha_timed_pool *pool, unsigned timeout_ms, trilha_error *err) {
  timed_call *t = calloc(1, sizeof *t);
  if (t == NULL) return trilha_error_no_memory(err);
  t->job = (trilha_timed_job){run, expire, discard};
  t->options = *options;
  trilha_status status = copy_call(t, call, timeout_ms)
                             ? trilha_timed_run(pool, &t->job, t->call.envelopes->timeout_ms, err)
                             : trilha_error_no_memory(err);
  if (status == TRILHA_TIMEOUT) {
    call->store = NULL;
    return status;
  }
  if (status == TRILHA_OK) {
    status = t->status;
    if (status != TRILHA_OK && err != NULL) *err = t->error;
  }
  timed_call_free(t);
  return status;
}
