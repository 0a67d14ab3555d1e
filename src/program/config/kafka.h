/* config/kafka: the Kafka settings as the JSON that the library takes. */
#ifndef TRILHA_CONFIG_KAFKA_H
#define TRILHA_CONFIG_KAFKA_H

#include "config/config.h"

/* Appends the variable TRILHA_KAFKA, else the section `kafka`, else nothing. `config` may be NULL. */
trilha_status trilha_config_kafka(const trilha_config *config, trilha_buffer *out, trilha_error *err) TRILHA_MUST_USE;

#endif
