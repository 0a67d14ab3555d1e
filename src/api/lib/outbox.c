/* lib/outbox: the calls of outbox, inbox and relay that pick a store adapter. */
#include <stdlib.h>

#include "base/error.h"
#include "base/exit.h"
#include "base/store_url.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "relay/relay.h"
#include "store/postgres/postgres.h"
#include "store/sqlite/sqlite.h"
#include "transport/log/log.h"
#include "transport/reaction/reaction.h"
#include "trilha/postgres.h"
#include "trilha/relay.h"
#include "trilha/sqlite.h"

enum { REACTIONS_POSTGRES = 4, REACTIONS_SQLITE = 1 };
enum { SCAN_MS_POSTGRES = 1000, SCAN_MS_SQLITE = 100 };

static const struct {
  const char *scheme;
  trilha_status (*open)(const trilha_store_options *options, const char *schema, trilha_outbox_store **ret_store,
                        trilha_error *err);
  trilha_status (*react)(const trilha_store_options *options, const char *schema, trilha_reaction_store **ret_store,
                         trilha_error *err);
  unsigned scan_ms, reactions;
} adapters[] = {
    {"sqlite", trilha_sqlite_outbox_open, trilha_sqlite_reaction_open, SCAN_MS_SQLITE, REACTIONS_SQLITE},
    {"postgresql", trilha_postgres_outbox_open, trilha_postgres_reaction_open, SCAN_MS_POSTGRES, REACTIONS_POSTGRES},
    {"postgres", trilha_postgres_outbox_open, trilha_postgres_reaction_open, SCAN_MS_POSTGRES, REACTIONS_POSTGRES},
};

/* The adapter for a connection string; -1: none. */
static int find_adapter(const char *url) {
  if (url == NULL) return -1;
  const trilha_text scheme = trilha_text_of(trilha_store_url_kind_name(trilha_text_of(url)));
  for (size_t i = 0; i < sizeof adapters / sizeof adapters[0]; i++)
    if (trilha_text_is(scheme, adapters[i].scheme)) return (int)i;
  return -1;
}

/* --- opening -------------------------------------------------------------------------------------------------- */

static trilha_status check_place(const trilha_outbox_options *options, int *ret_adapter, trilha_error *err) {
  *ret_adapter = find_adapter(options->url);
  if (*ret_adapter < 0) return trilha_store_url_refuse(trilha_text_of(options->url), "the producer's database", err);
  return options->schema == NULL ? TRILHA_OK : trilha_outbox_schema_check(options->schema, err);
}

static trilha_store_options store_options(const trilha_outbox_options *options) {
  return (trilha_store_options){.url = trilha_text_of(options->url),
                                .lock_timeout_ms = options->lock_timeout_ms,
                                .diagnostics = options->diagnostics};
}

static trilha_status open_store(const trilha_outbox_options *options, trilha_outbox_store **ret_store,
                                trilha_error *err) {
  int adapter;
  trilha_status status = check_place(options, &adapter, err);
  if (status != TRILHA_OK) return status;
  const trilha_store_options how = store_options(options);
  return adapters[adapter].open(&how, options->schema, ret_store, err);
}

trilha_status trilha_outbox_open(const trilha_outbox_options *options, trilha_outbox **ret_outbox,
                                 trilha_error *error) {
  if (options == NULL || ret_outbox == NULL) return trilha_outbox_missing(error, "options and the output pointer");
  trilha_outbox *outbox = calloc(1, sizeof *outbox);
  if (outbox == NULL) return trilha_error_no_memory(error);
  trilha_status status = open_store(options, &outbox->store, error);
  if (status == TRILHA_OK)
    *ret_outbox = outbox;
  else
    free(outbox);
  return status;
}

trilha_status trilha_handle_open_database(const char *url, unsigned lock_timeout_ms, trilha_outbox **ret_database,
                                          trilha_error *err) {
  const trilha_outbox_options options = {.url = url, .schema = "unused", .lock_timeout_ms = lock_timeout_ms};
  const trilha_status status = trilha_outbox_open(&options, ret_database, err);
  /* Otherwise its first call would look for the migrations of that schema, and the server would log an error. */
  if (status == TRILHA_OK) atomic_store(&(*ret_database)->store->version, TRILHA_OUTBOX_UNKNOWN);
  return status;
}

/* --- in the caller's transaction -----------------------------------------------------------------------------------
 */

trilha_status trilha_outbox_enqueue_postgres(struct pg_conn *connection, const char *schema,
                                             const trilha_message *message, trilha_enqueued *ret_enqueued,
                                             trilha_error *error) {
  trilha_status status =
      trilha_outbox_check_call(connection, schema, true, message != NULL && ret_enqueued != NULL, error);
  return status == TRILHA_OK ? trilha_postgres_enqueue(connection, schema, message, ret_enqueued, error) : status;
}

trilha_status trilha_inbox_accept_postgres(struct pg_conn *connection, const char *schema,
                                           const trilha_inbox_message *message, trilha_inbox_answer *ret_answer,
                                           trilha_error *error) {
  trilha_status status =
      trilha_outbox_check_call(connection, schema, true, message != NULL && ret_answer != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_inbox(message, error);
  return status == TRILHA_OK ? trilha_postgres_inbox_accept(connection, schema, message, ret_answer, error) : status;
}

trilha_status trilha_inbox_finish_postgres(struct pg_conn *connection, const char *schema,
                                           const trilha_inbox_message *message, trilha_text result,
                                           trilha_error *error) {
  trilha_status status = trilha_outbox_check_call(connection, schema, true, message != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_inbox(message, error);
  return status == TRILHA_OK ? trilha_postgres_inbox_finish(connection, schema, message, result, error) : status;
}

trilha_status trilha_outbox_enqueue_sqlite(struct sqlite3 *connection, const char *schema,
                                           const trilha_message *message, trilha_enqueued *ret_enqueued,
                                           trilha_error *error) {
  trilha_status status =
      trilha_outbox_check_call(connection, schema, false, message != NULL && ret_enqueued != NULL, error);
  return status == TRILHA_OK ? trilha_sqlite_enqueue(connection, schema, message, ret_enqueued, error) : status;
}

trilha_status trilha_inbox_accept_sqlite(struct sqlite3 *connection, const char *schema,
                                         const trilha_inbox_message *message, trilha_inbox_answer *ret_answer,
                                         trilha_error *error) {
  trilha_status status =
      trilha_outbox_check_call(connection, schema, false, message != NULL && ret_answer != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_inbox(message, error);
  return status == TRILHA_OK ? trilha_sqlite_inbox_accept(connection, schema, message, ret_answer, error) : status;
}

trilha_status trilha_inbox_finish_sqlite(struct sqlite3 *connection, const char *schema,
                                         const trilha_inbox_message *message, trilha_text result, trilha_error *error) {
  trilha_status status = trilha_outbox_check_call(connection, schema, false, message != NULL, error);
  if (status == TRILHA_OK) status = trilha_outbox_check_inbox(message, error);
  return status == TRILHA_OK ? trilha_sqlite_inbox_finish(connection, schema, message, result, error) : status;
}

/* --- the relay ------------------------------------------------------------------------------------------------------
 */

static trilha_status send_heads_to_bus(void *user, const trilha_envelope *envelopes, size_t count, bool *ret_accepted,
                                       trilha_error *err) {
  trilha *handle = user;
  const trilha_status status = trilha_handle_check(handle, err);
  if (status != TRILHA_OK) return status;
  const int64_t outbox_id = trilha_relay_outbox_of(envelopes->message_id);
  return trilha_log_transport_send_heads(handle->bus, handle->store, envelopes, count, outbox_id, ret_accepted, err);
}

trilha_status trilha_relay_new(const trilha_relay_options *options, trilha_relay **ret_relay, trilha_error *error) {
  if (options == NULL || ret_relay == NULL || (options->transports == NULL && options->transport_count != 0))
    return trilha_outbox_missing(error, "options, their transports and the output pointer");
  int adapter = find_adapter(options->outbox.url);
  const trilha_status status = trilha_relay_make(
      options, open_store, adapter < 0 ? SCAN_MS_POSTGRES : adapters[adapter].scan_ms, ret_relay, error);
  for (size_t i = 0; status == TRILHA_OK && i < options->transport_count; i++) {
    if (options->transports[i].send != trilha_send_to_bus) continue;
    trilha_handle_give_ledger(*ret_relay, &(trilha_relay_ledger){.log = options->transports[i].user});
    if (options->transports[i].send_batch == NULL) trilha_relay_batch_heads(*ret_relay, i, send_heads_to_bus);
  }
  if (status == TRILHA_OK) trilha_handle_give_ledger(*ret_relay, &options->ledger);
  return status;
}

trilha_status trilha_relay_run(trilha_relay *relay, trilha_error *error) {
  return relay == NULL ? trilha_outbox_missing(error, "the relay") : trilha_relay_work(relay, error);
}

void trilha_relay_stop(trilha_relay *relay) {
  if (relay != NULL) trilha_relay_ask_to_stop(relay);
}

void trilha_relay_wake(trilha_relay *relay) {
  if (relay != NULL) trilha_relay_ring(relay);
}

void trilha_relay_counted(const trilha_relay *relay, trilha_relay_counts *ret_counts) {
  if (relay != NULL && ret_counts != NULL) trilha_relay_count(relay, ret_counts);
}

void trilha_relay_free(trilha_relay *relay) {
  if (trilha_exit_gave_up()) return;
  trilha_relay_release(relay);
}

/* --- the memory transport ------------------------------------------------------------------------------------------
 */

static trilha_status open_reaction(const trilha_outbox_options *options, trilha_reaction_store **ret_store,
                                   trilha_error *err) {
  int adapter;
  trilha_status status = check_place(options, &adapter, err);
  if (status != TRILHA_OK) return status;
  const trilha_store_options how = store_options(options);
  return adapters[adapter].react(&how, options->schema, ret_store, err);
}

trilha_status trilha_reaction_new(const trilha_reaction_options *options, trilha_reaction **ret_reaction,
                                  trilha_error *error) {
  int adapter;
  if (options == NULL || ret_reaction == NULL) return trilha_outbox_missing(error, "options and the output pointer");
  trilha_status status = check_place(&options->inbox, &adapter, error);
  if (status != TRILHA_OK) return status;
  if (options->inbox.schema == NULL && adapters[adapter].react == trilha_postgres_reaction_open)
    return trilha_error_set(error, TRILHA_USAGE, "SCHEMA_MISSING",
                            "on PostgreSQL the inbox's schema is required: give the consumer's schema");
  return trilha_reaction_make(options, open_reaction, adapters[adapter].reactions, ret_reaction, error);
}

/* --- the transport into the log ------------------------------------------------------------------------------------
 */

trilha_status trilha_send_to_bus(void *user, const trilha_envelope *e, trilha_error *error) {
  trilha *handle = user;
  trilha_status status = trilha_handle_check(handle, error);
  if (status != TRILHA_OK) return status;
  return trilha_log_transport_send(handle->bus, handle->store, e, trilha_relay_outbox_of(e->message_id), error);
}
