/* store/sqlite/kafka: the port of consumers that are fed from Kafka (store/kafka.h). */
#ifndef TRILHA_STORE_SQLITE_KAFKA_H
#define TRILHA_STORE_SQLITE_KAFKA_H

#include "store/kafka.h"

extern const trilha_kafka_operations trilha_sqlite_kafka;

#endif
