/* consumer/log_reader: reads the forwarder's types, one page ahead during a backlog. Room: consumer.
 *
 * One owner. The thread that reads ahead touches only the spare page, `after` and `mark`. */
#ifndef TRILHA_CONSUMER_KAFKA_LOG_READER_H
#define TRILHA_CONSUMER_KAFKA_LOG_READER_H

#include "consumer/consumer_internal.h"

enum { TRILHA_KAFKA_PAGE_ROWS = 1000, TRILHA_KAFKA_PAGE_BYTES = 2 << 20 };

typedef struct trilha_kafka_log_page {
  trilha_arena arena;
  trilha_event_row rows[TRILHA_KAFKA_PAGE_ROWS];
  size_t types[TRILHA_KAFKA_PAGE_ROWS]; /* each row's index in the consumer's types */
  size_t count, bytes;
  size_t next; /* the owner has taken the rows before it */
  trilha_error error;
} trilha_kafka_log_page;

typedef struct trilha_kafka_log_reader {
  trilha_consumer *c;
  trilha_cursor after[TRILHA_CONSUMER_TYPES_MAX];
  trilha_log_mark mark;
  trilha_kafka_log_page pages[2];
  size_t current;
  pthread_t thread;
  bool reading_ahead;
} trilha_kafka_log_reader;

/* Begins at the consumer's positions. */
void trilha_kafka_log_reader_init(trilha_kafka_log_reader *r, trilha_consumer *c);
void trilha_kafka_log_reader_done(trilha_kafka_log_reader *r);
/* The page with the next rows. An empty one means that the log has no more; the consumer's positions are then moved to
 * the end of what was scanned. */
trilha_status trilha_kafka_log_read(trilha_kafka_log_reader *r, trilha_kafka_log_page **ret_page,
                                    trilha_error *err) TRILHA_MUST_USE;

#endif
