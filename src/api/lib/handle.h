/* lib: the open handle, put together. Room: lib, inside. */
#ifndef TRILHA_LIB_HANDLE_H
#define TRILHA_LIB_HANDLE_H

#include <sys/types.h>

#include "bus/deliver.h"
#include "consumer/service.h"
#include "otlp/otlp.h"
#include "trilha/outbox.h"
#include "trilha/relay.h"
#include "trilha/trilha.h"

struct trilha {
  pid_t opened_by; /* handles do not survive fork(): sockets and file locks would be shared */
  trilha_store *store;
  trilha_keyring *keyring;
  trilha_registry *registry;
  trilha_eventlog *log;
  trilha_deadletter *deadletter;
  trilha_diagnostics diagnostics;
  trilha_sealer *sealer;
  trilha_bus *bus;
  char *store_url;
  char *user;                                   /* NULL: unknown */
  trilha_service *service;                      /* answers requests for the subscriptions made here */
  trilha_telemetry *telemetry;                  /* NULL: nothing is measured */
  char *kafka;                                  /* its settings as JSON; NULL: none */
  struct trilha_kafka_settings *kafka_settings; /* the same, parsed; they keep the token between operators' calls */
  trilha_otlp *otlp;                            /* sends what telemetry holds */
};

/* Nothing without an endpoint. */
trilha_status trilha_handle_measure(trilha *handle, const trilha_otlp_options *options, trilha_variable_lookup lookup,
                                    void *user, trilha_error *err) TRILHA_MUST_USE;

/* Makes a new relay apply the ledger, unless that names no log. */
void trilha_handle_give_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger);
/* After a sweep: ends the outbox's wait for the ledger if it has all of its erasures. A failure leaves it waiting. */
void trilha_handle_check_outbox(trilha *log, trilha_outbox *outbox);
/* Before an erasure or a rejection: CONFLICT (COPY_HELD) if the log or an outbox of its database is in an unanswered
 * copy. */
trilha_status trilha_handle_refuse_copy(trilha *handle, trilha_error *err) TRILHA_MUST_USE;
/* Feeds a new consumer from Kafka if the settings say so; frees it after an error. */
trilha_status trilha_handle_feed(trilha *handle, trilha_consumer *take_consumer, trilha_consumer **ret_consumer,
                                 trilha_error *err) TRILHA_MUST_USE;
/* As trilha_handle_check(), and USAGE (KAFKA_NOT_CONFIGURED) without settings. */
trilha_status trilha_handle_check_kafka(const trilha *handle, trilha_error *err) TRILHA_MUST_USE;
void trilha_handle_free_kafka(trilha *handle);
/* Takes the Kafka settings from TRILHA_KAFKA. */
trilha_status trilha_handle_default_kafka(trilha *handle, trilha_variable_lookup lookup, void *user,
                                          trilha_error *err) TRILHA_MUST_USE;

/* Checks a request about one subject, and copies it with a user. */
trilha_status trilha_handle_subject_request(const trilha *handle, const trilha_subject_request *request, bool erases,
                                            trilha_subject_request *ret_own, trilha_error *err) TRILHA_MUST_USE;

/* USAGE when the handle is NULL or belongs to the parent process. */
trilha_status trilha_handle_check(const trilha *handle, trilha_error *err) TRILHA_MUST_USE;

/* Opens a handle for queries about a whole database, which need no outbox in it. 0: the default lock timeout. */
trilha_status trilha_handle_open_database(const char *url, unsigned lock_timeout_ms, trilha_outbox **ret_database,
                                          trilha_error *err) TRILHA_MUST_USE;

typedef struct trilha_adapter {
  trilha_status (*open)(const trilha_store_options *options, trilha_store **ret_store, trilha_error *err);
} trilha_adapter;

/* The adapter for a URL ("sqlite:…", "postgresql://…", "postgres://…") or a bare kind; NULL when none takes it. */
const trilha_adapter *trilha_adapter_find(trilha_text url_or_kind);

#endif
