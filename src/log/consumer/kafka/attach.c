/* consumer/kafka/attach: decides from the settings whether a consumer reads from Kafka, and names its group. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "consumer/kafka/kafka_internal.h"

bool trilha_kafka_settings_feed(const trilha_kafka_settings *settings, trilha_text colonia, trilha_text tipo) {
  return trilha_kafka_matches(&settings->colonies, colonia) && trilha_kafka_topic_of(settings, tipo) >= 0;
}

void trilha_kafka_name_group(const trilha_kafka_feed *f, trilha_text grupo, char out[TRILHA_KAFKA_GROUP_SIZE]) {
  (void)snprintf(out, TRILHA_KAFKA_GROUP_SIZE, "%.200s%s%s%s", f->settings->group_prefix,
                 f->consumer->options.colonia.data, grupo.size == 0 ? "" : ".", grupo.data);
}

/* A member's lease excludes nobody, and receives the colony's reprocess requests. standby.c compares the marks. */
static void name_member(trilha_kafka_feed *f) {
  const trilha_consumer_options *o = &f->consumer->options;
  f->member = (trilha_lease_name){TRILHA_LEASE_OF_MEMBER, trilha_lease_mark_of(&o->grupo, 1),
                                  trilha_lease_mark_of(o->types, o->type_count)};
  trilha_lease_name_format_member(&f->member, f->consumer->holder, f->lease_name, sizeof f->lease_name);
  trilha_kafka_name_group(f, o->grupo, f->group);
}

static trilha_status find_topics(const trilha_consumer *c, const trilha_kafka_settings *settings, uint64_t *ret_topics,
                                 trilha_error *err) {
  const trilha_text *unmapped = NULL;
  *ret_topics = 0;
  for (size_t i = 0; i < c->options.type_count; i++) {
    const int topic = trilha_kafka_topic_of(settings, c->types[i]);
    if (topic < 0)
      unmapped = &c->types[i];
    else if (trilha_kafka_matches(&settings->colonies, c->options.colonia))
      *ret_topics |= (uint64_t)1 << topic;
  }
  if (*ret_topics == 0) return TRILHA_OK;
  return unmapped != NULL ? trilha_kafka_type_unmapped(TRILHA_USAGE, *unmapped, err) : trilha_rdkafka_load(err);
}

trilha_status trilha_kafka_attach(trilha_consumer *c, trilha_text json, trilha_error *err) {
  trilha_kafka_settings *settings = NULL;
  uint64_t topics = 0;
  trilha_status status = trilha_kafka_settings_parse(json, &settings, err);
  if (status == TRILHA_OK) status = find_topics(c, settings, &topics, err);
  if (status == TRILHA_OK && topics != 0 && (c->feed = calloc(1, sizeof *c->feed)) == NULL)
    status = trilha_error_no_memory(err);
  if (status != TRILHA_OK || c->feed == NULL) {
    trilha_kafka_settings_free(settings);
    return status;
  }
  c->feed->consumer = c;
  c->feed->settings = settings;
  c->feed->op = c->store->delivery->kafka;
  c->feed->configured = topics;
  c->feed->created_ms = trilha_clock_wall_us() / 1000;
  c->feed->run = &c->feed->runs[0];
  c->feed->ahead = &c->feed->runs[1];
  c->feed->run_size = TRILHA_KAFKA_RUN_RECORDS;
  if (settings->consume_start.given) {
    c->options.from = settings->consume_start.from;
    c->options.from_sequence = settings->consume_start.sequence;
  }
  name_member(c->feed);
  return TRILHA_OK;
}

trilha_kafka_partition trilha_kafka_partition_of(const trilha_kafka_feed *f, size_t topic, int64_t number) {
  const trilha_consumer_options *o = &f->consumer->options;
  return (trilha_kafka_partition){o->colonia, o->grupo, trilha_text_of(f->settings->topics[topic].name), number};
}

uint64_t trilha_kafka_types_of(const trilha_kafka_feed *f, size_t topic) {
  uint64_t set = f->former_types[topic];
  for (size_t i = 0; i < f->consumer->options.type_count; i++)
    if (trilha_kafka_topic_of(f->settings, f->consumer->types[i]) == (int)topic) set |= (uint64_t)1 << i;
  return set;
}

size_t trilha_kafka_types_in(const trilha_kafka_feed *f, size_t topic, trilha_text types[TRILHA_CONSUMER_TYPES_MAX]) {
  const trilha_consumer *c = f->consumer;
  const uint64_t set = trilha_kafka_types_of(f, topic);
  size_t count = 0;
  for (size_t i = 0; i < c->options.type_count; i++)
    if ((set >> i & 1) != 0) types[count++] = c->types[i];
  return count;
}

void trilha_kafka_detach(trilha_consumer *c) {
  trilha_kafka_forwarder_free(c->forwarder);
  if (c->feed == NULL) return;
  trilha_arena_done(&c->feed->arena);
  trilha_arena_done(&c->feed->runs[0].arena);
  trilha_arena_done(&c->feed->runs[1].arena);
  trilha_kafka_settings_free(c->feed->settings);
  free(c->feed);
}
