/* consumer/kafka: what a group member's files share. Room: consumer, private header.
 *
 * Kafka assigns the partitions. The store fences them: a member claims each one's position with a new token, and
 * every later write of that position is refused under an older token. One owner: the thread in trilha_consumer_run().
 */
#ifndef TRILHA_CONSUMER_KAFKA_KAFKA_INTERNAL_H
#define TRILHA_CONSUMER_KAFKA_KAFKA_INTERNAL_H

#include "consumer/consumer_internal.h"
#include "consumer/kafka.h"
#include "store/kafka.h"
#include "transport/kafka/client.h"
#include "transport/kafka/cloudevent.h"

enum { TRILHA_KAFKA_RUN_RECORDS = TRILHA_CONSUMER_BATCH_MAX, TRILHA_KAFKA_GROUP_SIZE = 1024 };
enum { TRILHA_KAFKA_HELD_RECORDS = 2 * TRILHA_KAFKA_RUN_RECORDS }; /* a run and the next one */

/* A partition that is assigned to this member. */
typedef struct trilha_kafka_assigned {
  trilha_kafka_move at; /* as it will be stored next, without ids */
  int64_t stored_next, stored_end, committed;
  int64_t crashed_attempt; /* in which the previous holder died, on the first record; 0: none */
  size_t suspects;         /* so many of the next events may have been in flight when it died */
  int64_t suspects_end;    /* none from this offset on was */
  bool reached_end;
} trilha_kafka_assigned;

typedef struct trilha_kafka_held {
  rd_kafka_message_t *message; /* a record, or the end of its partition */
  trilha_kafka_assigned *from;
  trilha_kafka_headers *headers; /* NULL until the record is first read */
} trilha_kafka_held;

typedef enum trilha_kafka_kind {
  TRILHA_KAFKA_PASS, /* another type, a repeat, or no record */
  TRILHA_KAFKA_INVALID,
  TRILHA_KAFKA_EVENT
} trilha_kafka_kind;

/* One record of the run that is being delivered. */
typedef struct trilha_kafka_item {
  trilha_kafka_kind kind;
  int64_t offset, next_offset, record_us;
  const char *code, *reason; /* of an invalid one */
  trilha_event_row row;
  unsigned char identity[16]; /* equal for repeats only; differs from the event id of some foreign events */
} trilha_kafka_item;

/* The first held records of one partition. */
typedef struct trilha_kafka_run {
  trilha_kafka_assigned *from;
  trilha_arena arena;
  trilha_kafka_item items[TRILHA_KAFKA_RUN_RECORDS];
  size_t count;
} trilha_kafka_run;

typedef struct trilha_kafka_feed {
  trilha_consumer *consumer;
  trilha_kafka_settings *settings;
  const trilha_kafka_operations *op;
  uint64_t topics; /* one bit for each topic of the settings that it reads */
  char group[TRILHA_KAFKA_GROUP_SIZE];
  char lease_name[TRILHA_COLONIA_CHARS_MAX + 1];

  trilha_kafka_client client;
  bool has_assignment;
  trilha_kafka_assigned *assigned;
  size_t assigned_count;
  trilha_kafka_held held[TRILHA_KAFKA_HELD_RECORDS + 1]; /* polled and not yet passed, oldest first */
  size_t held_count;

  trilha_kafka_run runs[2];
  trilha_kafka_run *run;   /* is being delivered */
  trilha_kafka_run *ahead; /* is read meanwhile, and follows if all of `run` is passed; count 0: there is none */
  pthread_t reader;
  bool reading_ahead;
  trilha_deadline ahead_expires;

  trilha_arena arena; /* for one delivery of a run, or one assignment */
  size_t run_size;    /* most items: about what the handler gets through in one time slice */
  unsigned char ids[TRILHA_KAFKA_RUN_RECORDS][16]; /* of successes that are not stored yet */
  size_t id_count;
} trilha_kafka_feed;

/* attach.c */
void trilha_kafka_detach(trilha_consumer *c);

/* member.c: one session in the group, until it is stopped, done (`once`) or fails. It leaves no lease behind. */
trilha_status trilha_kafka_take_part(trilha_consumer *c, trilha_error *err);

/* assign.c */
/* Gives a new group its first positions. */
trilha_status trilha_kafka_seed(trilha_kafka_feed *f, const trilha_kafka_topic *topics, trilha_error *err);
/* librdkafka's rebalance callback; an error is left in client.failure. */
void trilha_kafka_on_rebalance(rd_kafka_t *rk, rd_kafka_resp_err_t event, rd_kafka_topic_partition_list_t *list,
                               void *opaque);
/* Releases all partitions and drops the held records. */
void trilha_kafka_give_up(trilha_kafka_feed *f);
/* Stores the partition's position with the noted ids. */
trilha_status trilha_kafka_store(trilha_kafka_feed *f, trilha_kafka_assigned *a, trilha_error *err);
/* Commits the stored positions to Kafka too, for its tools. Returns whether that is known to have succeeded. */
bool trilha_kafka_commit(trilha_kafka_feed *f, bool wait);

/* read.c */
/* Makes the run for the partition of the oldest held record. */
trilha_status trilha_kafka_read_run(trilha_kafka_feed *f, trilha_error *err);
/* During a backlog, another thread reads the next run between these two calls. Leave the held records and the run
 * unchanged meanwhile. `passed` counts the run's passed items. */
void trilha_kafka_read_ahead_begin(trilha_kafka_feed *f);
void trilha_kafka_read_ahead_end(trilha_kafka_feed *f, size_t passed);
void trilha_kafka_held_done(trilha_kafka_held *held);

/* dispatch.c: delivers the run's first items, at least one and for a short time, and stores the position. */
trilha_status trilha_kafka_dispatch(trilha_kafka_feed *f, trilha_kafka_assigned *a, size_t *ret_passed,
                                    trilha_error *err);

/* forward.c: one turn of a forwarder that holds its lease. */
trilha_status trilha_kafka_forward(trilha_consumer *c, trilha_error *err);
void trilha_kafka_forwarder_free(struct trilha_kafka_forwarder *take_forwarder);

/* lag.c: visits each partition as a cursor of the type "kafka:TOPIC/PARTITION". */
trilha_status trilha_kafka_list_positions(trilha_store *store, trilha_text colonia, trilha_consumer_visit visit,
                                          void *user, trilha_error *err);

#endif
