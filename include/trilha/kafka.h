/* trilha/kafka.h: Apache Kafka between services: from an outbox, from the event log, and to durable consumers.
 *
 * `settings` is always the `kafka` section of trilha.yaml as a JSON object, for example:
 *
 *     {"brokers": ["127.0.0.1:9092"], "topics": [{"name": "invoices", "types": ["invoice.*"], "partitions": 12}]}
 *
 * Every function that takes it can fail with USAGE (KAFKA_SETTINGS_INVALID), and with UNSUPPORTED (LIBRARY_MISSING)
 * when librdkafka is not installed. docs/guide/kafka.md describes the settings and the records. */
#ifndef TRILHA_KAFKA_H
#define TRILHA_KAFKA_H

#include "trilha/delivery.h"
#include "trilha/transport.h"

#ifdef __cplusplus
extern "C" {
#endif

/** Validates the settings and loads librdkafka. Connects to nothing. Thread-safe. */
TRILHA_API trilha_status trilha_kafka_check_settings(trilha_text settings, trilha_error *error) TRILHA_MUST_USE;

/* --- from an outbox -------------------------------------------------------------------------------------------- */

typedef struct trilha_kafka_producer trilha_kafka_producer;

/** Creates a producer with a thread of its own, and waits for its first attempt to connect.
 *
 * An unreachable cluster or a missing topic is not an error: the destination is held until that changes.
 * `diagnostics` may be NULL. */
TRILHA_API trilha_status trilha_kafka_producer_new(trilha_text settings, const trilha_diagnostics *diagnostics,
                                                   trilha_kafka_producer **ret_producer,
                                                   trilha_error *error) TRILHA_MUST_USE;
/** Returns the transport for a relay. Several relays may share one producer; `destination` is borrowed. */
TRILHA_API trilha_transport trilha_kafka_transport(trilha_kafka_producer *producer, trilha_text destination);
/** Frees the producer. Call it after its relays have ended. NULL is allowed. */
TRILHA_API void trilha_kafka_producer_free(trilha_kafka_producer *take_producer);

/* --- from the log, and to consumers ---------------------------------------------------------------------------- */

/** Gives a handle its Kafka settings. Durable consumers that are created afterwards for a colony of `consume.colonies`
 * read from a consumer group instead of the log.
 *
 * trilha_open() already takes the settings from the environment variable TRILHA_KAFKA (or from its lookup); this call
 * replaces them, and an absent text removes them. Call it before other threads use the handle. It does not load
 * librdkafka. */
TRILHA_API trilha_status trilha_set_kafka(trilha *handle, trilha_text settings, trilha_error *error) TRILHA_MUST_USE;
/** Returns whether a durable consumer of this colony and type would read from Kafka. */
TRILHA_API bool trilha_kafka_feeds(const trilha *handle, trilha_text colonia, trilha_text tipo);

/** Creates the durable consumer that copies the events of `forward.types` from the handle's log to their topics.
 *
 * Run, stop and free it like any trilha_consumer. Its colony is "kafka-forwarder". With `once` it ends at the end of
 * the log. It never skips an event: a topic that refuses one is held, and the others go on. When all are held, or
 * with `once` at the end, trilha_consumer_run() returns INVALID (KAFKA_MESSAGE_TOO_LARGE, KAFKA_RECORD_REFUSED).
 * USAGE (KAFKA_NOT_CONFIGURED): the handle's settings have no `forward`. */
TRILHA_API trilha_status trilha_kafka_forwarder_new(trilha *handle, bool once, trilha_consumer **ret_consumer,
                                                    trilha_error *error) TRILHA_MUST_USE;

/** A reason why the forwarder does not go on. Borrowed for the call. */
typedef struct trilha_kafka_forward_hold {
  size_t size;
  trilha_text topic;       /**< absent: the whole cluster */
  int64_t sequence_number; /**< of the first event that waits; 0: not known */
  trilha_text code, reason;
  trilha_text since; /**< RFC 3339, UTC */
} trilha_kafka_forward_hold;
typedef trilha_status (*trilha_kafka_forward_hold_visit)(void *user, const trilha_kafka_forward_hold *hold);
/** Visits what the forwarder of this store last recorded, whether or not it still runs. Needs no Kafka settings. */
TRILHA_API trilha_status trilha_kafka_forward_holds(trilha *handle, trilha_kafka_forward_hold_visit visit, void *user,
                                                    trilha_error *error) TRILHA_MUST_USE;

/* --- operations ------------------------------------------------------------------------------------------------ */

/** One topic of the settings as the cluster has it. Borrowed for the call. */
typedef struct trilha_kafka_topic {
  size_t size;
  const char *name;
  int64_t partitions;                             /**< 0: the topic does not exist */
  int64_t declared_partitions;                    /**< 0: the settings declare none */
  int64_t replicas, insync_replicas;              /**< the fewest of any partition */
  int64_t min_insync_replicas, max_message_bytes; /**< 0: the login may not read the topic's configuration */
  int64_t brokers;                                /**< live ones in the cluster */
  bool compacted;
} trilha_kafka_topic;
typedef trilha_status (*trilha_kafka_topic_visit)(void *user, const trilha_kafka_topic *topic);
/** Visits each topic of the settings; `visit` may be NULL. With `create`, first creates those that do not exist.
 * UNAVAILABLE (KAFKA_UNAVAILABLE, KAFKA_DENIED). Thread-safe. */
TRILHA_API trilha_status trilha_kafka_topics(trilha_text settings, bool create, trilha_kafka_topic_visit visit,
                                             void *user, trilha_error *error) TRILHA_MUST_USE;

/** Stores the current end of each partition that a colony of this store consumes.
 *
 * trilha_consumers_list() reports a partition as the type "kafka:TOPIC/PARTITION". Running consumers keep its lag
 * current; call this periodically so that the lag of a stopped or stuck one grows too. */
TRILHA_API trilha_status trilha_kafka_refresh_lag(trilha *handle, trilha_error *error) TRILHA_MUST_USE;

/** A record that a consumer skipped because it is not a valid event. Its content stays in Kafka only. */
typedef struct trilha_kafka_set_aside {
  size_t size;
  trilha_text colonia, topic;
  int64_t partition, offset;
  trilha_text code, reason;
  trilha_text at; /**< RFC 3339, UTC */
} trilha_kafka_set_aside;
typedef trilha_status (*trilha_kafka_set_aside_visit)(void *user, const trilha_kafka_set_aside *record);
/** Visits up to `limit` (1 to 10,000) such records of the last 30 days, newest first. `colonia` absent: all colonies.
 */
TRILHA_API trilha_status trilha_kafka_set_aside_list(trilha *handle, trilha_text colonia, int64_t limit,
                                                     trilha_kafka_set_aside_visit visit, void *user,
                                                     trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
