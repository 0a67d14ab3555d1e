/* kafka/client: configures a librdkafka client and translates its errors. */
#include "kafka/client.h"

#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "kafka/token.h"

enum { SCRAM_FIXED_IN = 0x02060100, FIRST_WAIT_MS = 100, LEAVE_MS = 5000, LEAVE_POLL_MS = 10 };
enum { CRASHES_SINCE = 0x02040000, CRASH_FIXED_IN = 0x020a0000 };
enum { DESTROY_MS = 3000, UNLIMITED = -1 };

static void set(rd_kafka_conf_t *conf, const char *name, const char *value, trilha_error *err) {
  char why[256];
  if (value == NULL) return;
  const rd_kafka_conf_res_t result = rd_kafka_conf_set(conf, name, value, why, sizeof why);
  if (result != RD_KAFKA_CONF_OK) /* its own text may quote the value */
    trilha_error_set(err, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID", "librdkafka %s %s the property %s%s",
                     rd_kafka_version_str(), result == RD_KAFKA_CONF_UNKNOWN ? "does not have" : "refuses the value of",
                     name,
                     strncmp(name, "sasl.oauthbearer.", 17) == 0 ? "; use kafka.sasl.token_command or token_file" : "");
}

/* The library must not print. Errors also reach on_error(). */
static void on_log(const rd_kafka_t *rk, int level, const char *facility, const char *line) {}

/* The renewer has its own schedule: this callback would wait for a poll, and so for the handler. */
static void on_token_due(rd_kafka_t *rk, const char *configuration, void *opaque) {}

static void note_refused_login(trilha_kafka_client *client, const char *reason) {
  const size_t prefix = sizeof TRILHA_KAFKA_TOKEN_FAILURE - 1;
  if (strncmp(reason, TRILHA_KAFKA_TOKEN_FAILURE, prefix) == 0) {
    trilha_error_set(&client->failure, TRILHA_UNAVAILABLE, "KAFKA_TOKEN_UNAVAILABLE", "the token has expired: %s",
                     reason + prefix);
    return;
  }
  if (client->settings->token_cache != NULL) trilha_kafka_token_cache_clear(client->settings->token_cache);
  const char *mechanism = client->settings->mechanism;
  const bool old = mechanism != NULL && strncmp(mechanism, "SCRAM", 5) == 0 && rd_kafka_version() < SCRAM_FIXED_IN;
  trilha_error_set(&client->failure, TRILHA_UNAVAILABLE, "KAFKA_DENIED", "Kafka refused the login: %s; %s", reason,
                   old ? "SCRAM of librdkafka before 2.6.1 fails with Kafka 4 even with the right password: use PLAIN "
                         "over TLS, or librdkafka 2.10 or later"
                       : "check kafka.sasl");
}

static void on_error(rd_kafka_t *rk, int code, const char *reason, void *opaque) {
  trilha_kafka_client *client = opaque;
  char fatal[256];
  if (code == RD_KAFKA_RESP_ERR__AUTHENTICATION) {
    note_refused_login(client, reason);
  } else if (code == RD_KAFKA_RESP_ERR__FATAL) {
    rd_kafka_fatal_error(rk, fatal, sizeof fatal);
    trilha_error_set(&client->failure, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "the Kafka client must be replaced: %s",
                     fatal);
  } else if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    trilha_error_set(&client->failure, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE",
                     "no Kafka broker of %s can be reached: %s", client->settings->brokers,
                     client->cause.status == TRILHA_OK ? reason : client->cause.text);
  } else {
    trilha_error_clear(&client->cause);
    trilha_error_set(&client->cause, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "%s", reason);
  }
}

const char *trilha_kafka_crashing_version(void) {
  trilha_error ignored = {0};
  if (trilha_rdkafka_load(&ignored) != TRILHA_OK) return NULL;
  return rd_kafka_version() >= CRASHES_SINCE && rd_kafka_version() < CRASH_FIXED_IN ? rd_kafka_version_str() : NULL;
}

trilha_status trilha_kafka_configure(const trilha_kafka_settings *s, const char *const *defaults,
                                     rd_kafka_conf_t **ret_conf, trilha_error *err) {
  static const char *const protocols[2][2] = {{"plaintext", "ssl"}, {"sasl_plaintext", "sasl_ssl"}};
  const trilha_status status = trilha_rdkafka_load(err);
  if (status != TRILHA_OK) return status;
  trilha_error own = {0};
  rd_kafka_conf_t *conf = rd_kafka_conf_new();
  set(conf, "bootstrap.servers", s->brokers, &own);
  set(conf, "client.id", "trilha", &own);
  set(conf, "socket.nagle.disable", "true", &own);
  set(conf, "socket.keepalive.enable", "true", &own);
  set(conf, "allow.auto.create.topics", "false", &own);
  set(conf, "topic.metadata.refresh.interval.ms", "3000", &own); /* a consumer notices an added partition */
  set(conf, "security.protocol", protocols[s->mechanism != NULL][s->tls], &own);
  set(conf, "ssl.endpoint.identification.algorithm", s->tls ? "https" : NULL, &own);
  set(conf, "ssl.ca.location", s->ca_file, &own);
  set(conf, "ssl.certificate.location", s->certificate_file, &own);
  set(conf, "ssl.key.location", s->key_file, &own);
  set(conf, "sasl.mechanism", s->mechanism, &own);
  set(conf, "sasl.username", s->username, &own);
  set(conf, "sasl.password", s->password, &own);
  for (; defaults != NULL && *defaults != NULL; defaults += 2) set(conf, defaults[0], defaults[1], &own);
  for (size_t i = 0; i < s->properties.count; i++) {
    const char *property = s->properties.items[i].data;
    const size_t size = strcspn(property, "=");
    char name[128];
    (void)snprintf(name, sizeof name, "%.*s", (int)size, property);
    set(conf, name, property + size + 1, &own);
  }
  if (s->token_cache != NULL) rd_kafka_conf_set_oauthbearer_token_refresh_cb(conf, on_token_due);
  rd_kafka_conf_set_log_cb(conf, on_log);
  rd_kafka_conf_set_error_cb(conf, on_error);
  if (own.status == TRILHA_OK)
    *ret_conf = conf;
  else
    rd_kafka_conf_destroy(conf);
  return trilha_error_copy(err, &own);
}

trilha_status trilha_kafka_client_open(trilha_kafka_client *client, rd_kafka_type_t type, rd_kafka_conf_t *take_conf,
                                       trilha_error *err) {
  char why[512];
  trilha_error_clear(&client->failure);
  trilha_error_clear(&client->cause);
  rd_kafka_conf_set_opaque(take_conf, client);
  client->type = type;
  client->rk = rd_kafka_new(type, take_conf, why, sizeof why);
  if (client->rk == NULL) {
    rd_kafka_conf_destroy(take_conf);
    return trilha_error_set(err, TRILHA_USAGE, "KAFKA_SETTINGS_INVALID", "the Kafka client cannot start: %s", why);
  }
  if (client->settings->token_cache == NULL) return TRILHA_OK;
  const trilha_status status =
      trilha_kafka_renewer_start(client->settings, client->rk, client->diagnostics, &client->renewer, err);
  if (status != TRILHA_OK) trilha_kafka_client_close(client);
  return status;
}

trilha_status trilha_kafka_admin_open(trilha_kafka_client *client, trilha_error *err) {
  rd_kafka_conf_t *conf = NULL;
  trilha_status status = trilha_kafka_configure(client->settings, NULL, &conf, err);
  if (status == TRILHA_OK) status = trilha_kafka_client_open(client, RD_KAFKA_PRODUCER, conf, err);
  if (status != TRILHA_OK) return status;
  /* Short waits first: a refused connection is known at once, but only a poll reports it. */
  rd_kafka_resp_err_t code = RD_KAFKA_RESP_ERR__TIMED_OUT;
  for (int wait_ms = FIRST_WAIT_MS; wait_ms < TRILHA_KAFKA_REQUEST_MS; wait_ms *= 2) {
    const rd_kafka_metadata_t *metadata = NULL;
    code = rd_kafka_metadata(client->rk, 0, NULL, &metadata, wait_ms);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
      rd_kafka_metadata_destroy(metadata);
      return TRILHA_OK;
    }
    rd_kafka_poll(client->rk, 0);
    if (client->failure.status != TRILHA_OK) return trilha_error_copy(err, &client->failure);
  }
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "no Kafka broker of %s answers: %s",
                          client->settings->brokers,
                          client->cause.status == TRILHA_OK ? rd_kafka_err2str(code) : client->cause.text);
}

typedef struct destruction {
  rd_kafka_t *rk;
  atomic_bool one_has_ended; /* of the thread and its waiter; the second one frees this */
} destruction;

/* This runs none of the client's callbacks, so their owner may be gone. */
static void *run_destruction(void *user) {
  destruction *d = user;
  rd_kafka_destroy_flags(d->rk, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
  if (atomic_exchange(&d->one_has_ended, true)) free(d);
  return NULL;
}

/* librdkafka cannot destroy a member while a commit is unanswered, and retries one for minutes. Just after one of a
 * consumer's topics was deleted, it can hang for ever. After `wait_ms`, the client is left to a thread of its own. */
static void destroy(rd_kafka_t *take_rk, int64_t wait_ms) {
  pthread_t thread;
  destruction *d = wait_ms == UNLIMITED ? NULL : calloc(1, sizeof *d);
  if (d != NULL) d->rk = take_rk;
  if (d == NULL || trilha_thread_start(&thread, run_destruction, d) != 0) {
    free(d);
    rd_kafka_destroy_flags(take_rk, RD_KAFKA_DESTROY_F_NO_CONSUMER_CLOSE);
    return;
  }
  const trilha_deadline end = trilha_deadline_in_ms(wait_ms);
  while (!atomic_load(&d->one_has_ended) && !trilha_deadline_passed(end)) trilha_clock_sleep_ms(LEAVE_POLL_MS);
  if (atomic_exchange(&d->one_has_ended, true)) {
    pthread_join(thread, NULL);
    free(d);
  } else {
    pthread_detach(thread);
  }
}

static void close_within(trilha_kafka_client *client, int64_t wait_ms) {
  trilha_kafka_renewer_stop(client->renewer);
  client->renewer = NULL;
  if (client->rk != NULL) destroy(client->rk, wait_ms);
  client->rk = NULL;
}

/* A producer is not abandoned: none of its records may be written later. */
void trilha_kafka_client_close(trilha_kafka_client *client) {
  close_within(client, client->type == RD_KAFKA_CONSUMER ? DESTROY_MS : UNLIMITED);
}

bool trilha_kafka_client_leave(trilha_kafka_client *client) {
  const trilha_deadline end = trilha_deadline_in_ms(LEAVE_MS);
  rd_kafka_queue_t *queue = rd_kafka_queue_new(client->rk);
  rd_kafka_error_t *refusal = rd_kafka_consumer_close_queue(client->rk, queue);
  while (refusal == NULL && !rd_kafka_consumer_closed(client->rk) && !trilha_deadline_passed(end)) {
    rd_kafka_message_t *message = rd_kafka_consume_queue(queue, LEAVE_POLL_MS); /* runs the rebalance callback */
    if (message != NULL) rd_kafka_message_destroy(message);
  }
  if (refusal != NULL) rd_kafka_error_destroy(refusal);
  rd_kafka_queue_destroy(queue);
  const bool has_left = rd_kafka_consumer_closed(client->rk);
  close_within(client, has_left ? DESTROY_MS : 0);
  return has_left;
}

bool trilha_kafka_client_is_stopping(const trilha_kafka_client *client) {
  return client->stopping != NULL && *client->stopping;
}

trilha_status trilha_kafka_fail(rd_kafka_resp_err_t code, const char *doing, trilha_error *err) {
  if (code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED || code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED ||
      code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_DENIED", "Kafka's ACLs do not allow %s: %s", doing,
                            rd_kafka_err2str(code));
  return trilha_error_set(err, TRILHA_UNAVAILABLE, "KAFKA_UNAVAILABLE", "%s failed: %s", doing, rd_kafka_err2str(code));
}
