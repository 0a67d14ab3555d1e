/* lib/open: the only place that picks adapters and puts the rooms together. */
#include <stdlib.h>
#include <unistd.h>

#include "archive/archive.h"
#include "base/error.h"
#include "base/exit.h"
#include "base/idle.h"
#include "base/store_url.h"
#include "lib/handle.h"
#include "lifecycle/lifecycle.h"
#include "redaction/keyring_text.h"
#include "store/postgres/archive.h"
#include "store/postgres/postgres.h"
#include "store/sqlite/archive.h"
#include "store/sqlite/sqlite.h"

enum { LOCK_TIMEOUT_MS = 30000, REGISTRY_REFRESH_MS = 1000 };

static const struct {
  const char *scheme;
  trilha_adapter adapter;
} adapters[] = {
    {"sqlite", {trilha_sqlite_open}},
    {"postgresql", {trilha_postgres_open}},
    {"postgres", {trilha_postgres_open}},
};

const trilha_adapter *trilha_adapter_find(trilha_text url_or_kind) {
  const char *kind = trilha_store_url_kind_name(url_or_kind);
  trilha_text scheme = *kind == '\0' ? url_or_kind : trilha_text_of(kind);
  for (size_t i = 0; i < sizeof adapters / sizeof adapters[0]; i++)
    if (trilha_text_is(scheme, adapters[i].scheme)) return &adapters[i].adapter;
  return NULL;
}

static const char *store_url_of(const trilha_options *options) {
  return options->store_url == NULL ? "sqlite:trilha.db" : options->store_url;
}

static trilha_status open_store(const trilha_options *options, bool unmigrated, trilha_store **ret_store,
                                trilha_error *err) {
  trilha_text url = trilha_text_of(store_url_of(options));
  const trilha_adapter *adapter = trilha_adapter_find(trilha_text_of(trilha_store_url_kind_name(url)));
  if (adapter == NULL) return trilha_store_url_refuse(url, "the store", err);
  trilha_store_options store_options = {.url = url,
                                        .lock_timeout_ms = options->lock_timeout_ms,
                                        .allow_unmigrated = unmigrated,
                                        .unsafe_no_fsync = options->unsafe_no_fsync,
                                        .diagnostics = options->diagnostics};
  return adapter->open(&store_options, ret_store, err);
}

static trilha_status attach_archive(trilha_store *store, const trilha_diagnostics *diagnostics, trilha_error *err) {
  const bool is_sqlite = strcmp(store->op->kind(store), "sqlite") == 0;
  return trilha_archive_attach(store, is_sqlite ? &trilha_sqlite_archive : &trilha_postgres_archive, diagnostics, err);
}

/* Migrates an empty store; one that already has a schema, of whatever age, is left to the ordinary open. */
static trilha_status create_if_empty(const trilha_options *options, trilha_error *err) {
  trilha_store *store = NULL;
  trilha_error first = {0};
  trilha_status status = open_store(options, false, &store, &first);
  if (status == TRILHA_OK) {
    store->op->close(store);
    return TRILHA_OK;
  }
  if (status != TRILHA_NOT_FOUND) return trilha_error_copy(err, &first);
  return trilha_migrate(options, false, NULL, NULL, err);
}

static trilha_status open_key_database(const trilha_store_options *options, trilha_store **ret_store,
                                       trilha_error *err) {
  const trilha_adapter *adapter = trilha_adapter_find(trilha_text_of(trilha_store_url_kind_name(options->url)));
  if (adapter == NULL) return trilha_store_url_refuse(options->url, "the key database", err);
  return adapter->open(options, ret_store, err);
}

static trilha_status seal_failure(void *sealer, trilha_text event_id, trilha_text message, trilha_text stack,
                                  trilha_buffer *out, trilha_error *err) {
  return trilha_failure_seal(sealer, event_id, message, stack, out, err);
}

static trilha_status open_failure(void *sealer, trilha_text event_id, trilha_text stored, trilha_buffer *message,
                                  trilha_buffer *stack, trilha_error *err) {
  return trilha_failure_open(sealer, event_id, stored, message, stack, err);
}

static bool may_be_sealed(void *sealer, trilha_text event_id) {
  return trilha_failure_may_be_sealed(sealer, event_id);
}

static trilha_status attach_sealer(const trilha_options *options, trilha *handle, trilha_error *err) {
  const trilha_sealer_parts parts = {.log = handle->store,
                                     .lookup = options->lookup,
                                     .lookup_user = options->lookup_user,
                                     .eventlog = handle->log,
                                     .keyring = handle->keyring,
                                     .keyring_source = options->keyring,
                                     .open_store = open_key_database,
                                     .store_options = {.lock_timeout_ms = options->lock_timeout_ms,
                                                       .unsafe_no_fsync = options->unsafe_no_fsync,
                                                       .diagnostics = options->diagnostics}};
  trilha_status status = trilha_sealer_new(&parts, &handle->sealer, err);
  if (status != TRILHA_OK) return status;
  trilha_bus_set_sealer(handle->bus, handle->sealer);
  trilha_deadletter_set_cipher(handle->deadletter,
                               &(trilha_failure_cipher){seal_failure, open_failure, may_be_sealed, handle->sealer});
  return TRILHA_OK;
}

static trilha_status assemble(const trilha_options *options, trilha *handle, trilha_error *err) {
  unsigned refresh_ms = options->registry_refresh_ms == 0 ? REGISTRY_REFRESH_MS : options->registry_refresh_ms;
  int64_t lock_timeout_ms = options->lock_timeout_ms == 0 ? LOCK_TIMEOUT_MS : options->lock_timeout_ms;
  const trilha_diagnostics *sink = &options->diagnostics;
  if (options->user != NULL && (handle->user = strdup(options->user)) == NULL) return trilha_error_no_memory(err);
  if ((handle->store_url = strdup(store_url_of(options))) == NULL) return trilha_error_no_memory(err);
  trilha_status status = open_store(options, false, &handle->store, err);
  if (status == TRILHA_OK) status = attach_archive(handle->store, sink, err);
  if (status == TRILHA_OK && options->keyring != NULL)
    status = trilha_keyring_load(trilha_text_of(options->keyring), &handle->keyring, err);
  if (status == TRILHA_OK) status = trilha_registry_new(handle->store, refresh_ms, sink, &handle->registry, err);
  if (status == TRILHA_OK)
    status = trilha_eventlog_new(handle->store, options->batch_max, lock_timeout_ms, sink, &handle->log, err);
  handle->diagnostics = *sink;
  if (status == TRILHA_OK) status = trilha_handle_default_kafka(handle, options->lookup, options->lookup_user, err);
  if (status == TRILHA_OK)
    status = trilha_handle_measure(handle, &options->otlp, options->lookup, options->lookup_user, err);
  if (status == TRILHA_OK)
    status = trilha_deadletter_new(handle->store, sink, options->dead_letter_attempts_max,
                                   options->dead_letter_alert_at, &handle->deadletter, err);
  if (status == TRILHA_OK)
    status = trilha_bus_new(handle->log, handle->registry, handle->keyring, handle->deadletter, handle->telemetry, sink,
                            &handle->bus, err);
  if (status == TRILHA_OK) status = attach_sealer(options, handle, err);
  if (status == TRILHA_OK) {
    const trilha_reprocessor r = {handle->bus, handle->store, handle->deadletter, &handle->diagnostics};
    status = trilha_service_new(&r, &handle->service, err);
  }
  return status;
}

trilha_status trilha_open(const trilha_options *options, trilha **ret_handle, trilha_error *error) {
  static const trilha_options defaults = {0};
  if (options == NULL) options = &defaults;
  if (ret_handle == NULL)
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "trilha_open needs an output pointer for the handle");
  if (options->keys.data != NULL && options->keyring != NULL)
    return trilha_error_set(error, TRILHA_USAGE, "KEYRING_SOURCE", "give either a keyring source or keys, not both");
  trilha_status status = trilha_idle_poll_load(error);
  if (status == TRILHA_OK && options->create) status = create_if_empty(options, error);
  if (status != TRILHA_OK) return status;
  trilha *handle = calloc(1, sizeof *handle);
  if (handle == NULL) return trilha_error_no_memory(error);
  handle->opened_by = getpid();
  if (options->keys.data != NULL) status = trilha_keyring_from_text(options->keys, &handle->keyring, error);
  if (status == TRILHA_OK) status = assemble(options, handle, error);
  if (status == TRILHA_OK)
    *ret_handle = handle;
  else
    trilha_close(handle);
  return status;
}

void trilha_close(trilha *handle) {
  if (trilha_exit_gave_up()) return;
  if (handle == NULL) return;
  trilha_service_free(handle->service);
  trilha_bus_free(handle->bus);
  trilha_sealer_free(handle->sealer);
  trilha_deadletter_free(handle->deadletter);
  trilha_eventlog_free(handle->log);
  trilha_otlp_stop(handle->otlp);
  trilha_telemetry_free(handle->telemetry);
  trilha_registry_free(handle->registry);
  trilha_keyring_free(handle->keyring);
  if (handle->store != NULL) handle->store->op->close(handle->store);
  trilha_handle_free_kafka(handle);
  free(handle->store_url);
  free(handle->user);
  free(handle);
}

trilha_status trilha_handle_check(const trilha *handle, trilha_error *err) {
  if (handle == NULL) return trilha_error_set(err, TRILHA_USAGE, "HANDLE_MISSING", "the Trilha handle is NULL");
  if (handle->opened_by != getpid())
    return trilha_error_set(err, TRILHA_USAGE, "HANDLE_FORKED",
                            "this handle was opened before fork(); open a new one in the child process");
  return TRILHA_OK;
}

trilha_status trilha_migrate(const trilha_options *options, bool dry_run, trilha_migration_report report, void *user,
                             trilha_error *error) {
  static const trilha_options defaults = {0};
  if (options == NULL) options = &defaults;
  trilha_store *store = NULL;
  trilha_status status = open_store(options, true, &store, error);
  if (status != TRILHA_OK) return status;
  status = store->op->migrate(store, dry_run, report, user, error);
  store->op->close(store);
  return status;
}
