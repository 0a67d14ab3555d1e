/* lib/relay_ledger: applies a log's erasure ledger to the outbox of a relay, and decides whether delivery waits. */
#include "base/error.h"
#include "base/sized.h"
#include "lib/handle.h"
#include "relay/relay.h"

static bool is_transient(const trilha_error *error) {
  const trilha_status status = error->status;
  if (strcmp(error->code, "STORE_DENIED") == 0 || strcmp(error->code, "STORE_CANNOT_OPEN") == 0) return false;
  return status == TRILHA_UNAVAILABLE || status == TRILHA_TIMEOUT || status == TRILHA_OUTCOME_UNKNOWN;
}

static const char SOURCE[] = "this relay"; /* no schema has this name */

/* A sweep also visits the other outboxes of the log's database. Their failures must not hold this one. */
static trilha_status note_obstacle(void *waits, const trilha_subject_record *record) {
  if (record->code == NULL || record->source == NULL || strcmp(record->source, SOURCE) != 0) return TRILHA_OK;
  const trilha_text code = trilha_text_of(record->code);
  const bool of_store = strncmp(record->code, "STORE_", strlen("STORE_")) == 0 && !trilha_text_is(code, "STORE_DENIED");
  *(bool *)waits |= of_store || trilha_text_is(code, "MESSAGE_NOT_ERASED") || trilha_text_is(code, "COMMIT_UNKNOWN") ||
                    trilha_text_is(code, "DEADLINE_PASSED");
  return TRILHA_OK;
}

/* Returns whether another try may succeed. The sweep is worth running without the ledger too: the log may have erasures
 * that the outbox has lost. */
static bool apply_with(trilha *log, const trilha_outbox_options *outbox, int64_t *count, trilha_error *cause) {
  bool waits = false;
  int64_t swept = 0;
  const trilha_subject_source source = {SOURCE, outbox->url, outbox->schema};
  const trilha_subject_scope scope = {.size = sizeof scope,
                                      .sources = &source,
                                      .source_count = 1,
                                      .visit = note_obstacle,
                                      .user = &waits,
                                      .skip_inaccessible = true};
  const trilha_status reapplied = trilha_erasures_reapply(log, (trilha_text){0}, count, cause);
  if (is_transient(cause)) return true;
  trilha_error own = {0};
  const trilha_status status = trilha_erasures_sweep(log, &scope, false, &swept, &own);
  if (swept > *count) *count = swept;
  if (reapplied != TRILHA_OK || status == TRILHA_OK) return false;
  *cause = own;
  return waits || (is_transient(&own) && strcmp(own.code, "SUBJECT_INCOMPLETE") != 0);
}

static trilha_status apply(const trilha_relay_ledger *ledger, const trilha_outbox_options *outbox, trilha_error *err) {
  trilha *log = ledger->log;
  trilha_error cause = {0};
  int64_t count = 0;
  const trilha_status opened = log != NULL ? TRILHA_OK : ledger->open(ledger->user, &log, &cause);
  if (opened != TRILHA_OK) trilha_error_set(&cause, opened, "LOG_NOT_OPEN", "the event log could not be opened");
  const bool waits = opened == TRILHA_OK ? apply_with(log, outbox, &count, &cause) : is_transient(&cause);
  if (ledger->log == NULL) trilha_close(log);
  if (waits)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                            "the database has changed, so delivery waits until the erasure ledger is applied: %s",
                            cause.text);
  trilha_ledger_log_applied(&outbox->diagnostics, count, &cause);
  return TRILHA_OK;
}

trilha_status trilha_relay_use_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger, trilha_error *error) {
  trilha_relay_ledger own = {0};
  const trilha_status status =
      ledger == NULL ? TRILHA_OK : trilha_sized_read(&own, sizeof own, ledger, "trilha_relay_ledger", error);
  if (status != TRILHA_OK) return status;
  if (relay == NULL || (own.log == NULL && own.open == NULL))
    return trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_MISSING",
                            "the relay and a log, or a function that opens one, are required");
  if (own.log == NULL || trilha_sealer_has_ledger(own.log->sealer)) trilha_relay_set_ledger(relay, &own, apply);
  return TRILHA_OK;
}
