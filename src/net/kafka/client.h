/* kafka/client: a librdkafka client made from the settings, and what it can ask of the cluster. One owner:
 * librdkafka runs its callbacks on the thread that polls. */
#ifndef TRILHA_KAFKA_CLIENT_H
#define TRILHA_KAFKA_CLIENT_H

#include "base/clock.h"
#include "kafka/late_rdkafka.h"
#include "kafka/settings.h"
#include "trilha/kafka.h"

enum { TRILHA_KAFKA_REQUEST_MS = 10000, TRILHA_KAFKA_HURRY_MS = 30000 };

typedef struct trilha_kafka_client {
  const trilha_kafka_settings *settings;
  void *owner;                           /* for callbacks, whose opaque pointer is this struct */
  const trilha_diagnostics *diagnostics; /* may be NULL; also called by the thread that renews a token */
  const _Atomic bool *stopping; /* may be NULL; once it is set, requests for offsets and records fail at once */
  rd_kafka_t *rk;
  rd_kafka_type_t type;
  struct trilha_kafka_renewer *renewer;
  trilha_deadline hurries_until; /* a broker was silent, so requests for offsets wait only briefly */
  trilha_error failure;          /* set when all brokers are down, a login is refused or an error is fatal */
  trilha_error cause;            /* the newest error of a single broker */
} trilha_kafka_client;

/* Loads the library and returns a configuration with `defaults` (names and values, ended by NULL) and the settings.
 * UNSUPPORTED (LIBRARY_MISSING), USAGE (KAFKA_SETTINGS_INVALID). */
trilha_status trilha_kafka_configure(const trilha_kafka_settings *settings, const char *const *defaults,
                                     rd_kafka_conf_t **ret_conf, trilha_error *err) TRILHA_MUST_USE;
/* client->settings must be set. Does not wait for a broker. UNAVAILABLE (KAFKA_TOKEN_UNAVAILABLE). */
trilha_status trilha_kafka_client_open(trilha_kafka_client *client, rd_kafka_type_t type, rd_kafka_conf_t *take_conf,
                                       trilha_error *err) TRILHA_MUST_USE;
/* Opens a client that only asks questions, and waits until a broker answers. Close it after an error too. */
trilha_status trilha_kafka_admin_open(trilha_kafka_client *client, trilha_error *err) TRILHA_MUST_USE;
void trilha_kafka_client_close(trilha_kafka_client *client);
/* Closes a member of a group, and waits only a few seconds for its coordinator. Returns whether that was enough. */
bool trilha_kafka_client_leave(trilha_kafka_client *client);
/* The loaded library's version if it crashes a consumer whose topic is recreated; else NULL. */
const char *trilha_kafka_crashing_version(void);
bool trilha_kafka_client_is_stopping(const trilha_kafka_client *client);
/* Turns an error of librdkafka into KAFKA_DENIED or KAFKA_UNAVAILABLE; both are retriable. */
trilha_status trilha_kafka_fail(rd_kafka_resp_err_t code, const char *doing, trilha_error *err);

/* cluster.c */

/* Fills one item for each topic of the settings. */
trilha_status trilha_kafka_describe(trilha_kafka_client *admin, trilha_kafka_topic *topics,
                                    trilha_error *err) TRILHA_MUST_USE;
/* Only the configuration of the items, which must have their names. Without an answer, or without the DescribeConfigs
 * permission, the values stay 0. */
void trilha_kafka_describe_configurations(trilha_kafka_client *admin, trilha_kafka_topic *topics, int timeout_ms);
/* As trilha_kafka_describe(), through a client of its own. UNAVAILABLE (KAFKA_TOPIC_MISSING) unless each topic whose
 * bit is set in `needed` exists. */
trilha_status trilha_kafka_require_topics(const trilha_kafka_settings *settings, uint64_t needed,
                                          trilha_kafka_topic *topics, trilha_error *err) TRILHA_MUST_USE;
/* Returns one bit for each described topic that is compacted, and warns of those in `logged` that do not declare it. */
uint64_t trilha_kafka_find_compacted(const trilha_kafka_settings *settings, const trilha_kafka_topic *topics,
                                     uint64_t logged, const trilha_diagnostics *diagnostics);
/* UNAVAILABLE (KAFKA_TOPIC_MISSING) unless the described topic exists. */
trilha_status trilha_kafka_require_topic(const trilha_kafka_topic *topic, trilha_error *err) TRILHA_MUST_USE;

/* offsets.c */

/* Replaces each item's offset by its partition's first offset (`which` RD_KAFKA_OFFSET_BEGINNING), by the one after its
 * last record (RD_KAFKA_OFFSET_END), or by that of its first record from a time in milliseconds on (negative: none).
 * An item whose leader gives no answer gets an error in `err`, and one that has an error is not asked for. The call
 * itself fails if no broker answers, or a topic is missing or forbidden. */
trilha_status trilha_kafka_watermarks(trilha_kafka_client *client, rd_kafka_topic_partition_list_t *list, int64_t which,
                                      int timeout_ms, trilha_error *err) TRILHA_MUST_USE;
/* The same for each partition of a described topic, with the errors in `faults`. The offset of a partition with a
 * fault means nothing. A time without a later record gives the end. UNAVAILABLE (KAFKA_TOPIC_MISSING). */
trilha_status trilha_kafka_topic_offsets(trilha_kafka_client *client, const trilha_kafka_topic *topic, int64_t which,
                                         int64_t *offsets, rd_kafka_resp_err_t *faults,
                                         trilha_error *err) TRILHA_MUST_USE;
/* OK without a fault, else UNAVAILABLE (KAFKA_PARTITION_UNAVAILABLE). */
trilha_status trilha_kafka_partition_status(const char *topic, int64_t partition, rd_kafka_resp_err_t fault,
                                            trilha_error *err);

#endif
