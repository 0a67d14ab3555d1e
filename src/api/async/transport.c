/* async/transport: a relay's transport that offers each message as a delivery. */
#include <stdlib.h>

#include "async/async_internal.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "relay/sending.h"

enum {
  ASK_AGAIN_MS = 20,
  REPORT_BLOCKED_MS = 5000 /* a shorter block would be over before anyone read of it */
};

typedef struct trilha_async_destination {
  struct trilha_async_destination *next;
  trilha_async *async;
  uint64_t token;
  unsigned wait_ms; /* for the start of a delivery */
  bool yields;      /* it leaves the messages to other processes while the caller is blocked */
} destination;

/* `elsewhere` and `lease` then borrow from the content too. */
static trilha_async_content *copy_envelope(const trilha_envelope *envelope, trilha_text source, trilha_text *elsewhere,
                                           trilha_text *lease) {
  trilha_envelope e = *envelope;
  trilha_text *const texts[] = {&e.destination,   &e.message_id,   &e.tenant_id,   &e.company_id, &e.aggregate_type,
                                &e.aggregate_key, &e.message_type, &e.version,     &e.origin,     &e.correlation_id,
                                &e.causation_id,  &e.traceparent,  &e.occurred_at, &e.payload,    &e.credential,
                                &source,          elsewhere,       lease};
  const size_t count = sizeof texts / sizeof texts[0];
  size_t size = sizeof e + count;
  for (size_t i = 0; i < count; i++) size += texts[i]->size;
  trilha_async_content *content = trilha_async_content_new();
  if (content != NULL) content->envelope = trilha_arena_alloc(&content->arena, size);
  if (content == NULL || content->envelope == NULL) {
    trilha_async_content_release(content);
    return NULL;
  }
  char *at = (char *)(content->envelope + 1);
  for (size_t i = 0; i < count; i++) *texts[i] = trilha_async_pack(&at, *texts[i]);
  *content->envelope = e;
  content->source = source.data;
  content->bytes = e.payload.size;
  return content;
}

static bool is_code(const char *code) {
  return code[0] != '\0' &&
         code[strspn(code, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_")] == '\0';
}

/* The lane keeps the text and operators read it, so every word of the payload is masked. */
static void describe_failure(const trilha_async_delivery *d, trilha_send_result *result) {
  static const char *const default_codes[] = {[TRILHA_ASYNC_MESSAGE_FAILED] = "HANDLER_FAILED",
                                              [TRILHA_ASYNC_DESTINATION_DOWN] = "DESTINATION_DOWN",
                                              [TRILHA_ASYNC_GIVEN_BACK] = "GIVEN_BACK"};
  if (d->outcome == TRILHA_ASYNC_NO_HANDLER) {
    result->status = trilha_error_set(&result->error, TRILHA_IO, "NO_HANDLER", "the process has no handler for %s",
                                      d->content->envelope->message_type.data);
    return;
  }
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_masked_words *words = NULL;
  if (trilha_masked_words_new(d->content->envelope->payload, (trilha_text){0}, &words, NULL) == TRILHA_OK)
    trilha_scrub(&text, trilha_buffer_text(&d->message), words, TRILHA_ERROR_TEXT_MAX - 1);
  trilha_masked_words_free(words);
  if (d->outcome == TRILHA_ASYNC_LEVEL_REQUIRED) {
    result->status =
        trilha_error_set(&result->error, TRILHA_IO, "ISOLATION_LEVEL_REQUIRED", "%s", trilha_buffer_text(&text).data);
    return;
  }
  const trilha_status transient = d->retry_after_ms > 0 ? TRILHA_UNAVAILABLE : TRILHA_IO;
  result->retry_after_ms = d->retry_after_ms;
  result->status =
      trilha_error_set(&result->error, d->permanent ? TRILHA_CONFLICT : transient,
                       is_code(d->code) ? d->code : default_codes[d->outcome], "%s", trilha_buffer_text(&text).data);
}

static void set_scope(const trilha_async_delivery *d) {
  switch (d->outcome) {
    case TRILHA_ASYNC_MESSAGE_FAILED:
      trilha_sending_hold_only_tenant(d->sending);
      break;
    case TRILHA_ASYNC_DESTINATION_DOWN:
      trilha_sending_set_unreachable(d->sending);
      break;
    case TRILHA_ASYNC_GIVEN_BACK:
      trilha_sending_defer(d->sending, 0);
      break;
    case TRILHA_ASYNC_NO_HANDLER:
      trilha_sending_set_unhandled(d->sending);
      break;
    case TRILHA_ASYNC_LEVEL_REQUIRED:
      trilha_sending_set_refused(d->sending);
      break;
  }
}

static void finish(trilha_async *async, trilha_async_delivery *d) {
  trilha_send_result result = {.held = d->ending == TRILHA_ASYNC_CANCELLED};
  if (d->ending == TRILHA_ASYNC_FAILED) {
    describe_failure(d, &result);
    set_scope(d);
    if (d->outcome < TRILHA_ASYNC_NO_HANDLER) trilha_sending_set_cause(d->sending, d->cause);
  }
  if (d->ending == TRILHA_ASYNC_TIMED_OUT) result.status = trilha_bus_timed_out(d->timeout_ms, &result.error);
  if (result.held)
    result.status = trilha_error_set(&result.error, TRILHA_CANCELLED, "ASYNC_CLOSED",
                                     "the process is shutting down, or was too busy to start the handler in time");
  if (trilha_async_crashed_in(async, d)) trilha_sending_set_crashed(d->sending);
  if (result.status != TRILHA_OK) trilha_sending_set_handler_failed(d->sending);
  trilha_sending_done(d->sending, &result);
  pthread_mutex_lock(&async->mutex);
  trilha_async_note_start(async, d);
  trilha_async_retire(async, d);
  pthread_mutex_unlock(&async->mutex);
}

/* Locked. */
static void set_limits(const destination *to, trilha_async_delivery *d, unsigned timeout_ms) {
  d->timeout_ms = d->default_timeout_ms = timeout_ms;
  d->may_run_late = true;
  d->begin_by_ns = trilha_deadline_in_ms(to->wait_ms).monotonic_ns;
  trilha_async_supervise_at(to->async, d->begin_by_ns);
  if (to->yields) trilha_async_watch_start(to->async, d);
}

static void begin(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  const destination *to = user;
  trilha_async *async = to->async;
  trilha_text elsewhere = trilha_sending_elsewhere(sending), lease = trilha_sending_saved_lease(sending);
  char source[TRILHA_RELAY_SOURCE_SIZE];
  trilha_async_content *content = copy_envelope(envelope, trilha_sending_source(sending, source), &elsewhere, &lease);
  trilha_async_delivery *d =
      trilha_async_delivery_new(content, (trilha_text){0}, (trilha_text){0}, to->token, envelope->attempt);
  trilha_async_content_release(content);
  pthread_mutex_lock(&async->mutex);
  const bool offered = d != NULL && !async->closing;
  if (offered) {
    d->node.item.traceparent = d->content->envelope->traceparent.data;
    d->node.item.failed_before = trilha_sending_failed_before(sending);
    d->node.item.elsewhere = elsewhere.data;
    d->node.item.lease = lease.data;
    d->finish = finish;
    d->sending = sending;
    trilha_sending_set_queued(sending, async->options.explicit_begin);
    trilha_async_offer(async, d);
    set_limits(to, d, envelope->timeout_ms);
  }
  trilha_async_unlock_and_wake(async);
  if (offered) return;
  trilha_send_result result = {.held = true};
  result.status = d == NULL ? trilha_error_no_memory(&result.error) : trilha_async_refuse_closed(&result.error);
  trilha_async_delivery_release(d);
  trilha_sending_done(sending, &result);
}

/* Locked. Handlers may publish, so messages wait in the outbox while the subscriptions have no room. */
static bool is_full(const trilha_async *async) {
  return async->closing || trilha_async_backlog_full(async, 1);
}

static size_t capacity(void *user, int64_t *ret_again_ms) {
  const destination *to = user;
  trilha_async *async = to->async;
  pthread_mutex_lock(&async->mutex);
  const bool full = is_full(async) || (to->yields && trilha_async_blocked_ms(async) > 0);
  pthread_mutex_unlock(&async->mutex);
  *ret_again_ms = full ? ASK_AGAIN_MS : 0;
  return full ? 0 : TRILHA_RELAY_HANDLER_CLAIM;
}

static const char *holding(void *user) {
  const destination *to = user;
  trilha_async *async = to->async;
  pthread_mutex_lock(&async->mutex);
  const bool full = is_full(async), blocked = to->yields && trilha_async_blocked_ms(async) >= REPORT_BLOCKED_MS;
  const bool logs = blocked && !async->ping.logged;
  async->ping.logged |= logs;
  pthread_mutex_unlock(&async->mutex);
  if (logs)
    trilha_emit(&async->sink, TRILHA_WARNING, "relay.process_blocked",
                "the event loop or thread pool was blocked for over 5 s, and the relay claimed nothing meanwhile: look "
                "for synchronous work or waits",
                NULL);
  if (blocked) return "PROCESS_BLOCKED";
  return full ? "DESTINATION_HELD" : NULL;
}

trilha_status trilha_async_hosted_transport(trilha_async *async, uint64_t token, unsigned wait_ms, bool once,
                                            trilha_transport *transport, trilha_error *err) {
  destination *to = malloc(sizeof *to);
  if (to == NULL) return trilha_error_no_memory(err);
  pthread_mutex_lock(&async->mutex);
  *to = (destination){.next = async->destinations, .async = async, .token = token, .wait_ms = wait_ms, .yields = !once};
  async->destinations = to;
  pthread_mutex_unlock(&async->mutex);
  *transport = (trilha_transport){.destination = transport->destination,
                                  .guarantee = transport->guarantee,
                                  .because = transport->because,
                                  .user = to,
                                  .begin = begin,
                                  .capacity = capacity,
                                  .holding = to->yields ? holding : NULL};
  return TRILHA_OK;
}

void trilha_async_destinations_free(trilha_async *async) {
  for (destination *to = async->destinations, *next; to != NULL; to = next) {
    next = to->next;
    free(to);
  }
}
