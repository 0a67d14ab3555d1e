/* transport/kafka/producer: the outbox's transport to Kafka.
 *
 * The relay has one message of a lane in flight, so a refusal leaves no gap. A thread of the producer's own delivers
 * the reports, watches the deadlines and reconnects. The destination is held while there is no connection. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "transport/kafka/link.h"

enum { IN_FLIGHT_MOST = 16384, POLL_MS = 50, PAUSE_FIRST_MS = 100, PAUSE_MOST_MS = 5000, ASK_AGAIN_MS = 100 };

typedef struct pending {
  trilha_kafka_ticket ticket; /* first */
  trilha_sending *sending;
  trilha_deadline deadline;
  struct pending *previous, *next;
} pending;

struct trilha_kafka_producer {
  trilha_kafka_settings *settings;
  trilha_diagnostics diagnostics;
  pthread_t thread;
  _Atomic bool ending;
  _Atomic(const char *) holding; /* why nothing is taken; NULL: connected. Set under `mutex` */
  _Atomic size_t in_flight;

  pthread_mutex_t mutex; /* guards sending on `link`, and what follows */
  trilha_kafka_link link;
  pending open; /* the head of a circular list */
  trilha_error outage;

  int64_t pause_ms; /* of the thread: before its next attempt to connect */
  bool outage_logged;
};

static void hold(trilha_kafka_producer *p, const trilha_error *why) {
  static const char *const codes[] = {"KAFKA_DENIED", "KAFKA_TOPIC_MISSING", "KAFKA_PARTITIONS_CHANGED"};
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

static void on_report(void *user, trilha_kafka_ticket *ticket, const trilha_error *error) {
  trilha_kafka_producer *p = user;
  pending *sent = (pending *)ticket;
  trilha_send_result result;
  memset(&result, 0, sizeof result);
  if (error == NULL) {
    p->pause_ms = 0;
  } else if (error->status == TRILHA_INVALID) {
    result.status = trilha_error_copy(&result.error, error);
  } else {
    hold(p, error);
    result.held = !trilha_deadline_passed(sent->deadline);
    result.status = trilha_error_copy(&result.error, error);
  }
  pthread_mutex_lock(&p->mutex);
  sent->previous->next = sent->next;
  sent->next->previous = sent->previous;
  pthread_mutex_unlock(&p->mutex);
  atomic_fetch_sub(&p->in_flight, 1);
  trilha_sending_done(sent->sending, &result);
  free(sent);
}

static trilha_status connect_link(trilha_kafka_producer *p, trilha_error *err) {
  const trilha_status status = trilha_kafka_link_connect(&p->link, err);
  if (status != TRILHA_OK) return status;
  pthread_mutex_lock(&p->mutex);
  atomic_store(&p->holding, NULL);
  pthread_mutex_unlock(&p->mutex);
  if (p->outage_logged) trilha_emit(&p->diagnostics, TRILHA_INFO, "kafka.connected", "Kafka is reachable again", NULL);
  p->outage_logged = false;
  return TRILHA_OK;
}

static void check_deadlines(trilha_kafka_producer *p) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  bool late = false;
  pthread_mutex_lock(&p->mutex);
  for (const pending *sent = p->open.next; sent != &p->open && !late; sent = sent->next)
    late = sent->deadline.monotonic_ns <= now_ns;
  pthread_mutex_unlock(&p->mutex);
  if (late)
    trilha_error_set(&p->link.client.failure, TRILHA_UNAVAILABLE, "KAFKA_TIMEOUT",
                     "Kafka did not acknowledge a message in time; it may be stored, and will be sent again");
}

/* Returns when the link has failed or the producer ends. */
static void serve(trilha_kafka_producer *p, trilha_error *err) {
  trilha_deadline check_at = trilha_deadline_in_ms(POLL_MS);
  while (!atomic_load(&p->ending) && trilha_kafka_link_poll(&p->link, POLL_MS, err) == TRILHA_OK) {
    if (!trilha_deadline_passed(check_at)) continue;
    check_at = trilha_deadline_in_ms(POLL_MS);
    check_deadlines(p);
  }
}

static void *run(void *user) {
  trilha_kafka_producer *p = user;
  while (!atomic_load(&p->ending)) {
    trilha_error error = {0};
    if (p->link.client.rk != NULL || connect_link(p, &error) == TRILHA_OK) serve(p, &error);
    if (error.status != TRILHA_OK) hold(p, &error);
    trilha_kafka_link_disconnect(&p->link);
    const trilha_deadline again = trilha_deadline_in_ms(p->pause_ms);
    p->pause_ms = p->pause_ms * 2 + PAUSE_FIRST_MS < PAUSE_MOST_MS ? p->pause_ms * 2 + PAUSE_FIRST_MS : PAUSE_MOST_MS;
    while (!atomic_load(&p->ending) && !trilha_deadline_passed(again))
      trilha_clock_sleep_ms(trilha_deadline_left_ms(again, POLL_MS));
  }
  trilha_kafka_link_disconnect(&p->link);
  return NULL;
}

static trilha_status queue(trilha_kafka_producer *p, const trilha_envelope *e, pending *sent, trilha_error *err) {
  char sequence[TRILHA_KAFKA_DIGITS_SIZE], previous[TRILHA_KAFKA_DIGITS_SIZE], revision[TRILHA_KAFKA_DIGITS_SIZE];
  const trilha_kafka_record record = {
      .fields = {[TRILHA_CE_ID] = e->message_id,
                 [TRILHA_CE_SOURCE] = e->origin,
                 [TRILHA_CE_TYPE] = e->message_type,
                 [TRILHA_CE_TIME] = e->occurred_at,
                 [TRILHA_CE_VERSION] = e->version,
                 [TRILHA_CE_SUBJECT] = e->aggregate_key,
                 [TRILHA_CE_AGGREGATE_TYPE] = e->aggregate_type,
                 [TRILHA_CE_SEQUENCE] = trilha_kafka_digits(e->aggregate_sequence, sequence),
                 [TRILHA_CE_PREVIOUS_SEQUENCE] = trilha_kafka_digits(e->previous_sequence, previous),
                 [TRILHA_CE_REVISION] = trilha_kafka_digits(e->revision, revision),
                 [TRILHA_CE_CORRELATION] = e->correlation_id,
                 [TRILHA_CE_CAUSATION] = e->causation_id,
                 [TRILHA_CE_TENANT] = e->tenant_id,
                 [TRILHA_CE_COMPANY] = e->company_id,
                 [TRILHA_CE_TRACEPARENT] = e->traceparent},
      .payload = e->payload};
  pthread_mutex_lock(&p->mutex);
  const trilha_status status = atomic_load(&p->holding) != NULL
                                   ? trilha_error_copy(err, &p->outage)
                                   : trilha_kafka_link_send(&p->link, &record, &sent->ticket, err);
  if (status == TRILHA_OK) {
    sent->next = &p->open;
    sent->previous = p->open.previous;
    sent->previous->next = p->open.previous = sent;
    atomic_fetch_add(&p->in_flight, 1);
  }
  pthread_mutex_unlock(&p->mutex);
  return status;
}

static void begin(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  /* The deadline leaves time to notice it and to disconnect. */
  const unsigned margin_ms = envelope->timeout_ms / 2 < 1000 ? envelope->timeout_ms / 2 : 1000;
  trilha_send_result result = {0};
  pending *sent = malloc(sizeof *sent);
  if (sent != NULL)
    *sent = (pending){.sending = sending, .deadline = trilha_deadline_in_ms(envelope->timeout_ms - margin_ms)};
  result.status = sent == NULL ? trilha_error_no_memory(&result.error) : queue(user, envelope, sent, &result.error);
  if (result.status == TRILHA_OK) return;
  free(sent);
  result.held = result.status == TRILHA_UNAVAILABLE || result.status == TRILHA_LIMIT;
  trilha_sending_done(sending, &result);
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
  trilha_kafka_link_disconnect(&p->link);
  pthread_mutex_destroy(&p->mutex);
  trilha_kafka_settings_free(p->settings);
  free(p);
}

static trilha_status start(trilha_kafka_producer *p, trilha_error *err) {
  trilha_error first = {0};
  p->link = (trilha_kafka_link){.client.settings = p->settings, .needed = UINT64_MAX, .report = on_report, .user = p};
  if (connect_link(p, &first) == TRILHA_UNAVAILABLE)
    hold(p, &first);
  else if (first.status != TRILHA_OK)
    return trilha_error_copy(err, &first);
  const int failed = pthread_create(&p->thread, NULL, run, p);
  if (failed == 0) return TRILHA_OK;
  return trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "the Kafka producer's thread cannot start");
}

trilha_status trilha_kafka_producer_new(trilha_text settings, const trilha_diagnostics *diagnostics,
                                        trilha_kafka_producer **ret_producer, trilha_error *error) {
  if (ret_producer == NULL) return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING", "ret_producer is NULL");
  trilha_kafka_producer *p = calloc(1, sizeof *p);
  if (p == NULL) return trilha_error_no_memory(error);
  pthread_mutex_init(&p->mutex, NULL);
  p->open.next = p->open.previous = &p->open;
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
  if (take_producer == NULL) return;
  atomic_store(&take_producer->ending, true);
  pthread_join(take_producer->thread, NULL);
  release(take_producer);
}
