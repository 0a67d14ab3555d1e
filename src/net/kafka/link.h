/* kafka/link: an idempotent producer with acks=all, for the outbox and the forwarder.
 *
 * The link keeps a queue for each partition, and gives librdkafka one record batch of it at a time. A broker stores a
 * batch whole or not at all, and the next one is built only after the answer. No record can therefore be stored before
 * an earlier one of its partition, whatever is refused and whenever the process dies.
 *
 * A topic or partition that takes no records fails only its own runs. After a failure of the whole link the owner
 * disconnects and connects again. One thread uses a link at a time. */
#ifndef TRILHA_KAFKA_LINK_H
#define TRILHA_KAFKA_LINK_H

#include "base/diagnostics.h"
#include "base/uuid.h"
#include "kafka/client.h"
#include "kafka/record.h"

/* Consecutive records of one key and topic. The owner keeps it in place until its report. */
typedef struct trilha_kafka_link_run {
  size_t count;             /* set by the owner */
  trilha_deadline deadline; /* set by the owner, unless `gapless`: the report comes soon after it at the latest */
  size_t accepted;          /* its first records, which the broker has acknowledged */
  size_t in_flight;         /* the records after those that are in the partition's open batch */
  struct trilha_kafka_link_run *next;
} trilha_kafka_link_run;

/* Memory for the texts of a record that its source has as numbers. */
typedef struct trilha_kafka_texts {
  char digits[4][TRILHA_DIGITS_SIZE], times[3][TRILHA_TIMESTAMP_SIZE], ids[3][TRILHA_UUID_TEXT_SIZE];
} trilha_kafka_texts;
typedef void (*trilha_kafka_describe_record)(const trilha_kafka_link_run *run, size_t index, trilha_kafka_texts *texts,
                                             trilha_kafka_record *ret_record);

typedef enum trilha_kafka_scope {
  TRILHA_KAFKA_OF_RECORD, /* the broker refuses the run's first record that is not accepted */
  TRILHA_KAFKA_OF_TOPIC,  /* its topic or partition takes no records now */
  TRILHA_KAFKA_OF_LINK    /* the link was disconnected */
} trilha_kafka_scope;

/* Unless the scope is the record, the records that are not accepted may be stored all the same. */
typedef struct trilha_kafka_failure {
  trilha_kafka_scope scope;
  int64_t lasted_ms; /* of a topic's failure */
  trilha_error error;
} trilha_kafka_failure;

/* Called once for each run, from any function below. `failure` is NULL when every record is accepted. It must not call
 * the link. */
typedef void (*trilha_kafka_report)(void *user, trilha_kafka_link_run *run, const trilha_kafka_failure *failure);

typedef struct trilha_kafka_link_partition trilha_kafka_link_partition;

/* Why a topic or a partition takes no records. */
typedef struct trilha_kafka_fault {
  rd_kafka_resp_err_t code; /* 0: no fault */
  int64_t since_ns;
} trilha_kafka_fault;

typedef struct trilha_kafka_link_topic {
  const char *name;
  rd_kafka_topic_t *handle;
  trilha_kafka_link_partition *partitions;
  int32_t count;               /* by the settings; 0: the topic was not found yet */
  int32_t found;               /* the count in the last metadata */
  size_t batch_bytes;          /* a larger record travels alone */
  trilha_kafka_fault fault;    /* by the metadata */
  rd_kafka_resp_err_t logged;  /* the fault in the last kafka.topic_held */
  trilha_deadline quiet_until; /* before that is logged for another fault */
  bool owner_holds;            /* acknowledgements of other partitions are no recovery */
} trilha_kafka_link_topic;

typedef struct trilha_kafka_link {
  /* Set by the owner, with client.settings. */
  trilha_kafka_client client;
  const trilha_diagnostics *diagnostics;
  uint64_t needed; /* one bit for each topic that it may send to */
  bool gapless;    /* runs share keys, so a run that fails takes the later ones of its partition with it */
  trilha_kafka_describe_record describe;
  trilha_kafka_report report;
  void *user;

  trilha_kafka_link_topic topics[TRILHA_KAFKA_TOPICS_MAX];
  trilha_kafka_link_partition *ready; /* those with queued records and no open batch */
  uint64_t compacted;                 /* one bit for each such topic */
  trilha_deadline policies_at;        /* when that is asked again */
  size_t runs, batches;               /* not reported yet; not answered yet */
  size_t batch_bytes, batch_records;  /* the most that librdkafka puts into one request */
  int64_t stall_ms;                   /* a batch without an answer is given up after this time */
  int64_t answered_ns;                /* when a broker last answered a batch */
  bool reported;                      /* since the last poll */
  bool must_renew;                    /* the client is replaced at the next poll */
  int64_t checked_ns;                 /* when the metadata was last requested; 0: do it now */
  trilha_deadline watch_at;
  trilha_buffer scratch;
} trilha_kafka_link;

/* UNAVAILABLE: the cluster cannot be used, or none of the needed topics can; try again later. */
trilha_status trilha_kafka_link_connect(trilha_kafka_link *link, trilha_error *err) TRILHA_MUST_USE;
/* Queues a run, or reports its failure at once. */
void trilha_kafka_link_add(trilha_kafka_link *link, trilha_kafka_link_run *run);
/* Sends a batch to each partition that has queued records and no open batch. */
void trilha_kafka_link_send(trilha_kafka_link *link);
/* Delivers reports, waiting up to `wait_ms` for the first answer. After an error, disconnect. */
trilha_status trilha_kafka_link_poll(trilha_kafka_link *link, int wait_ms, trilha_error *err) TRILHA_MUST_USE;
/* Logs kafka.topic_held for a topic that its owner holds behind a refused record. */
void trilha_kafka_link_hold(trilha_kafka_link *link, size_t topic, const trilha_error *why);
/* Ends that hold. */
void trilha_kafka_link_release(trilha_kafka_link *link, size_t topic);
/* Reports every open run, with `why` unless it is accepted. */
void trilha_kafka_link_disconnect(trilha_kafka_link *link, const trilha_error *why);
/* Frees a link that is not connected. */
void trilha_kafka_link_done(trilha_kafka_link *link);

#endif
