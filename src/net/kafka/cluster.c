/* kafka/cluster: describes and creates topics. */
#include <stdlib.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "kafka/client.h"

enum { DEFAULT_REPLICAS = 3 };
/* Room for the largest payload, its sealed fields and its headers. */
#define CREATED_MESSAGE_BYTES "4194304"

typedef struct request {
  rd_kafka_AdminOptions_t *options;
  rd_kafka_queue_t *queue;
  rd_kafka_event_t *answer;
  int timeout_ms;
} request;

static request request_begin(trilha_kafka_client *admin, rd_kafka_admin_op_t operation, int timeout_ms) {
  const request r = {rd_kafka_AdminOptions_new(admin->rk, operation), rd_kafka_queue_new(admin->rk), NULL, timeout_ms};
  rd_kafka_AdminOptions_set_request_timeout(r.options, timeout_ms, NULL, 0);
  return r;
}

static rd_kafka_resp_err_t request_wait(request *r) {
  r->answer = rd_kafka_queue_poll(r->queue, 2 * r->timeout_ms);
  return r->answer == NULL ? RD_KAFKA_RESP_ERR__TIMED_OUT : rd_kafka_event_error(r->answer);
}

static void request_end(request *r) {
  if (r->answer != NULL) rd_kafka_event_destroy(r->answer);
  rd_kafka_queue_destroy(r->queue);
  rd_kafka_AdminOptions_destroy(r->options);
}

static void take_configuration(const rd_kafka_ConfigResource_t *resource, trilha_kafka_topic *topic) {
  size_t count = 0;
  const rd_kafka_ConfigEntry_t **entries = rd_kafka_ConfigResource_configs(resource, &count);
  for (size_t i = 0; i < count; i++) {
    const char *name = rd_kafka_ConfigEntry_name(entries[i]), *value = rd_kafka_ConfigEntry_value(entries[i]);
    if (value == NULL) continue;
    if (strcmp(name, "max.message.bytes") == 0) topic->max_message_bytes = strtoll(value, NULL, 10);
    if (strcmp(name, "min.insync.replicas") == 0) topic->min_insync_replicas = strtoll(value, NULL, 10);
    if (strcmp(name, "retention.ms") == 0) topic->retention_ms = strtoll(value, NULL, 10);
    if (strcmp(name, "retention.bytes") == 0) topic->retention_bytes = strtoll(value, NULL, 10);
    if (strcmp(name, "cleanup.policy") == 0) topic->compacted = strstr(value, "compact") != NULL;
  }
}

void trilha_kafka_describe_configurations(trilha_kafka_client *admin, trilha_kafka_topic *topics, int timeout_ms) {
  const size_t count = admin->settings->topic_count;
  rd_kafka_ConfigResource_t *asked[TRILHA_KAFKA_TOPICS_MAX];
  for (size_t i = 0; i < count; i++) asked[i] = rd_kafka_ConfigResource_new(RD_KAFKA_RESOURCE_TOPIC, topics[i].name);
  request r = request_begin(admin, RD_KAFKA_ADMIN_OP_DESCRIBECONFIGS, timeout_ms);
  rd_kafka_DescribeConfigs(admin->rk, asked, count, r.options, r.queue);
  size_t answered = 0;
  const rd_kafka_ConfigResource_t **resources = NULL;
  const rd_kafka_resp_err_t code = request_wait(&r);
  if (code == RD_KAFKA_RESP_ERR__TIMED_OUT) admin->hurries_until = trilha_deadline_in_ms(TRILHA_KAFKA_HURRY_MS);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) resources = rd_kafka_DescribeConfigs_result_resources(r.answer, &answered);
  for (size_t k = 0; k < answered; k++)
    for (size_t i = 0; i < count; i++)
      if (strcmp(rd_kafka_ConfigResource_name(resources[k]), topics[i].name) == 0)
        take_configuration(resources[k], &topics[i]);
  request_end(&r);
  for (size_t i = 0; i < count; i++) rd_kafka_ConfigResource_destroy(asked[i]);
}

static void take_metadata(const rd_kafka_metadata_topic_t *found, trilha_kafka_topic *topic) {
  topic->partitions = found->partition_cnt;
  for (int i = 0; i < found->partition_cnt; i++) {
    const rd_kafka_metadata_partition_t *partition = &found->partitions[i];
    if (i == 0 || partition->replica_cnt < topic->replicas) topic->replicas = partition->replica_cnt;
    if (i == 0 || partition->isr_cnt < topic->insync_replicas) topic->insync_replicas = partition->isr_cnt;
  }
}

trilha_status trilha_kafka_describe(trilha_kafka_client *admin, trilha_kafka_topic *topics, trilha_error *err) {
  const trilha_kafka_settings *s = admin->settings;
  for (size_t i = 0; i < s->topic_count; i++) {
    const rd_kafka_metadata_t *metadata = NULL;
    rd_kafka_topic_t *handle = rd_kafka_topic_new(admin->rk, s->topics[i].name, NULL);
    if (handle == NULL) return trilha_error_no_memory(err);
    const rd_kafka_resp_err_t code = rd_kafka_metadata(admin->rk, 0, handle, &metadata, TRILHA_KAFKA_REQUEST_MS);
    rd_kafka_topic_destroy(handle);
    if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return trilha_kafka_fail(code, "describing topics", err);
    topics[i] = (trilha_kafka_topic){.name = s->topics[i].name,
                                     .declared_partitions = s->topics[i].partitions,
                                     .brokers = metadata->broker_cnt,
                                     .declared_compacted = s->topics[i].compacted};
    if (metadata->topic_cnt == 1) take_metadata(metadata->topics, &topics[i]);
    rd_kafka_metadata_destroy(metadata);
  }
  trilha_kafka_describe_configurations(admin, topics, TRILHA_KAFKA_REQUEST_MS);
  return TRILHA_OK;
}

trilha_status trilha_kafka_require_topic(const trilha_kafka_topic *topic, trilha_error *err) {
  if (topic->partitions > 0) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_TOPIC_MISSING",
                          "the topic %s does not exist, or this login may not see it; to create it, run `trilha kafka "
                          "topics --create`",
                          topic->name);
}

trilha_status trilha_kafka_require_topics(const trilha_kafka_settings *settings, uint64_t needed,
                                          trilha_kafka_topic *topics, trilha_error *err) {
  trilha_kafka_client admin = {.settings = settings};
  trilha_status status = trilha_kafka_admin_open(&admin, err);
  if (status == TRILHA_OK) status = trilha_kafka_describe(&admin, topics, err);
  trilha_kafka_client_close(&admin);
  for (size_t i = 0; status == TRILHA_OK && i < settings->topic_count; i++)
    if ((needed >> i & 1) != 0) status = trilha_kafka_require_topic(&topics[i], err);
  return status;
}

uint64_t trilha_kafka_find_compacted(const trilha_kafka_settings *settings, const trilha_kafka_topic *topics,
                                     uint64_t logged, const trilha_diagnostics *diagnostics) {
  uint64_t compacted = 0;
  for (size_t i = 0; i < settings->topic_count; i++) {
    compacted |= (uint64_t)topics[i].compacted << i;
    if (!topics[i].compacted || settings->topics[i].compacted || (logged >> i & 1) == 0) continue;
    trilha_fields fields = {0};
    trilha_fields_string(&fields, "topic", topics[i].name);
    trilha_emit(diagnostics, TRILHA_WARNING, "kafka.topic_compacted",
                "the topic is compacted, so Kafka deletes all but one event of each key, read or not; set its "
                "cleanup.policy to delete, or declare `compacted: true` for it",
                &fields);
  }
  return compacted;
}

static trilha_status create_topic(trilha_kafka_client *admin, const trilha_kafka_topic_settings *wanted,
                                  int64_t brokers, trilha_error *err) {
  const int64_t most = brokers < DEFAULT_REPLICAS ? brokers : DEFAULT_REPLICAS;
  const int64_t replicas = wanted->replicas != 0 ? wanted->replicas : most;
  const int64_t partitions = trilha_kafka_partitions_of(wanted);
  char why[256];
  rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(wanted->name, (int)partitions, (int)replicas, why, sizeof why);
  if (topic == NULL) return trilha_error_set(err, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID", "%s", why);
  rd_kafka_NewTopic_set_config(topic, "max.message.bytes", CREATED_MESSAGE_BYTES);
  rd_kafka_NewTopic_set_config(topic, "min.insync.replicas", replicas >= 3 ? "2" : "1");
  request r = request_begin(admin, RD_KAFKA_ADMIN_OP_CREATETOPICS, TRILHA_KAFKA_REQUEST_MS);
  rd_kafka_AdminOptions_set_operation_timeout(r.options, TRILHA_KAFKA_REQUEST_MS, NULL, 0);
  rd_kafka_CreateTopics(admin->rk, &topic, 1, r.options, r.queue);
  rd_kafka_resp_err_t code = request_wait(&r);
  size_t count = 0;
  const rd_kafka_topic_result_t **results =
      code == RD_KAFKA_RESP_ERR_NO_ERROR ? rd_kafka_CreateTopics_result_topics(r.answer, &count) : NULL;
  if (count == 1) code = rd_kafka_topic_result_error(results[0]);
  const bool exists = code == RD_KAFKA_RESP_ERR_NO_ERROR || code == RD_KAFKA_RESP_ERR_TOPIC_ALREADY_EXISTS;
  const trilha_status status = exists ? TRILHA_OK : trilha_kafka_fail(code, "creating a topic", err);
  if (!exists) trilha_error_while(err, "creating %s", wanted->name);
  request_end(&r);
  rd_kafka_NewTopic_destroy(topic);
  return status;
}

/* A new topic reaches the brokers' metadata a moment after the controller has answered. */
static trilha_status create_missing(trilha_kafka_client *admin, trilha_kafka_topic *topics, trilha_error *err) {
  const trilha_deadline end = trilha_deadline_in_ms(TRILHA_KAFKA_REQUEST_MS);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < admin->settings->topic_count; i++)
    if (topics[i].partitions == 0) status = create_topic(admin, &admin->settings->topics[i], topics[i].brokers, err);
  for (size_t i = 0; i < admin->settings->topic_count; i++)
    while (status == TRILHA_OK && topics[i].partitions == 0 && !trilha_deadline_passed(end)) {
      trilha_clock_sleep_ms(20);
      status = trilha_kafka_describe(admin, topics, err);
    }
  return status;
}

trilha_status trilha_kafka_topics(trilha_text settings, bool create, trilha_kafka_topic_visit visit, void *user,
                                  trilha_error *error) {
  trilha_kafka_settings *parsed = NULL;
  trilha_kafka_topic topics[TRILHA_KAFKA_TOPICS_MAX] = {0};
  trilha_status status = trilha_kafka_settings_parse(settings, &parsed, error);
  if (status != TRILHA_OK) return status;
  trilha_kafka_client admin = {.settings = parsed};
  status = trilha_kafka_admin_open(&admin, error);
  if (status == TRILHA_OK) status = trilha_kafka_describe(&admin, topics, error);
  if (status == TRILHA_OK && create) status = create_missing(&admin, topics, error);
  trilha_kafka_client_close(&admin);
  for (size_t i = 0; status == TRILHA_OK && visit != NULL && i < parsed->topic_count; i++)
    status = visit(user, &topics[i]);
  trilha_kafka_settings_free(parsed);
  return status;
}

trilha_status trilha_kafka_check_settings(trilha_text settings, trilha_error *error) {
  trilha_kafka_settings *parsed = NULL;
  rd_kafka_conf_t *conf = NULL;
  trilha_status status = trilha_kafka_settings_parse(settings, &parsed, error);
  if (status == TRILHA_OK) status = trilha_kafka_configure(parsed, NULL, &conf, error);
  if (conf != NULL) rd_kafka_conf_destroy(conf);
  trilha_kafka_settings_free(parsed);
  return status;
}
