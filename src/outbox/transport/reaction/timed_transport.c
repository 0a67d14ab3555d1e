/* transport/reaction/timed_transport: a time limit around an application's own send functions. */
#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "base/timed.h"
#include "transport/reaction/envelopes.h"

struct trilha_timed_transport {
  trilha_transport inner;
  unsigned timeout_ms;
  trilha_timed_pool *pool;
};

typedef struct timed_send {
  trilha_timed_job job; /* first */
  trilha_arena arena;
  trilha_transport inner;
  const trilha_envelope *envelopes;
  size_t batch_count; /* 0: one message, for `send` */
  trilha_status status;
  trilha_error error;
} timed_send;

static void run(trilha_timed_job *job) {
  timed_send *s = (timed_send *)(void *)job;
  s->status = s->batch_count == 0 ? s->inner.send(s->inner.user, s->envelopes, &s->error)
                                  : s->inner.send_batch(s->inner.user, s->envelopes, s->batch_count, &s->error);
}

static void discard(trilha_timed_job *take_job) {
  timed_send *s = (timed_send *)(void *)take_job;
  trilha_arena_done(&s->arena);
  free(s);
}

static trilha_status send_within_limit(const trilha_timed_transport *t, const trilha_envelope *envelopes,
                                       size_t batch_count, trilha_error *error) {
  timed_send *s = calloc(1, sizeof *s);
  if (s == NULL) return trilha_error_no_memory(error);
  s->job = (trilha_timed_job){.run = run, .discard = discard};
  s->inner = t->inner;
  s->batch_count = batch_count;
  s->envelopes = trilha_envelopes_copy(&s->arena, envelopes, batch_count == 0 ? 1 : batch_count, t->timeout_ms);
  trilha_status status = s->envelopes == NULL ? trilha_error_no_memory(error)
                                              : trilha_timed_run(t->pool, &s->job, s->envelopes->timeout_ms, error);
  if (status == TRILHA_TIMEOUT) return status;
  if (status == TRILHA_OK) {
    status = s->status;
    if (status != TRILHA_OK && error != NULL) *error = s->error;
  }
  discard(&s->job);
  return status;
}

static trilha_status send(void *user, const trilha_envelope *envelope, trilha_error *error) {
  return send_within_limit(user, envelope, 0, error);
}

static trilha_status send_batch(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  return send_within_limit(user, envelopes, count, error);
}

static size_t capacity(void *user, int64_t *ret_again_ms) {
  const trilha_timed_transport *t = user;
  return t->inner.capacity(t->inner.user, ret_again_ms);
}

static const char *holding(void *user) {
  const trilha_timed_transport *t = user;
  return t->inner.holding(t->inner.user);
}

trilha_status trilha_timed_transport_new(trilha_transport *transport, unsigned timeout_ms,
                                         trilha_timed_transport **ret_timed, trilha_error *error) {
  if (transport == NULL || transport->send == NULL || transport->begin != NULL || ret_timed == NULL)
    return trilha_error_set(
        error, TRILHA_USAGE, "ARGUMENT_MISSING",
        "ret_timed and a transport with `send` are required; one with `begin` must enforce its own timeout");
  trilha_timed_transport *t = calloc(1, sizeof *t);
  trilha_timed_pool *pool = t == NULL ? NULL : trilha_timed_pool_new();
  if (pool == NULL) {
    free(t);
    return trilha_error_no_memory(error);
  }
  *t = (trilha_timed_transport){*transport, timeout_ms, pool};
  transport->user = t;
  transport->send = send;
  if (transport->send_batch != NULL) transport->send_batch = send_batch;
  if (transport->capacity != NULL) transport->capacity = capacity;
  if (transport->holding != NULL) transport->holding = holding;
  *ret_timed = t;
  return TRILHA_OK;
}

trilha_status trilha_timed_transport_timeouts(const trilha_timed_transport *timed, trilha_timeout_counts *ret_counts,
                                              trilha_error *error) {
  trilha_timeout_counts counts = {0};
  if (timed == NULL || ret_counts == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "timed and ret_counts must not be NULL");
  trilha_timed_pool_count(timed->pool, &counts);
  *ret_counts = counts;
  return TRILHA_OK;
}

void trilha_timed_transport_free(trilha_timed_transport *take_timed) {
  if (trilha_exit_gave_up()) return;
  if (take_timed == NULL) return;
  trilha_timed_pool_free(take_timed->pool);
  free(take_timed);
}
