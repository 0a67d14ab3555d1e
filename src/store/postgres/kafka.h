/* store/postgres/kafka: the port of consumers that are fed from Kafka (store/kafka.h). */
#ifndef TRILHA_STORE_POSTGRES_KAFKA_H
#define TRILHA_STORE_POSTGRES_KAFKA_H

#include "store/kafka.h"

extern const trilha_kafka_operations trilha_postgres_kafka;

#endif
