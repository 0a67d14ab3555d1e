/* consumer/forward_queues: the forwarder's state, with a queue of events for each topic. Private header.
 *
 * One reader fills pages with the events of all topics. It leaves out a topic that is held or has enough queued, and
 * reads that topic's events later. A page lives until each of its events has left its queue. One owner. */
#ifndef TRILHA_CONSUMER_KAFKA_FORWARD_QUEUES_H
#define TRILHA_CONSUMER_KAFKA_FORWARD_QUEUES_H

#include "consumer/kafka/forward_holds.h"
#include "consumer/kafka/log_reader.h"
#include "kafka/link.h"

/* A topic's first event travels alone. It is the one that failed before, so a topic that keeps failing does not get the
 * later events of its other partitions again and again. */
typedef enum trilha_kafka_queue_state {
  TRILHA_KAFKA_QUEUE_NEW,     /* nothing was sent since it began at its cursors */
  TRILHA_KAFKA_QUEUE_PROBING, /* its first event is unanswered */
  TRILHA_KAFKA_QUEUE_FLOWING,
  TRILHA_KAFKA_QUEUE_HELD /* an event failed: it empties without sending, and is new again after retry_at */
} trilha_kafka_queue_state;

typedef struct trilha_kafka_queue {
  trilha_kafka_queue_state state;
  struct trilha_kafka_ticket *head, *unsent, *tail; /* in the order of the log */
  size_t pages;                                     /* that have one of its events */
  bool blocked;                                     /* its cursors have reached an event that failed */
  int64_t failed_at;                                /* while it is held, the sequence number of the first such event */
  int64_t retry_ms;
  trilha_deadline retry_at;
} trilha_kafka_queue;

typedef struct trilha_kafka_forwarder {
  trilha_consumer *consumer;
  trilha_kafka_settings *settings;
  trilha_kafka_link link;
  trilha_kafka_log_reader reader;
  trilha_kafka_queue queues[TRILHA_KAFKA_TOPICS_MAX], *queue_of[TRILHA_CONSUMER_TYPES_MAX];
  trilha_kafka_holds holds;            /* a topic's stays while it is tried again */
  struct trilha_kafka_page *next_page; /* the reader may be filling it */
  struct trilha_kafka_page *spare_pages;
  size_t open_pages;
  int64_t highest_move; /* among those that are not stored yet */
  bool caught_up;       /* the last read found nothing, and no queue that it left out has become ready since */
} trilha_kafka_forwarder;

/* The link's callbacks. */
void trilha_kafka_describe_ticket(const trilha_kafka_link_run *run, size_t index, trilha_kafka_texts *texts,
                                  trilha_kafka_record *ret_record);
void trilha_kafka_report_ticket(void *user, trilha_kafka_link_run *run, const trilha_kafka_failure *failure);

bool trilha_kafka_queue_takes_events(const trilha_kafka_queue *q);
/* Reads a page into the queues that take events, and sets `caught_up`. */
trilha_status trilha_kafka_queues_fill(trilha_kafka_forwarder *w, trilha_error *err) TRILHA_MUST_USE;
/* Gives the link the events that may be sent, and notes the cursor moves of the answered ones, which
 * trilha_consumer_store_moves() stores. */
void trilha_kafka_queues_advance(trilha_kafka_forwarder *w);
/* Lets a held and empty queue begin again, at the consumer's positions. */
void trilha_kafka_queue_retry(trilha_kafka_forwarder *w, trilha_kafka_queue *q);
/* Empties the queues and frees the pages. Call it when the link is disconnected and the reader is done. */
void trilha_kafka_queues_done(trilha_kafka_forwarder *w);

#endif
