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
/** Visits what the forwarder of this store last recorded, running or not, unless it is paused. Needs no Kafka settings.
 */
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
  int64_t retention_ms, retention_bytes; /**< -1: no limit; 0: the login may not read the configuration */
} trilha_kafka_topic;
typedef trilha_status (*trilha_kafka_topic_visit)(void *user, const trilha_kafka_topic *topic);
/** Visits each topic of the settings; `visit` may be NULL. With `create`, first creates those that do not exist.
 * UNAVAILABLE (KAFKA_UNAVAILABLE, KAFKA_DENIED). Thread-safe. */
TRILHA_API trilha_status trilha_kafka_topics(trilha_text settings, bool create, trilha_kafka_topic_visit visit,
                                             void *user, trilha_error *error) TRILHA_MUST_USE;

/** Asks the brokers about each topic that a colony of this store consumes, and stores the result, also a failure.
 *
 * trilha_consumers_list() reports a partition as the type "kafka:TOPIC/PARTITION". Running consumers keep its lag
 * current; call this periodically so that the lag and the losses of a stopped or stuck one show too. */
TRILHA_API trilha_status trilha_kafka_refresh_lag(trilha *handle, trilha_error *error) TRILHA_MUST_USE;

enum { TRILHA_KAFKA_CHECK_VALID_S = 60 /**< how long the brokers' answer, or their failure, counts as current */ };

/** More about a partition in a list of consumers. */
typedef struct trilha_kafka_health {
  size_t size;
  /** Why it is not read, or NULL: KAFKA_OFFSET_LOST (state "records-lost"), KAFKA_PARTITION_UNREAD ("unread"), or the
   * code with which the consumer stopped ("blocked"). */
  const char *problem;
  int64_t lost_records;                 /**< deleted before they were read */
  int64_t expiring_records;             /**< not handled yet, and soon deleted by retention */
  int64_t waiting_records;              /**< behind the position and still to be delivered; counted up to 10,000 */
  const char *waiting_for;              /**< "TYPE@VERSION" that they wait for; NULL: every version is registered */
  int64_t checked_seconds;              /**< since the brokers were asked; -1: never */
  const char *check_code, *check_error; /**< why that failed; NULL: it did not. The numbers are then older. */
} trilha_kafka_health;
/** Returns the health of states->items[index], borrowed from `states`; NULL unless that item is a partition. */
TRILHA_API const trilha_kafka_health *trilha_kafka_health_at(const trilha_consumer_states *states, size_t index);
/** Lists the consumed partitions as trilha_consumers_list() does, after asking the brokers.
 *
 * A stored answer that is younger than `max_age_s` is used instead, and so is any if the handle has no settings.
 * Brokers that fail are no error: see `check_code`. Works with a role that may only read. Free the list with
 * trilha_consumer_states_free(). */
TRILHA_API trilha_status trilha_kafka_partitions(trilha *handle, trilha_text colonia, int64_t max_age_s,
                                                 trilha_consumer_states **ret_states,
                                                 trilha_error *error) TRILHA_MUST_USE;

typedef trilha_status (*trilha_kafka_name_visit)(void *user, const char *topic);
/** Visits the configured topics that are compacted, and therefore lose events. The name is valid during the visit.
 *
 * Asks the brokers unless the store has an answer that is younger than `max_age_s`. The stored answer is also used if
 * `max_age_s` is negative, the handle has no settings, or the brokers fail. Thread-safe. */
TRILHA_API trilha_status trilha_kafka_compacted_topics(trilha *handle, int64_t max_age_s, trilha_kafka_name_visit visit,
                                                       void *user, trilha_error *error) TRILHA_MUST_USE;

typedef struct trilha_kafka_move_options {
  size_t size; /**< sizeof this struct, set by the caller */
  trilha_text colonia;
  trilha_text grupo; /**< absent: the group without a name, or else the only one that reads the topic */
  trilha_text tipo;  /**< "kafka:TOPIC/PARTITION", or "kafka:TOPIC" for all partitions */
  /** The next record to read: an offset, "start", "end", or the first at or after a time ("2026-06-15T10:30:00Z",
   * "2026-06-15", or "2h" for so long ago). */
  trilha_text to;
  trilha_text user, reason; /**< for the audit trail; user absent: the handle's */
  bool dry_run;             /**< changes nothing, and needs no reason */
} trilha_kafka_move_options;
/** Borrowed for the call. */
typedef struct trilha_kafka_moved {
  size_t size;
  const char *grupo, *topic;
  int64_t partition, previous_offset, offset;
  int64_t skipped, repeated; /**< records of any type */
} trilha_kafka_moved;
typedef trilha_status (*trilha_kafka_moved_visit)(void *user, const trilha_kafka_moved *moved);
/** Moves a group's position back or forward, and visits each moved partition; `visit` may be NULL.
 *
 * A running consumer is refused its next write and continues from the new position. After a move back it delivers the
 * events again. Each partition moves in one transaction with its audit row, trilha.consumer.repositioned. Errors: USAGE
 * (REASON_MISSING, KAFKA_NOT_CONFIGURED), INVALID (KAFKA_POSITION_INVALID), NOT_FOUND (CURSOR_NOT_FOUND), UNAVAILABLE.
 */
TRILHA_API trilha_status trilha_kafka_move_position(trilha *handle, const trilha_kafka_move_options *options,
                                                    trilha_kafka_moved_visit visit, void *user,
                                                    trilha_error *error) TRILHA_MUST_USE;

/** A record that a consumer passed without delivering it. Its content stays in Kafka only. */
typedef struct trilha_kafka_set_aside {
  size_t size;
  trilha_text colonia, topic;
  int64_t partition, offset;
  trilha_text code, reason;
  trilha_text at; /**< RFC 3339, UTC */
  bool gone;      /**< Kafka no longer had it when the brokers were last asked */
} trilha_kafka_set_aside;
typedef trilha_status (*trilha_kafka_set_aside_visit)(void *user, const trilha_kafka_set_aside *record);
/** Visits up to `limit` (1 to 10,000) invalid records of the last 30 days, newest first. `colonia` absent: all
 * colonies.
 */
TRILHA_API trilha_status trilha_kafka_set_aside_list(trilha *handle, trilha_text colonia, int64_t limit,
                                                     trilha_kafka_set_aside_visit visit, void *user,
                                                     trilha_error *error) TRILHA_MUST_USE;

/** Chooses records; an absent text chooses any. NULL in place of a filter chooses all invalid records. */
typedef struct trilha_kafka_set_aside_filter {
  size_t size; /**< sizeof this struct, set by the caller */
  trilha_text colonia, code, topic;
  int64_t partition, offset;
  bool has_partition, has_offset;
  bool with_waiting; /**< also list those with the codes KAFKA_VERSION_WAITING and KAFKA_KEY_WAITING */
} trilha_kafka_set_aside_filter;
/** Visits up to `limit` (1 to 10,000) chosen records, newest first. */
TRILHA_API trilha_status trilha_kafka_set_aside_find(trilha *handle, const trilha_kafka_set_aside_filter *filter,
                                                     int64_t limit, trilha_kafka_set_aside_visit visit, void *user,
                                                     trilha_error *error) TRILHA_MUST_USE;
/** Asks the consumers to read the chosen invalid records from Kafka again, and returns without waiting.
 *
 * A record leaves the list when it is delivered. *ret_gone counts those that retention has removed; both counts may be
 * NULL. Audited as trilha.set-aside.retried; `user` absent: the handle's. USAGE (REASON_MISSING). */
TRILHA_API trilha_status trilha_kafka_set_aside_retry(trilha *handle, const trilha_kafka_set_aside_filter *filter,
                                                      trilha_text user, trilha_text reason, int64_t *ret_requested,
                                                      int64_t *ret_gone, trilha_error *error) TRILHA_MUST_USE;
/** Gives the chosen records up: they leave the list and are never delivered.
 *
 * A waiting record is chosen only by its offset or by the code KAFKA_VERSION_WAITING; the later records of its key are
 * then delivered. Audited as trilha.set-aside.discarded. USAGE (REASON_MISSING). */
TRILHA_API trilha_status trilha_kafka_set_aside_discard(trilha *handle, const trilha_kafka_set_aside_filter *filter,
                                                        trilha_text user, trilha_text reason, int64_t *ret_discarded,
                                                        trilha_error *error) TRILHA_MUST_USE;

#ifdef __cplusplus
}
#endif
#endif
