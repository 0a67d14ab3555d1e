/* consumer/kafka/forward: a durable consumer that copies the log to Kafka.
 *
 * Pages of the log are sent without waiting for each other. A type's cursor moves past an event only when the broker
 * has acknowledged it and every earlier event of its topic. A topic that fails is held at that event while the others
 * go on, and is tried again from its cursors. */
#include <stdlib.h>

#include "base/error.h"
#include "base/idle.h"
#include "consumer/kafka/forward_queues.h"
#include "consumer/kafka/kafka_internal.h"
#include "consumer/kafka/operate.h"

enum { BATCH_MAX = 1000, ACK_WAIT_MS = 5, DRAIN_MS = 2000, STORE_EVERY_MS = 100, CHECK_EVERY_MS = 1000 };

typedef trilha_kafka_forwarder forwarder;

static trilha_status exchange(forwarder *w, int wait_ms, trilha_error *err) {
  const trilha_status status = trilha_kafka_link_poll(&w->link, w->link.ready != NULL ? 0 : wait_ms, err);
  trilha_kafka_queues_advance(w);
  if (status == TRILHA_OK) trilha_kafka_link_send(&w->link);
  return status;
}

static void expect_events(const forwarder *w) {
  trilha_consumer *c = w->consumer;
  int64_t lowest = INT64_MAX;
  for (size_t i = 0; i < c->options.type_count; i++)
    if (trilha_kafka_queue_takes_events(w->queue_of[i]) && c->positions[i].last_sequence < lowest)
      lowest = c->positions[i].last_sequence;
  trilha_consumer_expect_events(c, lowest);
}

/* Waits for new events only while no answer is expected from Kafka. */
static bool may_read(forwarder *w) {
  trilha_consumer *c = w->consumer;
  bool wanted = false;
  for (size_t i = 0; i < c->options.type_count; i++) wanted |= trilha_kafka_queue_takes_events(w->queue_of[i]);
  if (!w->caught_up) trilha_watch_disarm(&c->chores.events);
  return wanted && (w->link.runs == 0 || trilha_watch_is_due(&c->chores.events)) && trilha_consumer_await_events(c);
}

static bool is_finished(const forwarder *w) {
  bool all_are_held = true;
  for (size_t i = 0; i < w->consumer->options.type_count; i++)
    all_are_held &= w->queue_of[i]->state == TRILHA_KAFKA_QUEUE_HELD;
  return w->open_pages == 0 && (all_are_held || (w->consumer->options.once && w->caught_up));
}

/* The cursors are read again, because an operator may have moved one past the event that failed. */
static trilha_status retry_held(forwarder *w, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < w->settings->topic_count; i++) {
    trilha_kafka_queue *q = &w->queues[i];
    if (q->state != TRILHA_KAFKA_QUEUE_HELD || q->head != NULL || !trilha_deadline_passed(q->retry_at)) continue;
    status = trilha_consumer_store_moves(w->consumer, err);
    if (status == TRILHA_OK) status = trilha_consumer_read_positions(w->consumer, err);
    if (status == TRILHA_OK) trilha_kafka_queue_retry(w, q);
  }
  return status;
}

/* Returns when all topics are held, at the end with `once`, or when the turn must end. */
static trilha_status copy_log(forwarder *w, trilha_error *err) {
  trilha_consumer *c = w->consumer;
  trilha_deadline store_at = trilha_deadline_in_ms(0), check_at = trilha_deadline_in_ms(CHECK_EVERY_MS);
  trilha_status status = TRILHA_OK;
  for (bool last = false; status == TRILHA_OK && !last && !trilha_consumer_must_end(c);) {
    const bool reads = may_read(w);
    if (reads) status = trilha_kafka_queues_fill(w, err);
    if (reads && w->caught_up) expect_events(w);
    const bool has_read = reads && !w->caught_up;
    if (status == TRILHA_OK) status = exchange(w, has_read || w->link.runs == 0 ? 0 : ACK_WAIT_MS, err);
    last = is_finished(w);
    if (status == TRILHA_OK && c->move_count > 0 && (trilha_deadline_passed(store_at) || last)) {
      status = trilha_consumer_store_moves(c, err);
      store_at = trilha_deadline_in_ms(STORE_EVERY_MS);
    }
    if (status == TRILHA_OK && trilha_deadline_passed(check_at)) {
      trilha_kafka_holds_store(&w->holds, w->settings, c->store);
      status = trilha_consumer_check_cursors(c, err);
      check_at = trilha_deadline_in_ms(trilha_idle_poll_ms(CHECK_EVERY_MS));
    }
    if (status == TRILHA_OK) status = trilha_consumer_notice_pause(c, err);
    if (status == TRILHA_OK && !last && !c->options.once) status = retry_held(w, err);
  }
  return status;
}

static trilha_status connect_and_copy(forwarder *w, trilha_error *err) {
  trilha_consumer *c = w->consumer;
  trilha_status status = trilha_kafka_link_connect(&w->link, err);
  if (status == TRILHA_OK) trilha_kafka_note_compacted(c->store, w->link.client.settings, &w->link.compacted);
  trilha_kafka_log_reader_init(&w->reader, c);
  if (status == TRILHA_OK) status = copy_log(w, err);
  trilha_kafka_log_reader_done(&w->reader);
  if (status == TRILHA_OK) trilha_kafka_holds_store(&w->holds, w->settings, c->store);
  for (size_t i = 0; i < w->settings->topic_count; i++) w->queues[i].unsent = NULL; /* they wait for the next turn */
  for (const trilha_deadline end = trilha_deadline_in_ms(DRAIN_MS); w->link.runs > 0 && !trilha_deadline_passed(end);)
    if (exchange(w, ACK_WAIT_MS, NULL) != TRILHA_OK) break;
  trilha_kafka_link_disconnect(&w->link, &(trilha_error){0});
  return status;
}

/* A refusal comes first, because it ends the run, whereas the consumer tries again after any other error. */
static trilha_status reason_of_hold(const forwarder *w, trilha_error *err) {
  const trilha_error *found = NULL;
  for (size_t i = 0; i < w->settings->topic_count; i++) {
    const trilha_error *why = &w->holds.items[i].error;
    if (w->queues[i].state == TRILHA_KAFKA_QUEUE_HELD && (found == NULL || why->status == TRILHA_INVALID)) found = why;
  }
  return found == NULL ? TRILHA_OK : trilha_error_copy(err, found);
}

trilha_status trilha_kafka_forward(trilha_consumer *c, trilha_error *err) {
  forwarder *w = c->forwarder;
  trilha_error own = {0};
  trilha_status status = trilha_consumer_read_positions(c, err);
  if (status == TRILHA_OK) status = trilha_consumer_begin_turn(c, err);
  if (status != TRILHA_OK) return status;
  if (connect_and_copy(w, &own) == TRILHA_OK) {
    if (!trilha_consumer_must_end(c)) reason_of_hold(w, &own);
  } else if (strncmp(own.code, "KAFKA_", strlen("KAFKA_")) == 0) {
    trilha_kafka_holds_set(&w->holds, TRILHA_KAFKA_HOLD_OF_CLUSTER, 0, &own);
    trilha_kafka_holds_store(&w->holds, w->settings, c->store);
  }
  trilha_kafka_queues_done(w);
  return trilha_error_copy(err, &own);
}

void trilha_kafka_forwarder_free(forwarder *take_forwarder) {
  if (take_forwarder == NULL) return;
  trilha_kafka_link_done(&take_forwarder->link);
  trilha_kafka_settings_free(take_forwarder->settings);
  free(take_forwarder);
}

/* A consumer must have one, but a forwarder has no dead letters and calls no handler. */
static trilha_status no_handler(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return TRILHA_UNSUPPORTED;
}

/* The settings guarantee that each forwarded type has a topic. */
static unsigned topic_index(const trilha_kafka_settings *s, trilha_text type) {
  return (unsigned)trilha_kafka_topic_of(s, type) % TRILHA_KAFKA_TOPICS_MAX;
}

static trilha_status create_consumer(const trilha_reprocessor *parts, forwarder *w, bool once, trilha_error *err) {
  const trilha_kafka_settings *s = w->settings;
  const trilha_consumer_options options = {.colonia = TRILHA_TEXT(TRILHA_KAFKA_FORWARDER),
                                           .types = s->forward_types.items,
                                           .type_count = s->forward_types.count,
                                           .handler = no_handler,
                                           .batch_max = BATCH_MAX,
                                           .from = s->forward_start.from,
                                           .from_sequence = s->forward_start.sequence,
                                           .once = once};
  if (options.type_count == 0)
    return trilha_error_set(err, TRILHA_USAGE, "KAFKA_NOT_CONFIGURED", "nothing to forward: set kafka.forward.types");
  w->link = (trilha_kafka_link){.client.settings = s,
                                .gapless = true,
                                .describe = trilha_kafka_describe_ticket,
                                .report = trilha_kafka_report_ticket,
                                .user = w};
  for (size_t i = 0; i < options.type_count; i++) w->link.needed |= (uint64_t)1 << topic_index(s, options.types[i]);
  const trilha_status status = trilha_rdkafka_load(err);
  if (status != TRILHA_OK) return status;
  return trilha_consumer_create(parts->bus, parts->store, parts->deadletter, parts->diagnostics, &options, &w->consumer,
                                err);
}

trilha_status trilha_kafka_forwarder_create(const trilha_reprocessor *parts, trilha_text settings, bool once,
                                            trilha_consumer **ret_consumer, trilha_error *err) {
  forwarder *w = calloc(1, sizeof *w);
  if (w == NULL) return trilha_error_no_memory(err);
  trilha_status status = trilha_kafka_settings_parse(settings, &w->settings, err);
  if (status == TRILHA_OK) status = create_consumer(parts, w, once, err);
  if (status != TRILHA_OK) {
    trilha_kafka_forwarder_free(w);
    return status;
  }
  for (size_t i = 0; i < w->consumer->options.type_count; i++)
    w->queue_of[i] = &w->queues[topic_index(w->settings, w->consumer->types[i])];
  w->link.diagnostics = w->link.client.diagnostics = &w->consumer->diagnostics;
  w->consumer->forwarder = w;
  *ret_consumer = w->consumer;
  return TRILHA_OK;
}
