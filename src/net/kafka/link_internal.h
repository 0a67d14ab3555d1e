/* kafka/link: what link.c, partition.c and refusal.c share. */
#ifndef TRILHA_KAFKA_LINK_INTERNAL_H
#define TRILHA_KAFKA_LINK_INTERNAL_H

#include "kafka/link.h"

#define TRILHA_KAFKA_NS_A_MS INT64_C(1000000)

struct trilha_kafka_link_partition {
  trilha_kafka_link_topic *topic;
  int32_t number;
  trilha_kafka_link_run *head, *tail; /* the runs in the open batch come first */
  trilha_kafka_link_partition *next_ready;
  bool is_ready;

  size_t records, bytes, unanswered; /* of the open batch */
  int64_t sent_ns;
  rd_kafka_resp_err_t answer;
  rd_kafka_resp_err_t abandoned;   /* why the client is about to be replaced for it; 0: it is not */
  size_t records_most, bytes_most; /* of the next batch, lowered by refusals; 0: no limit of its own */

  trilha_kafka_fault fault;
  bool leaderless;          /* by the last metadata */
  trilha_deadline retry_at; /* with a fault, runs fail at once until then */
};

/* partition.c */

/* librdkafka's delivery report callback. */
void trilha_kafka_on_delivery(rd_kafka_t *rk, const rd_kafka_message_t *message, void *opaque);
/* Records a fault of a partition without an open batch, and fails its runs. */
void trilha_kafka_partition_fail(trilha_kafka_link *link, trilha_kafka_link_partition *p, rd_kafka_resp_err_t code);
/* Reports all runs of a partition without an open batch. */
void trilha_kafka_partition_clear(trilha_kafka_link *link, trilha_kafka_link_partition *p,
                                  const trilha_kafka_failure *failure);
/* Fails the queued runs whose deadline has passed. Returns true if one in the open batch is overdue too. */
bool trilha_kafka_partition_expire(trilha_kafka_link *link, trilha_kafka_link_partition *p, int64_t now_ns);

/* refusal.c */

typedef enum trilha_kafka_reaction {
  TRILHA_KAFKA_SEND_AGAIN, /* no broker answered */
  TRILHA_KAFKA_REFUSE,     /* one record of the batch can never be stored */
  TRILHA_KAFKA_DEFER,      /* one record of the batch cannot be stored now */
  TRILHA_KAFKA_PAUSE,      /* the partition takes no records now */
  TRILHA_KAFKA_RECONNECT   /* the client cannot be used */
} trilha_kafka_reaction;

trilha_kafka_reaction trilha_kafka_react_to(rd_kafka_resp_err_t code);
/* Names the broker's reason and the fix. `partition` is -1 for a fault of the whole topic. */
trilha_kafka_failure trilha_kafka_explain(const trilha_kafka_link_topic *topic, int32_t partition,
                                          trilha_kafka_fault fault, size_t record_bytes);
/* Logs that a topic holds its records back, unless it was just logged. */
void trilha_kafka_log_held(const trilha_kafka_link *link, trilha_kafka_link_topic *topic, rd_kafka_resp_err_t code,
                           const trilha_error *why);
/* After an acknowledgement: logs the end of a hold, once no partition of the topic has a fault. */
void trilha_kafka_log_recovery(const trilha_kafka_link *link, trilha_kafka_link_topic *topic);

/* The fault of a topic whose compaction is not declared. No Produce request is answered with this code. */
#define TRILHA_KAFKA_COMPACTED RD_KAFKA_RESP_ERR_INVALID_CONFIG

#endif
