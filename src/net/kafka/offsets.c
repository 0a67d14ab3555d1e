/* kafka/offsets: reads the offsets of partitions, and keeps a leader's failure with its own partitions. */
#include "base/error.h"
#include "kafka/client.h"

enum { ALONE_MS = 2000, METADATA_TRIES = 3, NO_LEADER = -1 };

static const char doing[] = "reading partition offsets";

trilha_status trilha_kafka_partition_status(const char *topic, int64_t partition, rd_kafka_resp_err_t fault,
                                            trilha_error *err) {
  if (fault == RD_KAFKA_RESP_ERR_NO_ERROR) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_PARTITION_UNAVAILABLE",
                          "partition %lld of the topic %s cannot be read: %s; check the brokers that have its replicas",
                          (long long)partition, topic, rd_kafka_err2str(fault));
}

/* Asks for the items without an error. If the request fails as a whole, it returns why and they keep having none. */
static rd_kafka_resp_err_t ask(trilha_kafka_client *client, rd_kafka_topic_partition_t *items, int count, int64_t which,
                               int timeout_ms) {
  if (trilha_kafka_client_is_stopping(client)) return RD_KAFKA_RESP_ERR__INTR;
  rd_kafka_topic_partition_list_t *asked = rd_kafka_topic_partition_list_new(count);
  for (int i = 0; i < count; i++)
    if (items[i].err == 0) rd_kafka_topic_partition_list_add(asked, items[i].topic, items[i].partition)->offset = which;
  rd_kafka_resp_err_t code =
      asked->cnt == 0 ? RD_KAFKA_RESP_ERR_NO_ERROR : rd_kafka_offsets_for_times(client->rk, asked, timeout_ms);
  /* librdkafka returns this when no item has a leader. Each of them then has its own reason. */
  if (code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION && asked->elems[0].err != 0) code = RD_KAFKA_RESP_ERR_NO_ERROR;
  for (int i = 0, next = 0; code == 0 && i < count; i++) {
    if (items[i].err != 0) continue;
    const rd_kafka_topic_partition_t *answer = &asked->elems[next++];
    const bool lacks_offset = answer->err == 0 && which < 0 && answer->offset < 0;
    items[i].err = lacks_offset ? RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE : answer->err;
    items[i].offset = answer->offset;
  }
  rd_kafka_topic_partition_list_destroy(asked);
  return code;
}

static int32_t leader_of(const rd_kafka_metadata_t *metadata, const rd_kafka_topic_partition_t *item) {
  for (int i = 0; i < metadata->topic_cnt; i++) {
    const rd_kafka_metadata_topic_t *topic = &metadata->topics[i];
    if (strcmp(topic->topic, item->topic) != 0) continue;
    for (int k = 0; k < topic->partition_cnt; k++)
      if (topic->partitions[k].id == item->partition) return topic->partitions[k].leader;
  }
  return NO_LEADER;
}

/* librdkafka discards all answers if one leader is silent or refuses one partition. This waits for each silent leader
 * once. The request for the leaders may go to that broker too, so it is repeated. */
static rd_kafka_resp_err_t ask_one_by_one(trilha_kafka_client *client, rd_kafka_topic_partition_list_t *list,
                                          int64_t which) {
  const rd_kafka_metadata_t *metadata = NULL;
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__INTR;
  for (int i = 0; code != 0 && i < METADATA_TRIES && !trilha_kafka_client_is_stopping(client); i++)
    code = rd_kafka_metadata(client->rk, 0, NULL, &metadata, ALONE_MS);
  if (code != 0) return code;
  for (int i = 0; i < list->cnt; i++) {
    code = ask(client, &list->elems[i], 1, which, ALONE_MS);
    if (code != 0) list->elems[i].err = code;
    if (code != RD_KAFKA_RESP_ERR__TIMED_OUT) continue;
    const int32_t silent = leader_of(metadata, &list->elems[i]);
    for (int k = i + 1; k < list->cnt; k++)
      if (leader_of(metadata, &list->elems[k]) == silent) list->elems[k].err = code;
  }
  rd_kafka_metadata_destroy(metadata);
  return RD_KAFKA_RESP_ERR_NO_ERROR;
}

/* Waiting for a leader does not cure these. */
static bool fails_the_call(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED || code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART ||
         code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION || code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN ||
         code == RD_KAFKA_RESP_ERR__INTR;
}

trilha_status trilha_kafka_watermarks(trilha_kafka_client *client, rd_kafka_topic_partition_list_t *list, int64_t which,
                                      int timeout_ms, trilha_error *err) {
  const bool hurries = !trilha_deadline_passed(client->hurries_until);
  rd_kafka_resp_err_t code = ask(client, list->elems, list->cnt, which, hurries ? ALONE_MS : timeout_ms);
  if (code == RD_KAFKA_RESP_ERR__TIMED_OUT && !hurries)
    client->hurries_until = trilha_deadline_in_ms(TRILHA_KAFKA_HURRY_MS);
  if (fails_the_call(code)) return trilha_kafka_fail(code, doing, err);
  if (code != 0 && list->cnt == 1 && timeout_ms <= ALONE_MS) {
    list->elems[0].err = code;
    return TRILHA_OK;
  }
  if (code != 0) code = ask_one_by_one(client, list, which);
  for (int i = 0; code == 0 && i < list->cnt; i++)
    if (fails_the_call(list->elems[i].err)) code = list->elems[i].err;
  return code == 0 ? TRILHA_OK : trilha_kafka_fail(code, doing, err);
}

static trilha_status ask_topic(trilha_kafka_client *client, const trilha_kafka_topic *topic, int64_t which,
                               int64_t *offsets, rd_kafka_resp_err_t *faults, trilha_error *err) {
  rd_kafka_topic_partition_list_t *list = rd_kafka_topic_partition_list_new((int)topic->partitions);
  for (int32_t i = 0; i < topic->partitions; i++)
    rd_kafka_topic_partition_list_add(list, topic->name, i)->err = faults[i];
  const trilha_status status = trilha_kafka_watermarks(client, list, which, TRILHA_KAFKA_REQUEST_MS, err);
  for (int i = 0; status == TRILHA_OK && i < list->cnt; i++) {
    faults[i] = list->elems[i].err;
    if (faults[i] == 0 && list->elems[i].offset >= 0) offsets[i] = list->elems[i].offset;
  }
  rd_kafka_topic_partition_list_destroy(list);
  return status;
}

/* For a time the end comes first, so that a record that arrives between the two requests is not skipped. */
trilha_status trilha_kafka_topic_offsets(trilha_kafka_client *client, const trilha_kafka_topic *topic, int64_t which,
                                         int64_t *offsets, rd_kafka_resp_err_t *faults, trilha_error *err) {
  trilha_status status = trilha_kafka_require_topic(topic, err);
  if (status == TRILHA_OK && which >= 0) status = ask_topic(client, topic, RD_KAFKA_OFFSET_END, offsets, faults, err);
  return status == TRILHA_OK ? ask_topic(client, topic, which, offsets, faults, err) : status;
}
