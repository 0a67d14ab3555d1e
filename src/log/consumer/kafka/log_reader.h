/* consumer/log_reader: reads the forwarder's types into its pages, on a thread during a backlog.
 *
 * One owner. While the thread runs, it has the reader and the page that it fills. */
#ifndef TRILHA_CONSUMER_KAFKA_LOG_READER_H
#define TRILHA_CONSUMER_KAFKA_LOG_READER_H

#include "consumer/consumer_internal.h"

enum { TRILHA_KAFKA_PAGE_ROWS = 4000, TRILHA_KAFKA_PAGE_BYTES = 2 << 20 };

typedef struct trilha_kafka_log_row {
  trilha_event_row event;
  size_t type; /* its index in the consumer's types */
} trilha_kafka_log_row;

typedef struct trilha_kafka_log_page {
  trilha_arena arena;
  size_t count, bytes;
  trilha_kafka_log_row rows[TRILHA_KAFKA_PAGE_ROWS];
} trilha_kafka_log_page;

typedef struct trilha_kafka_log_reader {
  trilha_consumer *consumer;
  trilha_cursor after[TRILHA_CONSUMER_TYPES_MAX];
  bool skipped[TRILHA_CONSUMER_TYPES_MAX];
  trilha_log_mark mark;
  trilha_kafka_log_page *page; /* that is being filled */
  int64_t read_to, read_most;  /* the last sequence number that a read has passed, and that it may pass */
  int64_t horizon;             /* the last sequence number whose id has expired; -1: not read yet */
  bool dense;                  /* at least half of the last read's range was forwarded */
  trilha_error error;
  pthread_t thread;
  bool reading_ahead; /* the thread must be joined */
  bool has_next_page; /* `page` is read ahead, and was not returned yet */
} trilha_kafka_log_reader;

/* Begins at the consumer's positions. */
void trilha_kafka_log_reader_init(trilha_kafka_log_reader *r, trilha_consumer *c);
void trilha_kafka_log_reader_done(trilha_kafka_log_reader *r);
/* Fills the page with the next rows of the types that are not `skipped`, though a page that was read ahead can have
 * those too. An empty one means that the log has no more; the consumer's positions are then moved to the end of what
 * was scanned. During a backlog it starts to fill `next` (may be NULL), which the next call must pass as `page`. */
trilha_status trilha_kafka_log_read(trilha_kafka_log_reader *r, const bool *skipped, trilha_kafka_log_page *page,
                                    trilha_kafka_log_page *next, trilha_error *err) TRILHA_MUST_USE;
/* Reads the type again from the consumer's position. */
void trilha_kafka_log_rewind(trilha_kafka_log_reader *r, size_t type);

#endif
