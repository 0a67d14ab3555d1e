/* consumer/kafka: durable consumers that read from Kafka, or forward the log to it. */
#ifndef TRILHA_CONSUMER_KAFKA_H
#define TRILHA_CONSUMER_KAFKA_H

#include "consumer/consumer.h"
#include "kafka/settings.h"
#include "trilha/kafka.h"

/* Whether the colony is fed from Kafka and the type has a topic. */
bool trilha_kafka_settings_feed(const trilha_kafka_settings *settings, trilha_text colonia, trilha_text tipo);
/* Feeds a new consumer from Kafka if that holds for its types. USAGE (KAFKA_TYPE_UNMAPPED): only for some of them. */
trilha_status trilha_kafka_attach(trilha_consumer *consumer, trilha_text settings, trilha_error *err) TRILHA_MUST_USE;

/* As trilha_kafka_forwarder_new(). */
trilha_status trilha_kafka_forwarder_create(const trilha_reprocessor *parts, trilha_text settings, bool once,
                                            trilha_consumer **ret_consumer, trilha_error *err) TRILHA_MUST_USE;

/* As trilha_kafka_forward_holds(). */
trilha_status trilha_kafka_holds_list(trilha_store *store, trilha_kafka_forward_hold_visit visit, void *user,
                                      trilha_error *err) TRILHA_MUST_USE;

#endif
