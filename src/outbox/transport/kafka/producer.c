/* transport/kafka/producer: the outbox's transport to Kafka.
 *
 * A sending is a run of one lane's messages for one topic; the link keeps their order. A thread of the producer's own
 * owns the link: it sends, delivers the reports and reconnects. The destination is held while there is no connection.
 *
 * librdkafka makes one request for each partition, and a request costs the broker far more than a record. Sendings are
 * therefore gathered while the relay begins more, or while others are unacknowledged.
 *
 * Locks and ownership: the relay's threads add sendings to `gathered`. The producer's thread takes them, reports their
 * results and frees their `pending`. The mutex guards that list, the time to send it and the outage. It is never held
 * across a call of the link or the relay. trilha_kafka_producer_free() joins the thread. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/wait.h"
#include "kafka/link.h"
#include "relay/sending.h"

enum { IN_FLIGHT_MOST = 16384, POLL_MS = 50, PAUSE_FIRST_MS = 100, PAUSE_MOST_MS = 5000, ASK_AGAIN_MS = 100 };
enum { GATHER_MS = 15, GATHER_POLL_MS = 1 };

typedef struct pending {
  trilha_kafka_link_run run; /* first */
  trilha_sending *sending;
  trilha_envelope first; /* a transport that wraps this one may have changed it */
  struct pending *next;
} pending;

struct trilha_kafka_producer {
  trilha_kafka_settings *settings;
  trilha_diagnostics diagnostics;
  pthread_t thread;
  trilha_exit_hook exit_hook;
  _Atomic bool ending;
  _Atomic(const char *) holding; /* why nothing is taken; NULL: connected. Set under `mutex` */
  _Atomic size_t in_flight;

  pthread_mutex_t mutex; /* guards this group */
  pthread_cond_t arrived;
  pending *gathered, **gathered_end; /* not given to the link yet, oldest first */
  bool complete;                     /* the relay has begun all that it has */
  trilha_deadline send_by;
  trilha_error outage;

  trilha_kafka_link link; /* this group is the thread's */
  int64_t pause_ms;       /* before the next attempt to connect */
  bool outage_logged;
  bool lost_writes; /* the link failed with open runs: only an acknowledgement shows that the outage is over */
};

static void hold(trilha_kafka_producer *p, const trilha_error *why) {
  static const char *const codes[] = {"KAFKA_DENIED", "KAFKA_TOKEN_UNAVAILABLE", "KAFKA_TOPIC_MISSING",
                                      "KAFKA_PARTITIONS_CHANGED", "KAFKA_TOPIC_COMPACTED"};
  const char *code = "KAFKA_UNAVAILABLE";
  for (size_t i = 0; i < sizeof codes / sizeof *codes; i++)
    if (strcmp(why->code, codes[i]) == 0) code = codes[i];
  pthread_mutex_lock(&p->mutex);
  const bool news = !p->outage_logged || strcmp(p->outage.code, why->code) != 0;
  p->outage = *why;
  atomic_store(&p->holding, code);
  pthread_mutex_unlock(&p->mutex);
  if (!news) return;
  trilha_fields fields = {0};
  trilha_fields_error(&fields, why);
  trilha_emit(&p->diagnostics, TRILHA_WARNING, "kafka.held", "Kafka takes no messages; the destination is held",
              &fields);
  p->outage_logged = true;
}

static void finish(trilha_kafka_producer *p, pending *take_sent, const trilha_send_result *result) {
  atomic_fetch_sub(&p->in_flight, 1);
  trilha_sending_done(take_sent->sending, result);
  free(take_sent);
}

/* For a message that Kafka never saw. */
static trilha_send_result refusal_for(const trilha_error *why) {
  return (trilha_send_result){.status = why->status, .error = *why, .held = why->status == TRILHA_UNAVAILABLE};
}

static void log_recovery(trilha_kafka_producer *p) {
  if (p->outage_logged) trilha_emit(&p->diagnostics, TRILHA_INFO, "kafka.connected", "Kafka is reachable again", NULL);
  p->outage_logged = false;
}

static void on_report(void *user, trilha_kafka_link_run *run, const trilha_kafka_failure *failure) {
  trilha_kafka_producer *p = user;
  pending *sent = (pending *)run;
  static const trilha_send_result accepted = {.status = TRILHA_OK};
  if (failure == NULL) {
    p->pause_ms = 0;
    if (atomic_load(&p->holding) == NULL) log_recovery(p);
    finish(p, sent, &accepted);
    return;
  }
  const trilha_send_result result = {
      .status = failure->error.status,
      .error = failure->error,
      .held = failure->scope == TRILHA_KAFKA_OF_LINK && !trilha_deadline_passed(run->deadline)};
  trilha_sending_accept(sent->sending, run->accepted);
  if (failure->scope == TRILHA_KAFKA_OF_TOPIC) trilha_sending_defer(sent->sending, failure->lasted_ms);
  if (failure->scope == TRILHA_KAFKA_OF_LINK) trilha_sending_set_unreachable(sent->sending);
  finish(p, sent, &result);
}

static trilha_status connect_link(trilha_kafka_producer *p, trilha_error *err) {
  const trilha_status status = trilha_kafka_link_connect(&p->link, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&p->mutex);
  atomic_store(&p->holding, NULL);
  pthread_mutex_unlock(&p->mutex);
  if (!p->lost_writes) log_recovery(p);
  return TRILHA_OK;
}

/* Call it with the mutex. */
static pending *take_all(trilha_kafka_producer *p) {
  pending *taken = p->gathered;
  p->gathered = NULL;
  p->gathered_end = &p->gathered;
  p->complete = false;
  return taken;
}

/* With nothing unacknowledged, waits up to POLL_MS for messages. */
static pending *take_gathered(trilha_kafka_producer *p) {
  const trilha_deadline end = trilha_deadline_in_ms(POLL_MS);
  const bool idle = p->link.runs == 0;
  pthread_mutex_lock(&p->mutex);
  while (idle && !p->complete && trilha_cond_wait(&p->arrived, &p->mutex, end)) continue;
  pending *taken = (idle && p->complete) || trilha_deadline_passed(p->send_by) ? take_all(p) : NULL;
  pthread_mutex_unlock(&p->mutex);
  return taken;
}

/* Answers every message, sent or not. None is added meanwhile: the destination is held, or the producer ends. */
static void disconnect(trilha_kafka_producer *p, trilha_error *why) {
  trilha_error_set(why, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "the Kafka producer was closed");
  const trilha_send_result refusal = refusal_for(why);
  pthread_mutex_lock(&p->mutex);
  pending *unsent = take_all(p);
  pthread_mutex_unlock(&p->mutex);
  for (pending *next = NULL; unsent != NULL; unsent = next) {
    next = unsent->next;
    finish(p, unsent, &refusal);
  }
  trilha_kafka_link_disconnect(&p->link, why);
}

/* Returns when the link has failed or the producer ends. */
static void serve(trilha_kafka_producer *p, trilha_error *err) {
  while (!atomic_load(&p->ending) &&
         trilha_kafka_link_poll(&p->link, p->link.runs > 0 ? GATHER_POLL_MS : 0, err) == TRILHA_OK) {
    for (pending *one = take_gathered(p), *next = NULL; one != NULL; one = next) {
      next = one->next;
      trilha_kafka_link_add(&p->link, &one->run);
    }
    trilha_kafka_link_send(&p->link);
  }
  p->lost_writes = p->link.runs > 0;
}

static void *run(void *user) {
  trilha_kafka_producer *p = user;
  while (!atomic_load(&p->ending)) {
    trilha_error error = {0};
    if (p->link.client.rk != NULL || connect_link(p, &error) == TRILHA_OK) serve(p, &error);
    if (error.status != TRILHA_OK) hold(p, &error);
    disconnect(p, &error);
    const trilha_deadline again = trilha_deadline_in_ms(p->pause_ms);
    p->pause_ms = p->pause_ms * 2 + PAUSE_FIRST_MS < PAUSE_MOST_MS ? p->pause_ms * 2 + PAUSE_FIRST_MS : PAUSE_MOST_MS;
    while (!atomic_load(&p->ending) && !trilha_deadline_passed(again))
      trilha_clock_sleep_ms(trilha_deadline_left_ms(again, POLL_MS));
  }
  disconnect(p, &(trilha_error){0});
  return NULL;
}

static void describe(const trilha_kafka_link_run *run, size_t index, trilha_kafka_texts *texts,
                     trilha_kafka_record *ret_record) {
  const pending *sent = (const pending *)run;
  const trilha_envelope envelope =
      index == 0 ? sent->first : trilha_sending_envelope(sent->sending, index, texts->times[0]);
  const trilha_envelope *e = &envelope;
  trilha_timestamp_format(e->enqueued_at_us, texts->times[2]);
  *ret_record = trilha_cloudevent_of_message(e, texts->digits);
  if (e->enqueued_at_us != 0) ret_record->fields[TRILHA_CE_RECORDED] = trilha_text_of(texts->times[2]);
}

/* False: the destination is held, `err` says why, and `sent` stays the caller's. */
static bool gather(trilha_kafka_producer *p, pending *sent, trilha_error *err) {
  const bool last = !trilha_sending_has_successor(sent->sending);
  pthread_mutex_lock(&p->mutex);
  const bool closed = atomic_load(&p->ending), held = closed || atomic_load(&p->holding) != NULL;
  if (closed) {
    trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "the Kafka producer was closed");
  } else if (held) {
    trilha_error_copy(err, &p->outage);
  } else {
    if (p->gathered == NULL) p->send_by = trilha_deadline_in_ms(GATHER_MS);
    *p->gathered_end = sent;
    p->gathered_end = &sent->next;
    p->complete |= last;
    atomic_fetch_add(&p->in_flight, 1);
    if (last) pthread_cond_signal(&p->arrived);
  }
  pthread_mutex_unlock(&p->mutex);
  return !held;
}

typedef struct route {
  const trilha_kafka_settings *settings;
  trilha_text first_type;
} route;

/* Topics are written independently, so a message for another one waits for the acknowledgement of those before it. */
static bool shares_the_topic(void *user, trilha_text message_type) {
  const route *r = user;
  return trilha_kafka_topic_of(r->settings, message_type) == trilha_kafka_topic_of(r->settings, r->first_type);
}

static void begin(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  trilha_kafka_producer *p = user;
  /* The deadline leaves time to notice it and to disconnect. */
  const unsigned margin_ms = envelope->timeout_ms / 2 < 1000 ? envelope->timeout_ms / 2 : 1000;
  trilha_error error = {0};
  route r = {p->settings, envelope->message_type};
  pending *sent = malloc(sizeof *sent);
  if (sent == NULL) {
    trilha_error_no_memory(&error);
  } else {
    *sent = (pending){.run = {.count = trilha_sending_extend(sending, begin, shares_the_topic, &r),
                              .deadline = trilha_deadline_in_ms(envelope->timeout_ms - margin_ms)},
                      .sending = sending,
                      .first = *envelope};
    if (gather(p, sent, &error)) return;
    free(sent);
  }
  const trilha_send_result refusal = refusal_for(&error);
  trilha_sending_done(sending, &refusal);
}

static size_t capacity(void *user, int64_t *ret_again_ms) {
  trilha_kafka_producer *p = user;
  const size_t used = atomic_load(&p->in_flight);
  *ret_again_ms = ASK_AGAIN_MS;
  return atomic_load(&p->holding) != NULL || used >= IN_FLIGHT_MOST ? 0 : IN_FLIGHT_MOST - used;
}

static const char *holding(void *user) {
  trilha_kafka_producer *p = user;
  return atomic_load(&p->holding);
}

trilha_transport trilha_kafka_transport(trilha_kafka_producer *producer, trilha_text destination) {
  return (trilha_transport){.destination = destination,
                            .user = producer,
                            .begin = begin,
                            .capacity = capacity,
                            .holding = holding,
                            .guarantee = TRILHA_GUARANTEE_DURABLE};
}

static void release(trilha_kafka_producer *p) {
  if (p->link.client.rk != NULL) trilha_kafka_link_disconnect(&p->link, &(trilha_error){0});
  trilha_kafka_link_done(&p->link);
  pthread_cond_destroy(&p->arrived);
  pthread_mutex_destroy(&p->mutex);
  trilha_kafka_settings_free(p->settings);
  free(p);
}

/* Ends the thread, and with its client those of librdkafka. */
static void stop(void *producer) {
  trilha_kafka_producer *p = producer;
  if (atomic_exchange(&p->ending, true)) return;
  pthread_join(p->thread, NULL);
}

static trilha_status start(trilha_kafka_producer *p, trilha_error *err) {
  trilha_error first = {0};
  p->link = (trilha_kafka_link){.client.settings = p->settings,
                                .client.diagnostics = &p->diagnostics,
                                .diagnostics = &p->diagnostics,
                                .needed = UINT64_MAX,
                                .describe = describe,
                                .report = on_report,
                                .user = p};
  if (connect_link(p, &first) == TRILHA_UNAVAILABLE)
    hold(p, &first);
  else if (first.status != TRILHA_OK)
    return trilha_error_copy(err, &first);
  const int failed = trilha_thread_start(&p->thread, run, p);
  if (failed != 0)
    return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "the Kafka producer's thread cannot start");
  p->exit_hook = (trilha_exit_hook){.stop = stop, .user = p};
  trilha_exit_add_client(&p->exit_hook);
  return TRILHA_OK;
}

trilha_status trilha_kafka_producer_new(trilha_text settings, const trilha_diagnostics *diagnostics,
                                        trilha_kafka_producer **ret_producer, trilha_error *error) {
  if (ret_producer == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_producer is NULL");
  trilha_kafka_producer *p = calloc(1, sizeof *p);
  if (p == NULL) return trilha_error_no_memory(error);
  trilha_cond_init(&p->arrived);
  pthread_mutex_init(&p->mutex, NULL);
  p->gathered_end = &p->gathered;
  if (diagnostics != NULL) p->diagnostics = *diagnostics;
  trilha_status status = trilha_kafka_settings_parse(settings, &p->settings, error);
  if (status == TRILHA_OK) status = start(p, error);
  if (status == TRILHA_OK)
    *ret_producer = p;
  else
    release(p);
  return status;
}

void trilha_kafka_producer_free(trilha_kafka_producer *take_producer) {
  if (trilha_exit_gave_up()) return;
  if (take_producer == NULL) return;
  trilha_exit_remove_client(&take_producer->exit_hook);
  stop(take_producer);
  release(take_producer);
}
