/* transport/kafka/link: connects a producer, places records as Java's client does, and interprets delivery reports. */
#include "transport/kafka/link.h"

#include <stdio.h>

#include "base/error.h"
#include "base/fault.h"

enum { BATCH_BYTES = 1000000, RECORD_FRAME_BYTES = 100, CHECK_EVERY_MS = 5000, CHECK_WAIT_MS = 250 };

static trilha_status too_large(const char *topic, size_t bytes, trilha_error *err) {
  return trilha_error_set(err, TRILHA_INVALID, "KAFKA_MESSAGE_TOO_LARGE",
                          "a record of about %zu bytes is too large for the topic %s; raise the topic's "
                          "max.message.bytes (and message.max.bytes, if kafka.properties sets it)",
                          bytes, topic);
}

static void on_report(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque) {
  trilha_kafka_link *link = ((trilha_kafka_client *)opaque)->owner;
  trilha_kafka_ticket *ticket = message->_private;
  trilha_error *failure = &link->client.failure;
  link->reported = true;
  if (message->err == RD_KAFKA_RESP_ERR_NO_ERROR) {
    link->report(link->user, ticket, NULL);
    return;
  }
  if (message->err == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || message->err == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE) {
    if (ticket->bytes >= link->batch_bytes) {
      trilha_error refusal = {0};
      too_large(rd_kafka_topic_name(message->rkt), ticket->bytes, &refusal);
      link->report(link->user, ticket, &refusal);
      return;
    }
    /* The broker refuses whole batches. Smaller ones will show whether this record is at fault. */
    link->batch_ceiling = link->batch_bytes / 2;
  }
  trilha_kafka_fail(message->err, "writing to a topic", failure);
  link->report(link->user, ticket, failure);
}

static trilha_status check_partitions(trilha_kafka_link *link, size_t topic, int64_t found, trilha_error *err) {
  const trilha_kafka_topic_settings *declared = &link->client.settings->topics[topic];
  int64_t *recorded = &link->partitions[topic];
  if (*recorded == 0) *recorded = declared->partitions != 0 ? declared->partitions : found;
  if (*recorded == found) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_PARTITIONS_CHANGED",
                          "the topic %s has %lld partitions instead of %lld, which would move keys and break their "
                          "order; when its consumers have caught up, set `partitions: %lld` for it and restart",
                          declared->name, (long long)found, (long long)*recorded, (long long)found);
}

static trilha_status inspect_topics(trilha_kafka_link *link, trilha_error *err) {
  const trilha_kafka_settings *s = link->client.settings;
  trilha_kafka_topic found[TRILHA_KAFKA_TOPICS_MAX] = {0};
  trilha_status status = trilha_kafka_require_topics(s, link->needed, found, err);
  link->batch_bytes = link->batch_ceiling != 0 ? link->batch_ceiling : BATCH_BYTES;
  for (size_t i = 0; status == TRILHA_OK && i < s->topic_count; i++) {
    if ((link->needed >> i & 1) == 0) continue;
    const size_t room = (size_t)(found[i].max_message_bytes - found[i].max_message_bytes / 8);
    if (room != 0 && room < link->batch_bytes) link->batch_bytes = room;
    status = check_partitions(link, i, found[i].partitions, err);
  }
  return status;
}

trilha_status trilha_kafka_link_connect(trilha_kafka_link *link, trilha_error *err) {
  const trilha_kafka_settings *s = link->client.settings;
  trilha_status status = inspect_topics(link, err);
  if (status != TRILHA_OK) return status;
  char batch[TRILHA_KAFKA_DIGITS_SIZE];
  (void)snprintf(batch, sizeof batch, "%zu", link->batch_bytes);
  /* clang-format off */
  const char *const defaults[] = {"acks", "all",
                                  "enable.idempotence", "true",
                                  "enable.gapless.guarantee", link->gapless ? "true" : "false",
                                  "message.timeout.ms", "0",
                                  "linger.ms", link->gapless ? "20" : "0.5", /* the forwarder flushes */
                                  "batch.size", batch,
                                  "message.max.bytes", "16777216", /* the broker decides */
                                  NULL};
  /* clang-format on */
  rd_kafka_conf_t *conf = NULL;
  status = trilha_kafka_configure(s, defaults, &conf, err);
  if (status != TRILHA_OK) return status;
  rd_kafka_conf_set_dr_msg_cb(conf, on_report);
  link->client.owner = link;
  status = trilha_kafka_client_open(&link->client, RD_KAFKA_PRODUCER, conf, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->topic_count; i++) {
    if ((link->needed >> i & 1) == 0) continue;
    link->topics[i] = rd_kafka_topic_new(link->client.rk, s->topics[i].name, NULL);
    if (link->topics[i] == NULL) status = trilha_error_no_memory(err);
  }
  link->check_at = trilha_deadline_in_ms(0);
  link->reported = false;
  if (status != TRILHA_OK) trilha_kafka_link_disconnect(link);
  return status;
}

/* By the recorded count, so that no key moves between a change of the topic and the next check. */
static int32_t partition_of(const trilha_kafka_link *link, int topic, const char *key, size_t size) {
  return rd_kafka_msg_partitioner_murmur2(NULL, key, size, (int32_t)link->partitions[topic], NULL, NULL);
}

int32_t trilha_kafka_link_partition(trilha_kafka_link *link, const trilha_kafka_record *record) {
  const int topic = trilha_kafka_topic_of(link->client.settings, record->fields[TRILHA_CE_TYPE]);
  trilha_buffer *key = &link->scratch;
  trilha_buffer_clear(key);
  trilha_kafka_write_key(key, record);
  return topic < 0 || key->failed != TRILHA_OK ? 0 : partition_of(link, topic, key->data, key->size);
}

trilha_status trilha_kafka_link_send(trilha_kafka_link *link, const trilha_kafka_record *record,
                                     trilha_kafka_ticket *ticket, trilha_error *err) {
  const int topic = trilha_kafka_topic_of(link->client.settings, record->fields[TRILHA_CE_TYPE]);
  if (topic < 0) return trilha_kafka_type_unmapped(TRILHA_INVALID, record->fields[TRILHA_CE_TYPE], err);
  trilha_buffer *scratch = &link->scratch;
  trilha_buffer_clear(scratch);
  trilha_kafka_write_key(scratch, record);
  const size_t key_size = scratch->size;
  rd_kafka_headers_t *headers = trilha_kafka_write_headers(record, scratch, &ticket->bytes);
  const size_t bytes = ticket->bytes += key_size + record->payload.size + RECORD_FRAME_BYTES;
  if (scratch->failed != TRILHA_OK) {
    rd_kafka_headers_destroy(headers);
    return trilha_error_no_memory(err);
  }
  const int32_t partition = partition_of(link, topic, scratch->data, key_size);
  const rd_kafka_resp_err_t code =
      rd_kafka_producev(link->client.rk, RD_KAFKA_VTYPE_RKT, link->topics[topic], RD_KAFKA_VTYPE_PARTITION, partition,
                        RD_KAFKA_VTYPE_MSGFLAGS, RD_KAFKA_MSG_F_COPY, RD_KAFKA_VTYPE_KEY, scratch->data, key_size,
                        RD_KAFKA_VTYPE_VALUE, record->payload.data, record->payload.size, RD_KAFKA_VTYPE_HEADERS,
                        headers, RD_KAFKA_VTYPE_OPAQUE, ticket, RD_KAFKA_VTYPE_END);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return TRILHA_OK;
  rd_kafka_headers_destroy(headers);
  if (code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE)
    return too_large(link->client.settings->topics[topic].name, bytes, err);
  if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL)
    return trilha_error_set(err, TRILHA_LIMIT, "KAFKA_QUEUE_FULL", "the Kafka producer's queue is full");
  return trilha_kafka_fail(code, "writing to a topic", err);
}

/* No answer in time is no failure: the owner watches its records' deadlines. */
static void check_topics(trilha_kafka_link *link) {
  const trilha_kafka_settings *s = link->client.settings;
  const rd_kafka_metadata_t *metadata = NULL;
  link->check_at = trilha_deadline_in_ms(CHECK_EVERY_MS);
  if (rd_kafka_metadata(link->client.rk, 0, NULL, &metadata, CHECK_WAIT_MS) != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  for (int k = 0; k < metadata->topic_cnt; k++)
    for (size_t i = 0; i < s->topic_count; i++)
      if (metadata->topics[k].partition_cnt > 0 && strcmp(metadata->topics[k].topic, s->topics[i].name) == 0)
        check_partitions(link, i, metadata->topics[k].partition_cnt, &link->client.failure);
  rd_kafka_metadata_destroy(metadata);
}

trilha_status trilha_kafka_link_poll(trilha_kafka_link *link, int wait_ms, trilha_error *err) {
  if (trilha_deadline_passed(link->check_at)) check_topics(link);
  rd_kafka_poll(link->client.rk, wait_ms);
  if (link->reported && TRILHA_FAULT("kafka.producer.fatal"))
    trilha_kafka_fail(RD_KAFKA_RESP_ERR__FATAL, "writing to a topic", &link->client.failure);
  link->reported = false;
  return trilha_error_copy(err, &link->client.failure);
}

void trilha_kafka_link_flush(trilha_kafka_link *link, int wait_ms) {
  (void)rd_kafka_flush(link->client.rk, wait_ms);
}

void trilha_kafka_link_disconnect(trilha_kafka_link *link) {
  if (link->client.rk == NULL) return;
  do {
    rd_kafka_purge(link->client.rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
  } while (rd_kafka_flush(link->client.rk, 100) != RD_KAFKA_RESP_ERR_NO_ERROR);
  for (size_t i = 0; i < TRILHA_KAFKA_TOPICS_MAX; i++) {
    if (link->topics[i] != NULL) rd_kafka_topic_destroy(link->topics[i]);
    link->topics[i] = NULL;
  }
  trilha_kafka_client_close(&link->client);
  trilha_buffer_done(&link->scratch);
  trilha_buffer_init(&link->scratch, 0);
}
