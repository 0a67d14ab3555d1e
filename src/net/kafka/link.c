/* kafka/link: opens and replaces the producer's client, and watches its topics and deadlines. */
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "kafka/link_internal.h"

enum { BATCH_BYTES = 1000000, REQUEST_FRAME_BYTES = 2048 };
enum { WATCH_EVERY_MS = 50, CHECK_EVERY_MS = 5000, CHECK_AGAIN_MS = 500, CHECK_WAIT_MS = 250 };
enum { POLICY_EVERY_MS = 30000, POLICY_AGAIN_MS = 1000, POLICY_WAIT_MS = 500 };
enum { SLOW_MS = 1000, STALL_MS = 30000, DRAIN_MS = 250 };

static bool is_needed(const trilha_kafka_link *link, size_t topic) {
  return (link->needed >> topic & 1) != 0;
}

/* Walks all partitions: begin with NULL, and stop at NULL. */
static trilha_kafka_link_partition *next_partition(trilha_kafka_link *link, trilha_kafka_link_partition *p) {
  if (p != NULL && p->number + 1 < p->topic->count) return p + 1;
  const trilha_kafka_link_topic *end = link->topics + link->client.settings->topic_count;
  for (const trilha_kafka_link_topic *t = p == NULL ? link->topics : p->topic + 1; t < end; t++)
    if (t->count > 0) return t->partitions;
  return NULL;
}

/* --- topics ----------------------------------------------------------------------------------------------------- */

static void record_partitions(trilha_kafka_link *link, size_t topic) {
  trilha_kafka_link_topic *t = &link->topics[topic];
  const int32_t count = (int32_t)trilha_kafka_partitions_of(&link->client.settings->topics[topic]);
  t->partitions = calloc((size_t)count, sizeof *t->partitions);
  if (t->partitions == NULL) {
    trilha_error_no_memory(&link->client.failure);
    return;
  }
  t->count = count;
  for (int32_t i = 0; i < count; i++) t->partitions[i] = (trilha_kafka_link_partition){.topic = t, .number = i};
}

static bool would_lose_records(const trilha_kafka_link *link, size_t topic) {
  return (link->compacted >> topic & 1) != 0 && !link->client.settings->topics[topic].compacted;
}

/* A topic without an answer keeps its last one. */
static void note_policies(trilha_kafka_link *link, const trilha_kafka_topic *described) {
  bool holds = false;
  for (size_t i = 0; i < link->client.settings->topic_count; i++) {
    if (described[i].max_message_bytes != 0)
      link->compacted = (link->compacted & ~((uint64_t)1 << i)) | (uint64_t)described[i].compacted << i;
    holds |= is_needed(link, i) && would_lose_records(link, i);
  }
  link->policies_at = trilha_deadline_in_ms(holds ? POLICY_AGAIN_MS : POLICY_EVERY_MS);
}

/* Whether the metadata has a topic that was missing. */
static bool finds_a_topic(const trilha_kafka_link *link, const rd_kafka_metadata_t *metadata) {
  for (const rd_kafka_metadata_topic_t *t = metadata->topics; t < metadata->topics + metadata->topic_cnt; t++)
    for (size_t i = 0; t->partition_cnt > 0 && i < link->client.settings->topic_count; i++)
      if (is_needed(link, i) && link->topics[i].found == 0 && strcmp(t->topic, link->topics[i].name) == 0) return true;
  return false;
}

/* A topic can be altered or recreated as a compacted one at any time, and the metadata does not show that. */
static void check_policies(trilha_kafka_link *link, const rd_kafka_metadata_t *metadata) {
  const bool is_new = finds_a_topic(link, metadata);
  if (!is_new && !trilha_deadline_passed(link->policies_at)) return;
  const trilha_kafka_settings *s = link->client.settings;
  trilha_kafka_topic described[TRILHA_KAFKA_TOPICS_MAX] = {0};
  for (size_t i = 0; i < s->topic_count; i++) described[i].name = s->topics[i].name;
  trilha_kafka_describe_configurations(&link->client, described, is_new ? TRILHA_KAFKA_REQUEST_MS : POLICY_WAIT_MS);
  note_policies(link, described);
}

static void update_topic(trilha_kafka_link *link, size_t topic, int32_t found, bool denied) {
  trilha_kafka_link_topic *t = &link->topics[topic];
  if (found > 0 && t->count == 0) record_partitions(link, topic);
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR_NO_ERROR;
  if (found == 0)
    code = denied ? RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED : RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
  else if (found != t->count)
    code = RD_KAFKA_RESP_ERR_INVALID_PARTITIONS;
  else if (would_lose_records(link, topic))
    code = TRILHA_KAFKA_COMPACTED;
  /* librdkafka numbers the records of a topic that comes back from 0, and a broker could take them for repeats. */
  if (t->found == 0 && found > 0) link->must_renew = true;
  t->found = found;
  t->fault = (trilha_kafka_fault){code, t->fault.code == 0 ? trilha_clock_monotonic_ns() : t->fault.since_ns};
}

/* With no topic to send to, the whole link fails, so that its owner stops taking messages. */
static void require_a_topic(trilha_kafka_link *link) {
  const trilha_kafka_link_topic *first = NULL;
  for (size_t i = 0; i < link->client.settings->topic_count; i++) {
    if (!is_needed(link, i)) continue;
    if (link->topics[i].fault.code == 0) return;
    if (first == NULL) first = &link->topics[i];
  }
  if (first == NULL) return;
  const trilha_kafka_failure failure = trilha_kafka_explain(first, -1, first->fault, 0);
  trilha_error_copy(&link->client.failure, &failure.error);
}

static void take_metadata(trilha_kafka_link *link, size_t topic, const rd_kafka_metadata_topic_t *found) {
  trilha_kafka_link_topic *t = &link->topics[topic];
  const bool denied = found->err == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED;
  if (found->partition_cnt == 0 && !denied && found->err != RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART) return;
  update_topic(link, topic, found->partition_cnt, denied);
  for (const rd_kafka_metadata_partition_t *p = found->partitions; p < found->partitions + found->partition_cnt; p++)
    if (t->partitions != NULL && p->id >= 0 && p->id < t->count) t->partitions[p->id].leaderless = p->leader < 0;
}

/* No answer in time is no failure: the runs have their deadlines. */
static void check_topics(trilha_kafka_link *link) {
  const rd_kafka_metadata_t *metadata = NULL;
  const rd_kafka_resp_err_t code = rd_kafka_metadata(link->client.rk, 0, NULL, &metadata, CHECK_WAIT_MS);
  link->checked_ns = trilha_clock_monotonic_ns();
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return;
  check_policies(link, metadata);
  for (int k = 0; k < metadata->topic_cnt; k++)
    for (size_t i = 0; i < link->client.settings->topic_count; i++)
      if (is_needed(link, i) && strcmp(metadata->topics[k].topic, link->topics[i].name) == 0)
        take_metadata(link, i, &metadata->topics[k]);
  rd_kafka_metadata_destroy(metadata);
  require_a_topic(link);
}

/* --- the client ------------------------------------------------------------------------------------------------- */

static size_t configured(const rd_kafka_conf_t *conf, const char *name) {
  char value[TRILHA_DIGITS_SIZE] = "";
  size_t size = sizeof value;
  rd_kafka_conf_get(conf, name, value, &size);
  return strtoul(value, NULL, 10);
}

static trilha_status open_client(trilha_kafka_link *link, trilha_error *err) {
  const trilha_kafka_settings *s = link->client.settings;
  /* clang-format off */
  const char *const defaults[] = {"acks", "all",
                                  "enable.idempotence", "true",
                                  "retries", "2", /* then the broker's reason is reported */
                                  "message.timeout.ms", "0",
                                  "linger.ms", "0",
                                  "batch.size", "16777216",
                                  "message.max.bytes", "16777216", /* the broker decides */
                                  NULL};
  /* clang-format on */
  rd_kafka_conf_t *conf = NULL;
  trilha_status status = trilha_kafka_configure(s, defaults, &conf, err);
  if (status != TRILHA_OK) return status;
  const size_t request_bytes = configured(conf, "message.max.bytes");
  link->batch_bytes = request_bytes > REQUEST_FRAME_BYTES ? request_bytes - REQUEST_FRAME_BYTES : 1;
  if (link->batch_bytes > BATCH_BYTES) link->batch_bytes = BATCH_BYTES;
  link->batch_records = configured(conf, "batch.num.messages");
  link->stall_ms = link->gapless ? (int64_t)configured(conf, "request.timeout.ms") : 0;
  if (link->stall_ms == 0) link->stall_ms = STALL_MS;
  rd_kafka_conf_set_dr_msg_cb(conf, trilha_kafka_on_delivery);
  link->client.owner = link;
  status = trilha_kafka_client_open(&link->client, RD_KAFKA_PRODUCER, conf, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->topic_count; i++) {
    if (!is_needed(link, i)) continue;
    link->topics[i].handle = rd_kafka_topic_new(link->client.rk, s->topics[i].name, NULL);
    if (link->topics[i].handle == NULL) status = trilha_error_no_memory(err);
  }
  link->checked_ns = 0;
  link->watch_at = trilha_deadline_in_ms(0);
  link->reported = link->must_renew = false;
  return status;
}

/* The records of the open batches go back to their queues. None lingers in a client, to be written much later. */
static void close_client(trilha_kafka_link *link) {
  if (link->client.rk == NULL) return;
  do {
    rd_kafka_purge(link->client.rk, RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
  } while (rd_kafka_flush(link->client.rk, 100) != RD_KAFKA_RESP_ERR_NO_ERROR);
  for (size_t i = 0; i < TRILHA_KAFKA_TOPICS_MAX; i++) {
    if (link->topics[i].handle != NULL) rd_kafka_topic_destroy(link->topics[i].handle);
    link->topics[i].handle = NULL;
  }
  trilha_kafka_client_close(&link->client);
}

trilha_status trilha_kafka_link_connect(trilha_kafka_link *link, trilha_error *err) {
  const trilha_kafka_settings *s = link->client.settings;
  trilha_kafka_topic found[TRILHA_KAFKA_TOPICS_MAX] = {0};
  trilha_status status = trilha_kafka_require_topics(s, 0, found, err);
  if (status != TRILHA_OK) return status;
  note_policies(link, found);
  trilha_error_clear(&link->client.failure);
  for (size_t i = 0; i < s->topic_count; i++) {
    if (!is_needed(link, i)) continue;
    link->topics[i].name = s->topics[i].name;
    link->topics[i].batch_bytes = (size_t)(found[i].max_message_bytes - found[i].max_message_bytes / 8);
    update_topic(link, i, (int32_t)found[i].partitions,
                 link->topics[i].fault.code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED);
  }
  require_a_topic(link);
  status = trilha_error_copy(err, &link->client.failure);
  if (status == TRILHA_OK) status = open_client(link, err);
  if (status != TRILHA_OK) close_client(link);
  return status;
}

void trilha_kafka_link_disconnect(trilha_kafka_link *link, const trilha_error *why) {
  trilha_kafka_failure failure = {.scope = TRILHA_KAFKA_OF_LINK, .error = *why};
  trilha_error_set(&failure.error, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "the Kafka producer was closed");
  close_client(link);
  for (trilha_kafka_link_partition *p = NULL; (p = next_partition(link, p)) != NULL;) {
    trilha_kafka_partition_clear(link, p, &failure);
    p->is_ready = p->leaderless = false;
  }
  link->ready = NULL;
}

void trilha_kafka_link_done(trilha_kafka_link *link) {
  for (size_t i = 0; i < TRILHA_KAFKA_TOPICS_MAX; i++) free(link->topics[i].partitions);
  trilha_buffer_done(&link->scratch);
}

/* --- watching --------------------------------------------------------------------------------------------------- */

static int64_t waited_ms(const trilha_kafka_link_partition *p, int64_t now_ns) {
  return p->unanswered == 0 ? 0 : (now_ns - p->sent_ns) / TRILHA_KAFKA_NS_A_MS;
}

/* Whether the silence of a partition need not be that of the cluster. A gapless owner holds each of its topics by
 * itself, so it loses nothing by keeping the link for the others, even if they were idle. */
static bool others_may_answer(const trilha_kafka_link *link, const trilha_kafka_link_partition *p, int64_t now_ns) {
  const bool has_several_topics = (link->needed & (link->needed - 1)) != 0;
  return (link->gapless && has_several_topics) || link->answered_ns > p->sent_ns + (now_ns - p->sent_ns) / 2;
}

/* Why the partition's open batch must be given up; 0: it may still be answered. librdkafka would retry for ever. */
static rd_kafka_resp_err_t reason_to_abandon(trilha_kafka_link *link, trilha_kafka_link_partition *p, int64_t now_ns) {
  const bool overdue = trilha_kafka_partition_expire(link, p, now_ns) || waited_ms(p, now_ns) > link->stall_ms;
  if (!overdue && waited_ms(p, now_ns) < SLOW_MS) return RD_KAFKA_RESP_ERR_NO_ERROR;
  if (p->topic->found == 0) return p->topic->fault.code;
  if (p->leaderless) return RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE;
  if (!overdue) return RD_KAFKA_RESP_ERR_NO_ERROR;
  if (others_may_answer(link, p, now_ns)) return RD_KAFKA_RESP_ERR__TIMED_OUT;
  trilha_error_set(&link->client.failure, TRILHA_UNAVAILABLE, "KAFKA_TIMEOUT",
                   "Kafka did not acknowledge a message in time; it may be stored, and will be sent again");
  return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Only a whole client can be purged. The other batches get a moment to be answered, or they are sent twice. */
static void renew_client(trilha_kafka_link *link) {
  (void)rd_kafka_flush(link->client.rk, DRAIN_MS);
  close_client(link);
  trilha_error failure = link->client.failure;
  for (trilha_kafka_link_partition *p = NULL; (p = next_partition(link, p)) != NULL;) {
    if (p->abandoned != 0 && p->head != NULL) trilha_kafka_partition_fail(link, p, p->abandoned);
    p->abandoned = RD_KAFKA_RESP_ERR_NO_ERROR;
  }
  if (failure.status == TRILHA_OK && open_client(link, &failure) == TRILHA_OK) return;
  trilha_error_copy(&link->client.failure, &failure);
}

static void watch(trilha_kafka_link *link) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  bool in_doubt = false;
  for (size_t i = 0; i < link->client.settings->topic_count; i++)
    in_doubt |= link->topics[i].fault.code != 0 && link->topics[i].logged != 0;
  for (trilha_kafka_link_partition *p = NULL; (p = next_partition(link, p)) != NULL;) {
    p->abandoned = p->head == NULL ? RD_KAFKA_RESP_ERR_NO_ERROR : reason_to_abandon(link, p, now_ns);
    link->must_renew |= p->abandoned != 0;
    in_doubt |= p->fault.code != 0 || waited_ms(p, now_ns) > CHECK_AGAIN_MS;
  }
  if (link->client.failure.status != TRILHA_OK) return;
  const int64_t check_every_ns = (in_doubt ? CHECK_AGAIN_MS : CHECK_EVERY_MS) * TRILHA_KAFKA_NS_A_MS;
  if (!link->must_renew && (link->checked_ns == 0 || now_ns - link->checked_ns > check_every_ns)) check_topics(link);
  link->watch_at = trilha_deadline_in_ms(WATCH_EVERY_MS);
  if (link->must_renew) renew_client(link);
  if (link->checked_ns == 0 && link->client.failure.status == TRILHA_OK) check_topics(link);
}

trilha_status trilha_kafka_link_poll(trilha_kafka_link *link, int wait_ms, trilha_error *err) {
  rd_kafka_poll(link->client.rk, wait_ms);
  if (link->reported && TRILHA_FAULT("kafka.producer.fatal"))
    trilha_kafka_fail(RD_KAFKA_RESP_ERR__FATAL, "writing to a topic", &link->client.failure);
  link->reported = false;
  if (link->client.failure.status == TRILHA_OK && trilha_deadline_passed(link->watch_at)) watch(link);
  return trilha_error_copy(err, &link->client.failure);
}
