/* transport/reaction/reaction: a message, or a batch of them, through inbox, handler and commit, on as many connections
 * as calls come at once.
 */
#include "transport/reaction/reaction.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/exit.h"
#include "base/fault.h"
#include "base/text.h"
#include "relay/relay.h"
#include "transport/reaction/call.h"

enum { IDLE_MAX = 64 /* connections that are kept */, CONSUMER_CHARACTERS_MAX = 255, SETTINGS_BYTES_MAX = 40 };
static const char SETTINGS_DEFAULT[] = "trilha";

struct trilha_reaction {
  trilha_reaction_options options; /* its texts are this object's own */
  char *url, *schema, *consumer, *settings;
  trilha_reaction_opener open;
  unsigned at_once;
  trilha_timed_pool *pool; /* NULL without a time limit */

  pthread_mutex_t lock; /* guards idle; never held across I/O */
  trilha_reaction_store *idle[IDLE_MAX];
  size_t idle_count;

  _Atomic int64_t effects, duplicates, conflicts, held, failed, closed;
};

struct pg_conn *trilha_reaction_postgres(const trilha_reaction_call *call) {
  return call == NULL ? NULL : call->store->postgres;
}

struct sqlite3 *trilha_reaction_sqlite(const trilha_reaction_call *call) {
  return call == NULL ? NULL : call->store->sqlite;
}

const trilha_scope *trilha_reaction_scope(const trilha_reaction_call *call) {
  return call == NULL ? NULL : &call->scope;
}

trilha_status trilha_reaction_result_at(trilha_reaction_call *call, size_t index, trilha_text result,
                                        trilha_error *error) {
  if (call == NULL || result.data == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "the call and its result must not be NULL");
  if (index >= call->count)
    return trilha_error_set(error, TRILHA_USAGE, "REACTION_RESULT",
                            "the batch has %zu messages, so index %zu is out of range", call->count, index);
  return call->store->op->finish(call->store, &call->messages[index], result, error);
}

trilha_status trilha_reaction_result(trilha_reaction_call *call, trilha_text result, trilha_error *error) {
  if (call != NULL && call->of_batches)
    return trilha_error_set(error, TRILHA_USAGE, "REACTION_RESULT",
                            "a batch handler must set results with trilha_reaction_result_at()");
  return trilha_reaction_result_at(call, 0, result, error);
}

/* --- connections ------------------------------------------------------------------------------------------------- */

static trilha_status take_connection(trilha_reaction *r, trilha_reaction_store **ret_store, trilha_error *err) {
  pthread_mutex_lock(&r->lock);
  trilha_reaction_store *store = r->idle_count > 0 ? r->idle[--r->idle_count] : NULL;
  pthread_mutex_unlock(&r->lock);
  if (store != NULL) {
    *ret_store = store;
    return TRILHA_OK;
  }
  trilha_status status = r->open(&r->options.inbox, ret_store, err);
  if (status != TRILHA_OK) return status;
  (*ret_store)->settings = r->settings == NULL ? SETTINGS_DEFAULT : r->settings;
  (*ret_store)->abandonable = r->options.timeout_ms != 0;
  return TRILHA_OK;
}

static void give_back(trilha_reaction *r, trilha_reaction_store *store) {
  atomic_fetch_add(&r->closed, store->closed);
  store->closed = 0;
  pthread_mutex_lock(&r->lock);
  bool kept = r->idle_count < IDLE_MAX;
  if (kept) r->idle[r->idle_count++] = store;
  pthread_mutex_unlock(&r->lock);
  if (!kept) store->op->close(store);
}

/* --- one call ----------------------------------------------------------------------------------------------------- */

/* What the database says of its own state is no verdict on the message: it is tried again. */
static trilha_status not_for_good(trilha_status status) {
  return status == TRILHA_INVALID || status == TRILHA_CONFLICT ? TRILHA_UNAVAILABLE : status;
}

/* Those of a batch come again one by one, and are counted then. */
static trilha_status fail(trilha_reaction *r, const trilha_reaction_call *call, trilha_status status) {
  if (call->count == 1) atomic_fetch_add(&r->failed, 1);
  return status;
}

static trilha_status handle_new(trilha_reaction *r, trilha_reaction_call *call, trilha_error *err) {
  const trilha_reaction_options *o = &r->options;
  trilha_reaction_store *store = call->store;
  trilha_status status = r->options.timeout_ms == 0
                             ? trilha_reaction_call_handler(call, o, err)
                             : trilha_reaction_call_timed(call, o, r->pool, r->options.timeout_ms, err);
  if (call->store == NULL) return fail(r, call, status);
  if (status == TRILHA_OK && TRILHA_FAULT("reaction.commit.before"))
    status = trilha_error_set(err, TRILHA_UNAVAILABLE, "FAULT", "fault point reaction.commit.before");
  if (status != TRILHA_OK) {
    store->op->abort(store);
    return fail(r, call, status);
  }
  status = not_for_good(store->op->commit(store, err));
  if (status != TRILHA_OK) return fail(r, call, status);
  atomic_fetch_add(&r->effects, (int64_t)call->count);
  if (TRILHA_FAULT("reaction.commit.after"))
    return trilha_error_set(err, TRILHA_OUTCOME_UNKNOWN, "FAULT", "fault point reaction.commit.after");
  return TRILHA_OK;
}

/* The inbox's note of a repeat is committed, for operators. That also waits until the first acceptance is as safe as
 * ours. */
static trilha_status handle_repeat(trilha_reaction *r, trilha_inbox_outcome outcome, trilha_reaction_call *call,
                                   trilha_error *err) {
  trilha_status status = not_for_good(call->store->op->commit(call->store, err));
  if (status != TRILHA_OK) return fail(r, call, status);
  atomic_fetch_add(outcome == TRILHA_INBOX_DUPLICATE ? &r->duplicates : &r->conflicts, 1);
  if (outcome == TRILHA_INBOX_DUPLICATE) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_CONFLICT, "INBOX_CONFLICT",
                          "the inbox has this message with different content, or another message with its aggregate "
                          "sequence (was the producer restored?): this one had no effect");
}

static trilha_status obey(trilha_reaction *r, trilha_inbox_outcome outcome, trilha_reaction_call *call,
                          trilha_error *err) {
  if (outcome == TRILHA_INBOX_NEW) return handle_new(r, call, err);
  if (call->count == 1 && outcome != TRILHA_INBOX_HELD) return handle_repeat(r, outcome, call, err);
  call->store->op->abort(call->store);
  if (call->count > 1)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "INBOX_NOT_ALL_NEW",
                            "a message of this batch is a duplicate or out of order");
  atomic_fetch_add(&r->held, 1);
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "INBOX_HELD",
                          "an earlier message of this aggregate has not been handled yet");
}

/* `messages`: room for `count`. */
static trilha_status react_to(trilha_reaction *r, const trilha_envelope *envelopes, trilha_inbox_message *messages,
                              size_t count, trilha_error *err) {
  trilha_reaction_call call = {
      .envelopes = envelopes, .messages = messages, .count = count, .of_batches = r->options.react == NULL};
  trilha_reaction_call_fill(&call, &r->options);
  trilha_status status = not_for_good(take_connection(r, &call.store, err));
  if (status != TRILHA_OK) return fail(r, &call, status);
  trilha_inbox_outcome outcome = TRILHA_INBOX_HELD;
  trilha_deadline deadline = trilha_deadline_in_ms(envelopes->timeout_ms);
  if (r->options.timeout_ms != 0)
    deadline = trilha_deadline_earlier(deadline, trilha_deadline_in_ms(r->options.timeout_ms));
  char room[TRILHA_RELAY_SOURCE_SIZE];
  const trilha_text source = trilha_relay_source_of(envelopes, room);
  status =
      not_for_good(call.store->op->begin(call.store, messages, count, source, &call.scope, deadline, &outcome, err));
  status = status == TRILHA_OK ? obey(r, outcome, &call, err) : fail(r, &call, status);
  if (call.store != NULL) give_back(r, call.store);
  call = (trilha_reaction_call){0}; /* whoever kept it finds nothing of this message */
  return status;
}

static trilha_status send(void *user, const trilha_envelope *envelope, trilha_error *error) {
  trilha_inbox_message message;
  return react_to(user, envelope, &message, 1, error);
}

static bool share_a_scope(const trilha_envelope *e, size_t count) {
  for (size_t i = 1; i < count; i++)
    if (!trilha_text_equal(e[i].tenant_id, e->tenant_id) || !trilha_text_equal(e[i].company_id, e->company_id) ||
        !trilha_text_equal(e[i].credential, e->credential) || !trilha_text_equal(e[i].destination, e->destination))
      return false;
  return true;
}

static trilha_status send_batch(void *user, const trilha_envelope *envelopes, size_t count, trilha_error *error) {
  if (count == 0 || !share_a_scope(envelopes, count))
    return trilha_error_set(error, TRILHA_USAGE, "REACTION_BATCH",
                            "the messages of a batch must share destination, tenant, company and credential");
  trilha_inbox_message *messages = calloc(count, sizeof *messages);
  if (messages == NULL) return trilha_error_no_memory(error);
  trilha_status status = react_to(user, envelopes, messages, count, error);
  free(messages);
  return status;
}

/* --- making and ending ---------------------------------------------------------------------------------------------
 */

trilha_transport trilha_reaction_transport(trilha_reaction *reaction, trilha_text destination) {
  bool batches = reaction != NULL && reaction->options.react_batch != NULL;
  return (trilha_transport){.destination = destination,
                            .send = send,
                            .send_batch = batches ? send_batch : NULL,
                            .batch_max = batches ? reaction->options.batch_max : 0,
                            .user = reaction,
                            .at_once = reaction == NULL ? 0 : reaction->at_once,
                            .guarantee = TRILHA_GUARANTEE_ATOMIC};
}

void trilha_reaction_counted(const trilha_reaction *reaction, trilha_reaction_counts *ret_counts) {
  if (reaction == NULL || ret_counts == NULL) return;
  *ret_counts = (trilha_reaction_counts){.effects = atomic_load(&reaction->effects),
                                         .duplicates = atomic_load(&reaction->duplicates),
                                         .conflicts = atomic_load(&reaction->conflicts),
                                         .held = atomic_load(&reaction->held),
                                         .failed = atomic_load(&reaction->failed),
                                         .closed = atomic_load(&reaction->closed)};
  if (reaction->pool != NULL) trilha_timed_pool_count(reaction->pool, &ret_counts->timeouts);
}

/* set_config takes no other names; the text is a parameter all the same. */
static bool is_setting(const char *name) {
  size_t size = strlen(name);
  if (size == 0 || size > SETTINGS_BYTES_MAX || (name[0] >= '0' && name[0] <= '9')) return false;
  return strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_") == size;
}

static trilha_status check(const trilha_reaction_options *o, trilha_error *err) {
  size_t characters = o->consumer == NULL ? 1 : trilha_utf8_length(o->consumer, strlen(o->consumer));
  if ((o->react == NULL) == (o->react_batch == NULL))
    return trilha_error_set(err, TRILHA_USAGE, "REACTION_OPTIONS", "set exactly one of react and react_batch");
  if (o->batch_max > (o->react == NULL ? TRILHA_TRANSPORT_BATCH_MAX : 0))
    return trilha_error_set(err, TRILHA_USAGE, "REACTION_OPTIONS",
                            "batch_max requires react_batch, and must be at most %d", TRILHA_TRANSPORT_BATCH_MAX);
  if (characters == 0 || characters > CONSUMER_CHARACTERS_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "REACTION_OPTIONS", "the consumer's name must have 1 to %d characters",
                            CONSUMER_CHARACTERS_MAX);
  if (o->settings != NULL && !is_setting(o->settings))
    return trilha_error_set(
        err, TRILHA_USAGE, "REACTION_OPTIONS",
        "the settings prefix must have at most %d lower-case letters, digits and _, and not start with a digit",
        SETTINGS_BYTES_MAX);
  if (o->at_once > TRILHA_TRANSPORT_AT_ONCE_MAX)
    return trilha_error_set(err, TRILHA_USAGE, "REACTION_OPTIONS", "at most %d messages can be handled at once",
                            TRILHA_TRANSPORT_AT_ONCE_MAX);
  return TRILHA_OK;
}

static bool copy(const char *text, char **ret_copy) {
  *ret_copy = text == NULL ? NULL : strdup(text);
  return text == NULL || *ret_copy != NULL;
}

trilha_status trilha_reaction_make(const trilha_reaction_options *options, trilha_reaction_opener open,
                                   unsigned at_once, trilha_reaction **ret_reaction, trilha_error *err) {
  trilha_status status = check(options, err);
  if (status != TRILHA_OK) return status;
  trilha_reaction *r = calloc(1, sizeof *r);
  if (r == NULL) return trilha_error_no_memory(err);
  pthread_mutex_init(&r->lock, NULL);
  r->options = *options;
  r->open = open;
  r->at_once = options->at_once > 0 ? options->at_once : at_once;
  if (options->timeout_ms != 0) r->pool = trilha_timed_pool_new();
  if ((options->timeout_ms != 0 && r->pool == NULL) || !copy(options->inbox.url, &r->url) ||
      !copy(options->inbox.schema, &r->schema) || !copy(options->consumer, &r->consumer) ||
      !copy(options->settings, &r->settings)) {
    trilha_reaction_free(r);
    return trilha_error_no_memory(err);
  }
  r->options.consumer = r->consumer;
  r->options.inbox.url = r->url;
  r->options.inbox.schema = r->schema;
  *ret_reaction = r;
  return TRILHA_OK;
}

void trilha_reaction_free(trilha_reaction *reaction) {
  if (trilha_exit_gave_up()) return;
  trilha_reaction *r = reaction;
  if (r == NULL) return;
  for (size_t i = 0; i < r->idle_count; i++) r->idle[i]->op->close(r->idle[i]);
  trilha_timed_pool_free(r->pool);
  pthread_mutex_destroy(&r->lock);
  if (r->url != NULL) explicit_bzero(r->url, strlen(r->url)); /* it may hold a password */
  free(r->url);
  free(r->schema);
  free(r->consumer);
  free(r->settings);
  free(r);
}
