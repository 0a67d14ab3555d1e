/* base/position_name: what a consumer's position counts in.
 *
 * Lists, commands and stored retirements name a position by one text, `tipo`. It is an event type for a cursor of the
 * log, "kafka:TOPIC/PARTITION" for a partition, and "kafka:TOPIC" for all partitions of a topic. An event type can
 * have these forms too, so for a listed position ask trilha_consumer_state.kafka. */
#ifndef TRILHA_BASE_POSITION_NAME_H
#define TRILHA_BASE_POSITION_NAME_H

#include "base/text.h"

typedef enum trilha_feed_kind { TRILHA_FEED_LOG, TRILHA_FEED_KAFKA } trilha_feed_kind;

enum { TRILHA_ALL_PARTITIONS = -1, TRILHA_INVALID_PARTITION = -2, TRILHA_POSITION_NAME_SIZE = 300 };

/* Its texts borrow from the parsed one, and are not terminated. */
typedef struct trilha_position_name {
  trilha_feed_kind feed;
  trilha_text without_partition; /* the type, or "kafka:TOPIC" */
  trilha_text topic;             /* absent for the log */
  int64_t partition;             /* its number, or one of the constants above */
} trilha_position_name;

trilha_position_name trilha_position_name_parse(trilha_text tipo);
trilha_text trilha_position_name_format(const char *topic, int64_t partition, char out[TRILHA_POSITION_NAME_SIZE]);

/* `tipo` may be NULL. */
static inline trilha_position_name trilha_position_name_of(const char *tipo) {
  return trilha_position_name_parse(trilha_text_of(tipo));
}

#endif
