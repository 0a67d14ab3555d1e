/* kafka/token: the OAUTHBEARER token, from a file or a program.
 *
 * No error or diagnostic quotes the token, or anything else that its program wrote. */
#ifndef TRILHA_KAFKA_TOKEN_H
#define TRILHA_KAFKA_TOKEN_H

#include "base/diagnostics.h"
#include "kafka/late_rdkafka.h"
#include "kafka/settings.h"

/* A program's last token, shared by the clients of one set of settings so that reconnecting does not run it again.
 * Thread-safe. NULL: no memory. */
struct trilha_kafka_token_cache *trilha_kafka_token_cache_new(void);
void trilha_kafka_token_cache_free(struct trilha_kafka_token_cache *take_cache);
/* Call it when the broker has refused the token. */
void trilha_kafka_token_cache_clear(struct trilha_kafka_token_cache *cache);

/* A thread that keeps one client's token valid, however long the client's owner does not poll. */
typedef struct trilha_kafka_renewer trilha_kafka_renewer;

/* Gives the client its first token. UNAVAILABLE (KAFKA_TOKEN_UNAVAILABLE). If a later token expires without a
 * successor, the client's error callback gets an authentication error. `diagnostics` may be NULL. */
trilha_status trilha_kafka_renewer_start(const trilha_kafka_settings *settings, rd_kafka_t *rk,
                                         const trilha_diagnostics *diagnostics, trilha_kafka_renewer **ret_renewer,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Call it before the client is destroyed. NULL is allowed. */
void trilha_kafka_renewer_stop(trilha_kafka_renewer *take_renewer);

/* How librdkafka begins the text of that authentication error. */
#define TRILHA_KAFKA_TOKEN_FAILURE "Failed to acquire SASL OAUTHBEARER token: "

#endif
