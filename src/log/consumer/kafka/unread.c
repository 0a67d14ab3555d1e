/* consumer/kafka/unread: a colony leaves the log only if Kafka has, or will get, each event that it has not read.
 *
 * Neither offsets nor settings show that: retention, a forwarder's later start and an outbox's later route all leave
 * events out of a topic. So the events are looked up there by id. */
#include <stdlib.h>

#include "base/error.h"
#include "bus/import.h"
#include "consumer/kafka/handover.h"

enum {
  CLOCKS_APART_MS = 3600000, /* a record's timestamp is at most so much before its event's times */
  IN_FLIGHT_MS = 3000,       /* an outbox may have reached the log before the topic */
  AGAIN_MS = 200
};

typedef struct wanted {
  unsigned char id[16]; /* first */
  int64_t sequence_number;
  uint8_t type;
  bool found;
} wanted;

typedef struct search {
  trilha_kafka_feed *feed;
  trilha_buffer events; /* of wanted; by id while the topics are read */
  size_t count, missing;
  int64_t since_us;
  uint64_t types; /* of those events */
  int64_t *next[TRILHA_KAFKA_TOPICS_MAX];
  rd_kafka_resp_err_t *faults[TRILHA_KAFKA_TOPICS_MAX]; /* both by partition; NULL: the topic is not read */

  size_t type; /* whose events are being listed */
  int64_t forwarded, listed_to;
} search;

static wanted *events_of(const search *s) {
  return (wanted *)(void *)s->events.data;
}

static int compare_ids(const void *a, const void *b) {
  return memcmp(a, b, sizeof((wanted *)NULL)->id);
}

static trilha_status add_event(void *user, const trilha_due_row *row, trilha_error *err) {
  search *s = user;
  const trilha_event_row *e = row->event;
  s->listed_to = e->sequence_number;
  if (e->sequence_number > s->forwarded || row->attempts > 0 || trilha_is_imported(e)) return TRILHA_OK;
  wanted event = {.sequence_number = e->sequence_number, .type = (uint8_t)s->type};
  memcpy(event.id, e->event_id, sizeof event.id);
  trilha_buffer_append(&s->events, &event, sizeof event);
  s->count++;
  s->types |= (uint64_t)1 << s->type;
  if (e->criado_em_us < s->since_us) s->since_us = e->criado_em_us;
  if (e->timestamp_us < s->since_us) s->since_us = e->timestamp_us;
  return trilha_buffer_check(&s->events, err);
}

/* The forwarder will send the events after *ret_sequence. Without one, an outbox has to send them all. */
static trilha_status find_forwarded(const trilha_kafka_feed *f, trilha_text tipo, int64_t *ret_sequence,
                                    trilha_error *err) {
  const trilha_kafka_settings *s = f->settings;
  trilha_store *store = f->consumer->store;
  trilha_cursor cursor = {.tipo = tipo};
  const trilha_status status = store->delivery->cursors_read(store, TRILHA_TEXT(TRILHA_KAFKA_FORWARDER), &cursor, 1,
                                                             trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), err);
  const bool will_send_all = trilha_kafka_matches(&s->forward_types, tipo) &&
                             (!s->forward_start.given || s->forward_start.from == TRILHA_FROM_START);
  *ret_sequence = cursor.present ? cursor.last_sequence : will_send_all ? 0 : f->log.end;
  return status;
}

/* An event that has a dead letter is not lost. */
static trilha_status list_events(search *s, size_t type, trilha_error *err) {
  trilha_consumer *c = s->feed->consumer;
  trilha_cursor after = s->feed->log.cursors[type];
  trilha_status status = find_forwarded(s->feed, after.tipo, &s->forwarded, err);
  s->type = type;
  while (status == TRILHA_OK && after.last_sequence < s->forwarded) {
    trilha_log_mark mark = {0};
    int64_t scanned_to = 0;
    s->listed_to = INT64_MAX;
    status = c->store->delivery->events_due(
        c->store, c->options.colonia, &after, 1, &mark, TRILHA_CONSUMER_PAGE_ROWS,
        trilha_deadline_or_stop(trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS), &c->stopping), add_event, s,
        &scanned_to, err);
    after.last_sequence = s->listed_to;
  }
  return status;
}

static bool note_id(void *user, const unsigned char id[16]) {
  search *s = user;
  wanted *event = bsearch(id, events_of(s), s->count, sizeof *event, compare_ids);
  if (event != NULL && !event->found) {
    event->found = true;
    s->missing--;
  }
  return s->missing > 0;
}

static trilha_status find_starts(search *s, size_t index, trilha_error *err) {
  trilha_kafka_feed *f = s->feed;
  const trilha_kafka_topic *topic = &f->described[index];
  const int64_t since_ms = s->since_us / 1000 - CLOCKS_APART_MS;
  if (topic->partitions == 0 || (trilha_kafka_types_of(f, index) & s->types) == 0) return TRILHA_OK;
  s->next[index] = trilha_arena_array(&f->arena, (size_t)topic->partitions, sizeof **s->next);
  s->faults[index] = trilha_arena_array(&f->arena, (size_t)topic->partitions, sizeof **s->faults);
  if (s->next[index] == NULL || s->faults[index] == NULL) return trilha_error_no_memory(err);
  return trilha_kafka_topic_offsets(&f->probe, topic, since_ms > 0 ? since_ms : RD_KAFKA_OFFSET_BEGINNING,
                                    s->next[index], s->faults[index], err);
}

/* A partition whose leader gives no answer sets `unavailable`. */
static trilha_status read_on(search *s, size_t index, trilha_error *unavailable, trilha_error *err) {
  trilha_kafka_feed *f = s->feed;
  const trilha_kafka_topic *topic = &f->described[index];
  trilha_status status = TRILHA_OK;
  for (int64_t i = 0; status == TRILHA_OK && s->next[index] != NULL && s->missing > 0 && i < topic->partitions; i++) {
    const trilha_kafka_assigned a = {.at.partition = trilha_kafka_partition_of(f, index, i), .topic = index};
    if (trilha_kafka_partition_status(topic->name, i, s->faults[index][i], unavailable) == TRILHA_OK)
      status = trilha_kafka_probe_ids(f, &a, &s->next[index][i], note_id, s, err);
  }
  return status;
}

/* Those in which the member will read the types, so also former ones. */
static trilha_status read_topics(search *s, trilha_error *err) {
  trilha_kafka_feed *f = s->feed;
  const trilha_deadline end = trilha_deadline_in_ms(IN_FLIGHT_MS);
  trilha_error unavailable = {0};
  trilha_status status = TRILHA_OK;
  qsort(events_of(s), s->count, sizeof(wanted), compare_ids);
  s->missing = s->count;
  trilha_arena_reset(&f->arena);
  for (size_t i = 0; status == TRILHA_OK && i < f->settings->topic_count; i++) status = find_starts(s, i, err);
  for (bool last = false; status == TRILHA_OK && s->missing > 0 && !last;) {
    last = trilha_deadline_passed(end);
    for (size_t i = 0; status == TRILHA_OK && i < f->settings->topic_count; i++)
      status = read_on(s, i, &unavailable, err);
    if (s->missing > 0 && !last) trilha_consumer_pause(f->consumer, AGAIN_MS);
  }
  return status == TRILHA_OK && s->missing > 0 ? trilha_error_copy(err, &unavailable) : status;
}

/* A member tries again, because the colony's previous release may still be catching up. */
static trilha_status refuse(const search *s, trilha_error *err) {
  const trilha_consumer *c = s->feed->consumer;
  wanted last = {0};
  for (const wanted *event = events_of(s); event < events_of(s) + s->count; event++)
    if (!event->found && event->sequence_number > last.sequence_number) last = *event;
  return trilha_error_set(
      err, c->options.once ? TRILHA_USAGE : TRILHA_UNAVAILABLE, "KAFKA_LOG_UNREAD",
      "Kafka lacks %zu of the events that the colony has not read in the log; take %s out of "
      "kafka.consume.colonies until it has handled event %lld. To give them up, run `trilha consumers move --colony %s "
      "--type %s --after %lld --reason TEXT`",
      s->missing, c->options.colonia.data, (long long)last.sequence_number, c->options.colonia.data,
      c->types[last.type].data, (long long)last.sequence_number);
}

/* Members of 0.3.0 recorded no feed, but they hold their types. */
trilha_status trilha_kafka_require_unread(trilha_kafka_feed *f, const trilha_kafka_history *h, trilha_error *err) {
  trilha_kafka_fed fed = {0};
  uint64_t types = f->log.types;
  for (size_t i = 0; i < h->group_count; i++) types &= ~h->groups[i].held;
  trilha_status status = types == 0 ? TRILHA_OK : trilha_kafka_fed_load(f->consumer, &fed, err);
  search s = {.feed = f, .since_us = INT64_MAX};
  for (size_t i = 0; status == TRILHA_OK && i < f->consumer->options.type_count; i++)
    if (trilha_has_bit(types & ~fed.types, i)) status = list_events(&s, i, err);
  if (status == TRILHA_OK && s.count > 0) status = read_topics(&s, err);
  if (status == TRILHA_OK && s.missing > 0) status = refuse(&s, err);
  trilha_buffer_done(&s.events);
  return status;
}
