/* consumer/forward_holds: the forwarder's reasons not to go on, kept in the store for operators. One owner. */
#ifndef TRILHA_CONSUMER_KAFKA_FORWARD_HOLDS_H
#define TRILHA_CONSUMER_KAFKA_FORWARD_HOLDS_H

#include "kafka/settings.h"
#include "store/store.h"

enum { TRILHA_KAFKA_HOLD_OF_CLUSTER = TRILHA_KAFKA_TOPICS_MAX };

/* Items are indexed by the topics of the settings, and by TRILHA_KAFKA_HOLD_OF_CLUSTER. */
typedef struct trilha_kafka_holds {
  struct {
    int64_t sequence_number;
    trilha_error error; /* TRILHA_OK: not held */
  } items[TRILHA_KAFKA_TOPICS_MAX + 1];
  bool stored;  /* at least once: the store may have those of an earlier process */
  bool changed; /* since they were stored */
} trilha_kafka_holds;

void trilha_kafka_holds_set(trilha_kafka_holds *holds, size_t index, int64_t sequence_number, const trilha_error *why);
void trilha_kafka_holds_clear(trilha_kafka_holds *holds, size_t index);
/* Writes them if they have changed. A failure leaves that to the next call. */
void trilha_kafka_holds_store(trilha_kafka_holds *holds, const trilha_kafka_settings *settings, trilha_store *store);

#endif
