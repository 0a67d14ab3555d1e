/* consumer/operate: what operators see of Kafka consumers, and do to them. Thread-safe. */
#ifndef TRILHA_CONSUMER_KAFKA_OPERATE_H
#define TRILHA_CONSUMER_KAFKA_OPERATE_H

#include "consumer/consumer.h"
#include "kafka/settings.h"
#include "trilha/kafka.h"

/* The stored notes of a group that waits for another reader: that one reads all of its types, or only some. */
#define TRILHA_KAFKA_STANDING_BY "KAFKA_STANDING_BY"
#define TRILHA_KAFKA_TYPE_TAKEN  "KAFKA_TYPE_TAKEN"

/* handover.c: gives the state "standby" to each cursor whose consumer waits for a member with that type. Cursors come
 * before partitions in `items`. */
trilha_status trilha_kafka_standby_describe(trilha_store *store, trilha_consumer_state *items, size_t count,
                                            trilha_error *err) TRILHA_MUST_USE;

/* lag.c */
typedef struct trilha_kafka_listed {
  trilha_consumer_row row; /* as a cursor of the type "kafka:TOPIC/PARTITION" */
  trilha_kafka_health health;
  const char *state; /* NULL: as for a cursor of the log */
  trilha_text topic;
  int64_t partition;
  bool is_dated;        /* a survey has recorded since when the record at the position waits */
  int64_t due_after_us; /* that record was not due before this time, whatever its timestamp says */
} trilha_kafka_listed;
typedef trilha_status (*trilha_kafka_listed_visit)(void *user, const trilha_kafka_listed *partition, trilha_error *err);
/* Visits by colony, group, topic and partition. `survey` absent: the stored one. The visitor must not call the store.
 */
trilha_status trilha_kafka_list_positions(trilha_store *store, trilha_text colonia, trilha_text survey,
                                          trilha_kafka_listed_visit visit, void *user,
                                          trilha_error *err) TRILHA_MUST_USE;

/* survey.c: asks the brokers about the topics that this store consumes, and stores the result, also a failure. */
/* As trilha_kafka_refresh_lag(). */
trilha_status trilha_kafka_refresh(trilha_store *store, const trilha_kafka_settings *settings,
                                   trilha_error *err) TRILHA_MUST_USE;
/* As trilha_kafka_partitions(). `settings` may be NULL. */
trilha_status trilha_kafka_inspect(trilha_store *store, const trilha_kafka_settings *settings, trilha_text colonia,
                                   int64_t max_age_s, trilha_consumer_states **ret_states,
                                   trilha_error *err) TRILHA_MUST_USE;

/* compacted.c */
/* `compacted` has one bit for each topic of the settings; NULL: the brokers did not answer. A store that cannot be
 * written keeps its last answer. */
void trilha_kafka_note_compacted(trilha_store *store, const trilha_kafka_settings *settings, const uint64_t *compacted);
/* As trilha_kafka_compacted_topics(). `settings` may be NULL. */
trilha_status trilha_kafka_list_compacted(trilha_store *store, const trilha_kafka_settings *settings, int64_t max_age_s,
                                          trilha_kafka_name_visit visit, void *user, trilha_error *err) TRILHA_MUST_USE;

/* move.c: as trilha_kafka_move_position(), with valid arguments. */
trilha_status trilha_kafka_reposition(trilha_store *store, const trilha_kafka_settings *settings,
                                      const trilha_kafka_move_options *options, const trilha_audit_row *audit,
                                      trilha_kafka_moved_visit visit, void *user, trilha_error *err) TRILHA_MUST_USE;

/* ../consumer.c: the list of consumers with only the partitions. */
trilha_status trilha_consumer_states_of_kafka(trilha_store *store, trilha_text colonia, trilha_text survey,
                                              trilha_consumer_states **ret_states, trilha_error *err) TRILHA_MUST_USE;

#endif
