/* kafka/settings: the `kafka` section, parsed from JSON. Immutable once shared. */
#ifndef TRILHA_KAFKA_SETTINGS_H
#define TRILHA_KAFKA_SETTINGS_H

#include "base/arena.h"
#include "trilha/delivery.h"

enum { TRILHA_KAFKA_TOPICS_MAX = 64, TRILHA_KAFKA_PARTITIONS_MAX = 4096, TRILHA_KAFKA_PARTITIONS_DEFAULT = 12 };

/* Texts are terminated. */
typedef struct trilha_kafka_words {
  trilha_text *items;
  size_t count;
} trilha_kafka_words;

typedef struct trilha_kafka_topic_settings {
  const char *name;
  trilha_kafka_words types;     /* exact names, "prefix.*" or "*" */
  int64_t partitions, replicas; /* 0: not declared */
  bool compacted;               /* its compaction is meant */
} trilha_kafka_topic_settings;

/* The count never comes from the brokers: a producer has no store, so it would miss a change between two starts. */
static inline int64_t trilha_kafka_partitions_of(const trilha_kafka_topic_settings *topic) {
  return topic->partitions != 0 ? topic->partitions : TRILHA_KAFKA_PARTITIONS_DEFAULT;
}

typedef struct trilha_kafka_start {
  bool given;
  trilha_consumer_from from;
  int64_t sequence;
} trilha_kafka_start;

typedef struct trilha_kafka_settings {
  trilha_arena arena;
  const char *brokers; /* separated by commas */
  bool tls;
  const char *ca_file, *certificate_file, *key_file;
  const char *mechanism, *username, *password;  /* NULL: no SASL */
  const char *token_file;                       /* OAUTHBEARER has this or the next */
  char **token_command;                         /* ended by NULL */
  const char **extensions;                      /* OAUTHBEARER's: names and values in turn */
  size_t extension_count;                       /* of both */
  struct trilha_kafka_token_cache *token_cache; /* NULL without OAUTHBEARER; the only part that changes */
  trilha_kafka_words properties;                /* librdkafka's, each "name=value" */
  trilha_kafka_topic_settings *topics;
  size_t topic_count;

  trilha_kafka_words forward_types;
  trilha_kafka_start forward_start;

  trilha_kafka_words colonies; /* those fed from Kafka; patterns as in `types` */
  trilha_kafka_start consume_start;
  const char *group_prefix;
  int64_t deduplicate_s; /* 0: event ids are not recorded */
} trilha_kafka_settings;

/* USAGE (KAFKA_SETTINGS_INVALID); the text names the setting and never quotes a password. */
trilha_status trilha_kafka_settings_parse(trilha_text json, trilha_kafka_settings **ret_settings,
                                          trilha_error *err) TRILHA_MUST_USE;
void trilha_kafka_settings_free(trilha_kafka_settings *take_settings);

/* Finds a topic by name, or adds it without types. The list is copied into `arena`, so `settings` may be a shallow copy
 * of shared ones. USAGE (KAFKA_SETTINGS_INVALID): there are too many. */
trilha_status trilha_kafka_settings_add_topic(trilha_kafka_settings *settings, trilha_arena *arena, trilha_text name,
                                              size_t *ret_index, trilha_error *err) TRILHA_MUST_USE;

bool trilha_kafka_matches(const trilha_kafka_words *patterns, trilha_text name);
/* The index of the first topic that lists the type; -1: none does. */
int trilha_kafka_topic_of(const trilha_kafka_settings *settings, trilha_text type);
/* Sets KAFKA_TYPE_UNMAPPED with the given status. */
trilha_status trilha_kafka_type_unmapped(trilha_status status, trilha_text type, trilha_error *err);

#endif
