/* consumer/kafka/probe: asks the cluster about single records and about the group, through a client outside the group.
 * The member's own client cannot do that: it reads each partition at one offset, and its requests queue behind fetches.
 */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/fault.h"
#include "base/uuid.h"
#include "consumer/kafka/kafka_internal.h"

enum { HASHED_VALUE_BYTES = 256 };

/* FNV-1a. Stored positions hold its results, so it must never change. */
static uint64_t mix(uint64_t hash, const void *data, size_t size) {
  for (size_t i = 0; i < size; i++) hash = (hash ^ ((const unsigned char *)data)[i]) * UINT64_C(0x100000001b3);
  return hash;
}

static uint64_t mix_number(uint64_t hash, uint64_t number) {
  for (int shift = 0; shift < 64; shift += 8) hash = mix(hash, &(unsigned char){(unsigned char)(number >> shift)}, 1);
  return hash;
}

int64_t trilha_kafka_record_hash(const rd_kafka_message_t *message, const trilha_kafka_headers *headers) {
  const trilha_text id = headers->fields[TRILHA_CE_ID];
  uint64_t hash = mix_number(UINT64_C(0xcbf29ce484222325), (uint64_t)rd_kafka_message_timestamp(message, NULL));
  hash = mix(mix_number(hash, message->len), id.data, id.size);
  hash = mix(hash, message->payload, message->len < HASHED_VALUE_BYTES ? message->len : HASHED_VALUE_BYTES);
  return (int64_t)(hash >> 1 | 2);
}

trilha_status trilha_kafka_probe_open(trilha_kafka_feed *f, trilha_error *err) {
  /* clang-format off */
  static const char *const overrides[] = {"enable.partition.eof", "true",
                                          "auto.offset.reset", "error",
                                          "enable.auto.commit", "false",
                                          "enable.auto.offset.store", "false",
                                          "fetch.min.bytes", "1",
                                          "fetch.wait.max.ms", "1",
                                          "fetch.error.backoff.ms", "20",
                                          "max.partition.fetch.bytes", "16384",
                                          NULL};
  /* clang-format on */
  rd_kafka_conf_t *conf = NULL;
  const trilha_status status = trilha_kafka_configure(f->settings, NULL, &conf, err);
  if (status != TRILHA_OK) return status;
  for (const char *const *name = overrides; *name != NULL; name += 2)
    rd_kafka_conf_set(conf, name[0], name[1], NULL, 0);
  if (TRILHA_FAULT("kafka.probe.without_backoff")) rd_kafka_conf_set(conf, "fetch.error.backoff.ms", "0", NULL, 0);
  f->probe.stopping = &f->consumer->stopping;
  f->probe.settings = f->settings;
  f->probe.diagnostics = &f->consumer->diagnostics;
  return trilha_kafka_client_open(&f->probe, RD_KAFKA_CONSUMER, conf, err);
}

void trilha_kafka_probe_close(trilha_kafka_feed *f) {
  for (size_t i = 0; i < f->settings->topic_count; i++) {
    if (f->probed_topics[i] != NULL) rd_kafka_topic_destroy(f->probed_topics[i]);
    f->probed_topics[i] = NULL;
  }
  trilha_kafka_client_close(&f->probe);
}

static trilha_status describe_message(rd_kafka_message_t *message, int64_t offset, trilha_kafka_probed *ret_probed,
                                      trilha_error *err) {
  if (message->err == RD_KAFKA_RESP_ERR__PARTITION_EOF || trilha_kafka_is_out_of_range(message->err)) return TRILHA_OK;
  if (message->err != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(message->err, "checking a record", err);
  if (message->offset != offset) return TRILHA_OK;
  trilha_kafka_headers *headers = trilha_kafka_detach_headers(message);
  if (headers == NULL) return trilha_error_no_memory(err);
  ret_probed->hash = trilha_kafka_record_hash(message, headers);
  free(headers);
  return TRILHA_OK;
}

/* NULL: no memory. */
static rd_kafka_topic_t *topic_of(trilha_kafka_feed *f, const trilha_kafka_assigned *a) {
  rd_kafka_topic_t **topic = &f->probed_topics[a->topic];
  if (*topic == NULL) *topic = rd_kafka_topic_new(f->probe.rk, a->at.partition.topic.data, NULL);
  return *topic;
}

/* Starts to read at the offset, and waits for the first answer, which is NULL after a timeout. Returns false if reading
 * cannot start; otherwise the caller stops it.
 *
 * librdkafka can report "out of range" twice, and the second report can reach the next read of the partition and end
 * its fetching. That one would pass a record that exists for a deleted one. */
static bool seek(rd_kafka_topic_t *topic, int32_t partition, int64_t offset, int timeout_ms,
                 rd_kafka_message_t **ret_answer) {
  const trilha_deadline end = trilha_deadline_in_ms(timeout_ms);
  *ret_answer = NULL;
  while (rd_kafka_consume_start(topic, partition, offset) == 0) {
    rd_kafka_message_t *answer = rd_kafka_consume(topic, partition, timeout_ms);
    if (answer == NULL || !trilha_kafka_is_out_of_range(answer->err) || answer->offset == offset) {
      *ret_answer = answer;
      return true;
    }
    rd_kafka_message_destroy(answer);
    if (trilha_deadline_passed(end)) return true;
    rd_kafka_consume_stop(topic, partition);
  }
  return false;
}

trilha_status trilha_kafka_probe_record(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t offset,
                                        int timeout_ms, trilha_kafka_probed *ret_probed, trilha_error *err) {
  const int32_t partition = (int32_t)a->at.partition.number;
  rd_kafka_topic_t *topic = topic_of(f, a);
  *ret_probed = (trilha_kafka_probed){0};
  if (trilha_kafka_client_is_stopping(&f->probe))
    return trilha_kafka_fail(RD_KAFKA_RESP_ERR__INTR, "checking a record", err);
  if (topic == NULL) return trilha_error_no_memory(err);
  rd_kafka_message_t *message = NULL;
  if (!seek(topic, partition, offset, timeout_ms, &message))
    return trilha_kafka_fail(RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, "checking a record", err);
  rd_kafka_consume_stop(topic, partition);
  if (message == NULL)
    return trilha_kafka_partition_status(a->at.partition.topic.data, partition, RD_KAFKA_RESP_ERR__TIMED_OUT, err);
  const trilha_status status = describe_message(message, offset, ret_probed, err);
  rd_kafka_message_destroy(message);
  return status;
}

trilha_status trilha_kafka_probe_offset(trilha_kafka_feed *f, const trilha_kafka_partition *partition, int64_t which,
                                        int timeout_ms, int64_t *ret_offset, trilha_error *err) {
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new(1);
  const rd_kafka_topic_partition_t *item =
      rd_kafka_topic_partition_list_add(list, partition->topic.data, (int32_t)partition->number);
  const trilha_status status = trilha_kafka_watermarks(&f->probe, list, which, timeout_ms, err);
  *ret_offset = item->offset;
  return status == TRILHA_OK ? trilha_kafka_partition_status(item->topic, item->partition, item->err, err) : status;
}

/* Sets *ret_message to the first record from `offset` on, or to NULL if there is none. It begins with `take_answer`. */
static trilha_status next_record(rd_kafka_topic_t *topic, int32_t partition, int64_t offset,
                                 rd_kafka_message_t *take_answer, rd_kafka_message_t **ret_message, trilha_error *err) {
  *ret_message = NULL;
  for (rd_kafka_message_t *message = take_answer;;
       message = rd_kafka_consume(topic, partition, TRILHA_KAFKA_REQUEST_MS)) {
    const rd_kafka_resp_err_t code = message == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : message->err;
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR && message->offset >= offset) {
      *ret_message = message;
      return TRILHA_OK;
    }
    if (message != NULL) rd_kafka_message_destroy(message);
    if (code == RD_KAFKA_RESP_ERR__PARTITION_EOF || trilha_kafka_is_out_of_range(code)) return TRILHA_OK;
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(code, "reading a record again", err);
  }
}

/* Reads on over short gaps, and seeks over long ones. Only the first answer after a seek can show that a record is
 * gone: a later "out of range" may concern a record in the gap. */
trilha_status trilha_kafka_probe_fetch(trilha_kafka_feed *f, const trilha_kafka_due *due, size_t wanted,
                                       trilha_kafka_held *held, size_t *ret_count, trilha_error *err) {
  enum { GAP_MOST = 500, FETCH_MS = 500, BYTES_MOST = 8 << 20 };
  const trilha_deadline end = trilha_deadline_in_ms(FETCH_MS);
  const int32_t partition = (int32_t)due->from->at.partition.number;
  rd_kafka_topic_t *topic = topic_of(f, due->from);
  if (topic == NULL) return trilha_error_no_memory(err);
  trilha_status status = TRILHA_OK;
  size_t count = 0, bytes = 0;
  bool started = false;
  while (status == TRILHA_OK && count < wanted && bytes < BYTES_MOST && (count == 0 || !trilha_deadline_passed(end))) {
    const int64_t offset = due[count].offset;
    const bool sought = !started;
    rd_kafka_message_t *answer = started ? rd_kafka_consume(topic, partition, TRILHA_KAFKA_REQUEST_MS) : NULL;
    if (!started && !seek(topic, partition, offset, TRILHA_KAFKA_REQUEST_MS, &answer)) {
      status = trilha_kafka_fail(RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, "reading a record again", err);
      break;
    }
    rd_kafka_message_t *message = NULL;
    status = next_record(topic, partition, offset, answer, &message, err);
    const bool found = message != NULL && message->offset == offset;
    if (message != NULL && !found) rd_kafka_message_destroy(message);
    if (found) bytes += message->len;
    if (status == TRILHA_OK && (found || sought))
      held[count++] = (trilha_kafka_held){found ? message : NULL, due->from, NULL};
    started = found && count < wanted && due[count].offset > offset && due[count].offset - offset <= GAP_MOST;
    if (!started) rd_kafka_consume_stop(topic, partition);
  }
  if (started) rd_kafka_consume_stop(topic, partition);
  *ret_count = count;
  return status;
}

/* A partition that retention shortens meanwhile ends there. */
trilha_status trilha_kafka_probe_ids(trilha_kafka_feed *f, const trilha_kafka_assigned *a, int64_t *next,
                                     bool (*visit)(void *user, const unsigned char id[16]), void *user,
                                     trilha_error *err) {
  static const char doing[] = "looking for unread events";
  const int32_t partition = (int32_t)a->at.partition.number;
  rd_kafka_topic_t *topic = topic_of(f, a);
  rd_kafka_message_t *answer = NULL, *message = NULL;
  if (topic == NULL) return trilha_error_no_memory(err);
  if (!seek(topic, partition, *next, TRILHA_KAFKA_REQUEST_MS, &answer))
    return trilha_kafka_fail(RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION, doing, err);
  trilha_status status = next_record(topic, partition, *next, answer, &message, err);
  while (message != NULL) {
    trilha_kafka_headers *headers = trilha_kafka_detach_headers(message);
    unsigned char id[16];
    const bool wants_more =
        headers != NULL && (!trilha_uuid_parse(headers->fields[TRILHA_CE_ID], id) || visit(user, id));
    if (headers == NULL) status = trilha_error_no_memory(err);
    if (trilha_kafka_client_is_stopping(&f->probe)) status = trilha_kafka_fail(RD_KAFKA_RESP_ERR__INTR, doing, err);
    *next = message->offset + 1;
    free(headers);
    rd_kafka_message_destroy(message);
    if (status != TRILHA_OK || !wants_more) break;
    answer = rd_kafka_consume(topic, partition, TRILHA_KAFKA_REQUEST_MS);
    status = next_record(topic, partition, *next, answer, &message, err);
  }
  rd_kafka_consume_stop(topic, partition);
  return status;
}

/* The client remembers the id of its last metadata response, so it is made to ask again. */
trilha_status trilha_kafka_probe_cluster(trilha_kafka_feed *f, trilha_error *err) {
  const rd_kafka_metadata_t *metadata = NULL;
  const rd_kafka_resp_err_t code = rd_kafka_metadata(f->probe.rk, 0, NULL, &metadata, TRILHA_KAFKA_REQUEST_MS);
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(code, "identifying the cluster", err);
  rd_kafka_metadata_destroy(metadata);
  char *id = rd_kafka_clusterid(f->probe.rk, 0);
  (void)snprintf(f->cluster, sizeof f->cluster, "%s", id == NULL ? "" : id);
  if (id != NULL) rd_kafka_mem_free(f->probe.rk, id);
  return TRILHA_OK;
}

/* librdkafka aborts the process if an admin request to a group's coordinator times out before the coordinator is found.
 * So the request gets the longest timeout that the library allows, and is abandoned with its client long before. */
static rd_kafka_AdminOptions_t *options_for_coordinator(const trilha_kafka_feed *f, rd_kafka_admin_op_t operation) {
  enum { LONGEST_TIMEOUT_MS = 3600000 };
  rd_kafka_AdminOptions_t *options = rd_kafka_AdminOptions_new(f->probe.rk, operation);
  rd_kafka_AdminOptions_set_request_timeout(options, LONGEST_TIMEOUT_MS, NULL, 0);
  return options;
}

static bool lists_an_offset(rd_kafka_event_t *answer) {
  size_t count = 0;
  if (rd_kafka_event_error(answer) != RD_KAFKA_RESP_ERR_NO_ERROR) return false;
  const rd_kafka_group_result_t **groups = rd_kafka_ListConsumerGroupOffsets_result_groups(answer, &count);
  const rd_kafka_topic_partition_list_t *list = count == 1 ? rd_kafka_group_result_partitions(groups[0]) : NULL;
  return list != NULL && list->cnt == 1 && list->elems[0].err == RD_KAFKA_RESP_ERR_NO_ERROR &&
         list->elems[0].offset >= 0;
}

trilha_status trilha_kafka_probe_group_offset(trilha_kafka_feed *f, const trilha_kafka_partition *partition,
                                              bool *ret_exists, trilha_error *err) {
  char group[TRILHA_KAFKA_GROUP_SIZE];
  trilha_kafka_name_group(f, partition->grupo, group);
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new(1);
  rd_kafka_topic_partition_list_add(list, partition->topic.data, (int32_t)partition->number);
  rd_kafka_ListConsumerGroupOffsets_t *asked = rd_kafka_ListConsumerGroupOffsets_new(group, list);
  rd_kafka_AdminOptions_t *options = options_for_coordinator(f, RD_KAFKA_ADMIN_OP_LISTCONSUMERGROUPOFFSETS);
  rd_kafka_queue_t *queue = rd_kafka_queue_new(f->probe.rk);
  rd_kafka_ListConsumerGroupOffsets(f->probe.rk, &asked, 1, options, queue);
  rd_kafka_event_t *answer = rd_kafka_queue_poll(queue, TRILHA_KAFKA_REQUEST_MS);
  const bool answered = answer != NULL;
  *ret_exists = answered && lists_an_offset(answer);
  if (answered) rd_kafka_event_destroy(answer);
  rd_kafka_queue_destroy(queue);
  rd_kafka_AdminOptions_destroy(options);
  rd_kafka_ListConsumerGroupOffsets_destroy(asked);
  return answered ? TRILHA_OK
                  : trilha_kafka_fail(RD_KAFKA_RESP_ERR__TIMED_OUT, "reading the former group's offsets", err);
}

trilha_status trilha_kafka_probe_members(trilha_kafka_feed *f, int64_t *ret_members, trilha_error *err) {
  rd_kafka_AdminOptions_t *options = options_for_coordinator(f, RD_KAFKA_ADMIN_OP_DESCRIBECONSUMERGROUPS);
  rd_kafka_queue_t *queue = rd_kafka_queue_new(f->probe.rk);
  rd_kafka_DescribeConsumerGroups(f->probe.rk, (const char *[]){f->group}, 1, options, queue);
  rd_kafka_event_t *answer = rd_kafka_queue_poll(queue, TRILHA_KAFKA_REQUEST_MS);
  size_t count = 0;
  const rd_kafka_ConsumerGroupDescription_t **groups = NULL;
  if (answer != NULL && rd_kafka_event_error(answer) == RD_KAFKA_RESP_ERR_NO_ERROR)
    groups = rd_kafka_DescribeConsumerGroups_result_groups(answer, &count);
  const bool answered = answer != NULL;
  *ret_members = count == 1 ? (int64_t)rd_kafka_ConsumerGroupDescription_member_count(groups[0]) : 0;
  if (answered) rd_kafka_event_destroy(answer);
  rd_kafka_queue_destroy(queue);
  rd_kafka_AdminOptions_destroy(options);
  return answered ? TRILHA_OK : trilha_kafka_fail(RD_KAFKA_RESP_ERR__TIMED_OUT, "describing the consumer group", err);
}
