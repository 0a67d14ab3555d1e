/* lib/relay_ledger: applies a log's erasure ledger to the outbox of a relay, and decides whether delivery waits. */
#include "base/error.h"
#include "lib/handle.h"
#include "relay/relay.h"

/* A sweep's record has only a code. Whatever needs an operator, such as a right, is not listed. A missing migration is:
 * every deployment passes through that state. */
static bool is_transient(const char *code) {
  static const char *const codes[] = {
      "COMMIT_UNKNOWN",    "DEADLINE_PASSED",      "MESSAGE_NOT_ERASED",   "OUTCOME_UNKNOWN",       "REGISTRY_TIMEOUT",
      "STORE_BUSY",        "STORE_COMMIT_UNKNOWN", "STORE_CONNECTIONS",    "STORE_CONTENTION",      "STORE_OUTDATED",
      "STORE_READ_ONLY",   "STORE_REPLACED",       "STORE_SCHEMA_CHANGED", "STORE_SESSION_CHANGED", "STORE_TIMEOUT",
      "STORE_UNAVAILABLE", "STORE_UNREACHABLE"};
  for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
    if (strcmp(code, codes[i]) == 0) return true;
  return false;
}

static const char SOURCE[] = "this relay"; /* no schema has this name */

/* A sweep also visits the other outboxes of the log's database. Their failures must not hold this one. */
static trilha_status note_obstacle(void *waits, const trilha_subject_record *record) {
  if (record->code == NULL || record->source == NULL || strcmp(record->source, SOURCE) != 0) return TRILHA_OK;
  *(bool *)waits |= is_transient(record->code);
  return TRILHA_OK;
}

/* Returns whether another try may succeed. The sweep is worth running without the ledger too: the log may have erasures
 * that the outbox has lost. */
static bool apply_with(trilha *log, const trilha_outbox_options *outbox, int64_t *count, trilha_error *cause) {
  bool waits = false;
  int64_t swept = 0;
  const trilha_subject_source source = {SOURCE, outbox->url, outbox->schema};
  const trilha_subject_scope scope = {
      .sources = &source, .source_count = 1, .visit = note_obstacle, .user = &waits, .skip_inaccessible = true};
  const trilha_text user = trilha_text_of(log->user == NULL ? "unknown" : log->user);
  trilha_status reapplied = trilha_handle_check(log, cause);
  if (reapplied == TRILHA_OK) reapplied = trilha_sealer_reapply(log->sealer, user, true, count, cause);
  if (is_transient(cause->code)) return true;
  trilha_error own = {0};
  const trilha_status status = trilha_erasures_sweep(log, &scope, false, &swept, &own);
  if (swept > *count) *count = swept;
  if (reapplied != TRILHA_OK || status == TRILHA_OK) return false;
  *cause = own;
  return waits || is_transient(own.code);
}

static trilha_status apply(const trilha_relay_ledger *ledger, const trilha_outbox_options *outbox, trilha_error *err) {
  trilha *log = ledger->log;
  trilha_error cause = {0};
  int64_t count = 0;
  const trilha_status opened = log != NULL ? TRILHA_OK : ledger->open(ledger->user, &log, &cause);
  if (opened != TRILHA_OK) trilha_error_set(&cause, opened, "LOG_NOT_OPEN", "the event log could not be opened");
  const bool waits = opened == TRILHA_OK ? apply_with(log, outbox, &count, &cause) : is_transient(cause.code);
  const bool has_erasures =
      cause.status != TRILHA_OK &&
      trilha_ledger_may_have_erasures(opened == TRILHA_OK ? trilha_sealer_ledger(log->sealer) : ledger->erasure_ledger);
  if (ledger->log == NULL) trilha_close(log);
  if (opened == TRILHA_NOT_FOUND && !has_erasures) return TRILHA_OK; /* an installation without a log */
  if (waits && has_erasures)
    return trilha_error_set(err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED",
                            "the database has changed, so delivery waits until the erasure ledger is applied: %s",
                            cause.text);
  trilha_ledger_log_applied(&outbox->diagnostics, count, &cause);
  return TRILHA_OK;
}

void trilha_handle_give_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger) {
  if (ledger->log != NULL ? trilha_sealer_ledger(ledger->log->sealer) != NULL : ledger->open != NULL)
    trilha_relay_set_ledger(relay, ledger, apply);
}
