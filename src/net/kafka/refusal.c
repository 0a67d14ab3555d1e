/* kafka/refusal: what each error of a Produce request means, and how operators read of it. */
#include "base/error.h"
#include "kafka/link_internal.h"

/* librdkafka 2.5 and later give this to the other records of a batch that has an invalid one. */
enum { INVALID_DIFFERENT_RECORD = -138, QUIET_MS = 10000 };

trilha_kafka_reaction trilha_kafka_react_to(rd_kafka_resp_err_t code) {
  switch ((int)code) {
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case INVALID_DIFFERENT_RECORD:
    case RD_KAFKA_RESP_ERR_INVALID_MSG:
    case RD_KAFKA_RESP_ERR_INVALID_MSG_SIZE:
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION:
      return TRILHA_KAFKA_REFUSE;
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP: /* it is the time of sending, so another try has another */
      return TRILHA_KAFKA_DEFER;
    case RD_KAFKA_RESP_ERR__FATAL:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER:
    case RD_KAFKA_RESP_ERR_INVALID_PRODUCER_EPOCH:
    case RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID:
      return TRILHA_KAFKA_RECONNECT;
    case RD_KAFKA_RESP_ERR_UNKNOWN:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
      return TRILHA_KAFKA_PAUSE;
    default:
      return code < 0 ? TRILHA_KAFKA_SEND_AGAIN : TRILHA_KAFKA_PAUSE;
  }
}

static void explain_refusal(const char *topic, rd_kafka_resp_err_t code, size_t bytes, trilha_error *err) {
  if (code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE || code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE)
    trilha_error_set(err, TRILHA_INVALID, "KAFKA_MESSAGE_TOO_LARGE",
                     "a record of about %zu bytes is too large for the topic %s (%s); raise the topic's %s", bytes,
                     topic, rd_kafka_err2name(code),
                     code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE
                         ? "segment.bytes"
                         : "max.message.bytes (and message.max.bytes, if kafka.properties sets it)");
  else
    trilha_error_set(err, TRILHA_INVALID, "KAFKA_RECORD_REFUSED",
                     "the topic %s refuses this record with %s (%s); the broker's log names the rule that it breaks",
                     topic, rd_kafka_err2name(code), rd_kafka_err2str(code));
}

static const char *advice_for(rd_kafka_resp_err_t code) {
  switch (code) {
    case RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS:
    case RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
      return "bring its replicas back in sync, or lower the topic's min.insync.replicas";
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP:
      return "correct this machine's or the broker's clock, or raise the topic's message.timestamp.before.max.ms and "
             "message.timestamp.after.max.ms";
    case RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE:
      return "start a broker that has a replica of it";
    default:
      return "see the broker's log";
  }
}

static void explain_fault(const trilha_kafka_link_topic *t, int32_t partition, rd_kafka_resp_err_t code,
                          trilha_error *err) {
  if (code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART || code == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC ||
      code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION)
    trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_TOPIC_MISSING",
                     "the topic %s does not exist, or this login may not see it; to create it, run `trilha kafka "
                     "topics --create`",
                     t->name);
  else if (code == RD_KAFKA_RESP_ERR_INVALID_PARTITIONS)
    trilha_error_set(
        err, TRILHA_UNAVAILABLE, "KAFKA_PARTITIONS_CHANGED",
        "the topic %s has %d partitions instead of %d; set `partitions: %d` in its entry of kafka.topics and restart. "
        "If it has gained some, which moves keys and breaks their order, first let its consumers catch up",
        t->name, t->found, t->count, t->found);
  else if (code == TRILHA_KAFKA_COMPACTED)
    trilha_error_set(
        err, TRILHA_UNAVAILABLE, "KAFKA_TOPIC_COMPACTED",
        "the topic %s is compacted, so Kafka would delete all but the last message of each aggregate; set "
        "its cleanup.policy to delete, or write `compacted: true` in its entry of kafka.topics and restart",
        t->name);
  else if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED)
    trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_DENIED",
                     "the topic %s refuses this login with TOPIC_AUTHORIZATION_FAILED; add an ACL that allows Write",
                     t->name);
  else if (code == RD_KAFKA_RESP_ERR__TIMED_OUT)
    trilha_error_set(
        err, TRILHA_UNAVAILABLE, "KAFKA_TIMEOUT",
        "partition %d of the topic %s did not acknowledge a record in time; check the broker that leads it", partition,
        t->name);
  else
    trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_PARTITION_UNAVAILABLE",
                     "partition %d of the topic %s takes no records: %s (%s); %s", partition, t->name,
                     rd_kafka_err2name(code), rd_kafka_err2str(code), advice_for(code));
}

trilha_kafka_failure trilha_kafka_explain(const trilha_kafka_link_topic *topic, int32_t partition,
                                          trilha_kafka_fault fault, size_t record_bytes) {
  trilha_kafka_failure failure = {.scope = TRILHA_KAFKA_OF_TOPIC};
  if (fault.since_ns != 0) failure.lasted_ms = (trilha_clock_monotonic_ns() - fault.since_ns) / TRILHA_KAFKA_NS_A_MS;
  if (trilha_kafka_react_to(fault.code) == TRILHA_KAFKA_REFUSE) {
    failure.scope = TRILHA_KAFKA_OF_RECORD;
    explain_refusal(topic->name, fault.code, record_bytes, &failure.error);
  } else {
    explain_fault(topic, partition, fault.code, &failure.error);
  }
  return failure;
}

void trilha_kafka_log_held(const trilha_kafka_link *link, trilha_kafka_link_topic *topic, rd_kafka_resp_err_t code,
                           const trilha_error *why) {
  if (topic->logged == code || (topic->logged != 0 && !trilha_deadline_passed(topic->quiet_until))) return;
  topic->logged = code;
  topic->quiet_until = trilha_deadline_in_ms(QUIET_MS);
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "topic", topic->name);
  trilha_fields_error(&fields, why);
  trilha_emit(link->diagnostics, TRILHA_WARNING, "kafka.topic_held",
              "a topic does not take its records; they wait, and the others are sent", &fields);
}

void trilha_kafka_link_hold(trilha_kafka_link *link, size_t topic, const trilha_error *why) {
  trilha_kafka_log_held(link, &link->topics[topic], RD_KAFKA_RESP_ERR_INVALID_RECORD, why);
  link->topics[topic].owner_holds = true;
}

void trilha_kafka_link_release(trilha_kafka_link *link, size_t topic) {
  if (!link->topics[topic].owner_holds) return;
  link->topics[topic].owner_holds = false;
  trilha_kafka_log_recovery(link, &link->topics[topic]);
}

void trilha_kafka_log_recovery(const trilha_kafka_link *link, trilha_kafka_link_topic *topic) {
  if (topic->logged == 0 || topic->fault.code != 0 || topic->owner_holds) return;
  for (int32_t i = 0; i < topic->count; i++)
    if (topic->partitions[i].fault.code != 0) return;
  topic->logged = RD_KAFKA_RESP_ERR_NO_ERROR;
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "topic", topic->name);
  trilha_emit(link->diagnostics, TRILHA_INFO, "kafka.topic_resumed", "the topic accepts records again", &fields);
}
