/* lib/relay_ledger: compares an outbox with the erasure ledger, applies what it lacks, and decides whether its delivery
 * waits (store/history.h).
 *
 * After a change of the database, an installation that erases needs proof that nothing is lost. Without a change, only
 * proof of a loss holds delivery, so an ordinary start does not depend on the log or the ledger. */
#include "base/copy_question.h"
#include "base/error.h"
#include "lib/handle.h"
#include "outbox/outbox.h"
#include "person/person.h"
#include "relay/relay.h"
#include "store/history.h"
#include "store/operator.h"

typedef struct comparison {
  trilha_outbox *outbox;
  trilha_outbox_history history; /* read first, so that a failover during the comparison voids its record */
  bool starts;                   /* the relay has not compared before */
  bool erases;                   /* by the log or the ledger */
  bool is_behind;                /* the log or the outbox lacks an erasure */
  int64_t applied;
  trilha_error cause; /* why the outbox is not known to have every erasure */
} comparison;

static trilha_text user_of(const trilha *log) {
  return trilha_text_of(log->user == NULL ? "unknown" : log->user);
}

static trilha_status sweep(trilha *log, trilha_outbox *outbox, bool dry_run, int64_t *ret_pending, trilha_error *err) {
  trilha_person_source source = {.name = "of this relay", .outbox = outbox};
  /* A reader that keeps old pages in SQLite's files must not hold delivery. */
  const trilha_person_parts parts = {
      .log = log->store, .bus = log->bus, .sources = &source, .source_count = 1, .scope.skip_inaccessible = true};
  return trilha_person_sweep(&parts, user_of(log), dry_run, ret_pending, err);
}

static trilha_status record(const comparison *c, bool has_all, trilha_error *err) {
  const trilha_sql_history_ledger_checked_params params = {.epoch = trilha_text_of(has_all ? c->history.epoch : NULL),
                                                           .erases = c->erases};
  if (!(has_all && c->history.unchecked) && (c->history.erases || !c->erases)) return TRILHA_OK;
  return trilha_statement_on_outbox(c->outbox->store, trilha_sql_history_ledger_checked(&params), err);
}

void trilha_handle_check_outbox(trilha *log, trilha_outbox *outbox) {
  comparison c = {.outbox = outbox};
  trilha_ledger_check check = {0};
  int64_t pending = 0;
  if (outbox == NULL || trilha_outbox_history_read(outbox->store, false, &c.history, &c.cause) != TRILHA_OK) return;
  if (!c.history.unchecked && c.history.erases) return;
  /* A log that knows of no erasures proves nothing for an outbox that does: it may be another installation's. */
  const bool has_all = trilha_sealer_check_ledger(log->sealer, &check, &c.cause) == TRILHA_OK &&
                       (check.erases || !c.history.erases) &&
                       sweep(log, outbox, true, &pending, &c.cause) == TRILHA_OK && pending == 0;
  c.erases = check.erases;
  (void)!record(&c, has_all, &(trilha_error){0});
}

/* --- a relay -------------------------------------------------------------------------------------------------- */

/* The sweep is worth running without the ledger too: the log may have erasures that the outbox has lost. */
static void compare_with_log(comparison *c, trilha *log) {
  trilha_ledger_check check = {0};
  int64_t pending = 0;
  (void)!trilha_log_record_address(log->store, &(trilha_error){0}); /* by which an erasure tells a copy */
  const trilha_status followed = trilha_sealer_follow_ledger(log->sealer, user_of(log), &c->applied, &check, &c->cause);
  c->erases = check.erases;
  c->is_behind = followed != TRILHA_OK && check.is_behind;
  if (followed == TRILHA_OK && !check.erases && c->history.erases)
    trilha_error_set(&c->cause, TRILHA_CONFLICT, "ERASURE_LEDGER_FOREIGN",
                     "the relay's event log has no erasures or subjects, so it is not the one that erases here");
  if (sweep(log, c->outbox, true, &pending, &c->cause) != TRILHA_OK || pending == 0) return;
  if (sweep(log, c->outbox, false, &pending, &c->cause) != TRILHA_OK)
    c->is_behind = true;
  else if (pending > c->applied)
    c->applied = pending;
}

static trilha_status keep_row(void *user, const trilha_sql_history_ledger_compare_row *row, trilha_error *err) {
  *(trilha_sql_history_ledger_compare_row *)user = *row;
  return TRILHA_OK;
}

/* For a log that is unreachable, or closed to the relay's login. Returns whether the outbox has all erasures. */
static bool compare_with_file(comparison *c, const char *ledger) {
  TRILHA_BUFFER_SCOPED erasures = {0};
  trilha_sql_history_ledger_compare_row found = {0};
  if (!trilha_ledger_list_erasures(ledger, &erasures)) return false;
  const trilha_sql_history_ledger_compare_params params = {.erasures = trilha_buffer_text(&erasures)};
  if (trilha_statement_on_outbox(c->outbox->store, trilha_sql_history_ledger_compare(&params, keep_row, &found),
                                 &(trilha_error){0}) != TRILHA_OK)
    return false;
  /* Until the outbox has one of them, the erasures may be another installation's, which only the log can tell. */
  c->is_behind = found.pending != 0 && (found.recorded || c->cause.retriable || c->history.unchecked);
  return found.pending == 0 && found.unlisted == 0;
}

/* The other outboxes of the log's database went back too, and their relays may have no ledger. */
static void sweep_others(trilha *log) {
  const trilha_subject_scope scope = {.skip_inaccessible = true};
  (void)!trilha_erasures_sweep(log, &scope, false, NULL, &(trilha_error){0});
}

static trilha_status compare(comparison *c, const trilha_relay_ledger *ledger, bool *has_ledger, trilha_error *err) {
  trilha *log = ledger->log;
  const char *name = log != NULL ? trilha_sealer_ledger(log->sealer) : ledger->erasure_ledger;
  const bool is_unnamed = name == NULL || *name == '\0';
  /* Only the log can tell whether a ledger is needed, and the outbox has asked one in its own database. */
  const bool needs_log = is_unnamed ? c->starts && !c->history.has_log : trilha_ledger_may_have_erasures(name);
  *has_ledger = !is_unnamed;
  if (!c->history.unchecked && !c->history.erases && log == NULL && !needs_log) return TRILHA_OK;
  trilha_status status =
      log != NULL ? trilha_handle_check(log, &c->cause) : ledger->open(ledger->user, &log, &c->cause);
  if (status != TRILHA_OK) trilha_error_set(&c->cause, status, "LOG_NOT_OPEN", "the event log could not be opened");
  const bool is_open = status == TRILHA_OK;
  status = is_open && c->starts ? trilha_sealer_start(log->sealer, err) : TRILHA_OK;
  if (is_open && status == TRILHA_OK) compare_with_log(c, log);
  bool has_all = status == TRILHA_OK && c->cause.status == TRILHA_OK;
  if (has_all && c->history.unchecked && c->erases) sweep_others(log);
  if (ledger->log == NULL) trilha_close(log);
  if (status != TRILHA_OK) return status;
  *has_ledger = !is_unnamed && !trilha_ledger_is_lost(&c->cause);
  if (!has_all && *has_ledger && !c->is_behind) has_all = compare_with_file(c, name);
  status = record(c, has_all, err);
  const bool waits = c->is_behind || (c->history.unchecked && (c->history.erases || c->erases));
  if (status != TRILHA_OK || has_all || !waits) return status;
  if (strcmp(c->cause.code, "ERASURE_NOT_APPLIED") == 0) return trilha_error_copy(err, &c->cause);
  return trilha_error_set(
      err, TRILHA_UNAVAILABLE, "ERASURE_NOT_APPLIED", "%s. The relay could not apply the ledger: %s",
      c->history.unchecked ? "the database has changed and may have lost an erasure: run `trilha subject reapply` with "
                             "the keyring and the ledger"
                           : "the ledger has erasures that this outbox lacks. " TRILHA_LEDGER_QUESTION,
      c->cause.text);
}

static trilha_status apply(const trilha_relay_ledger *ledger, const trilha_outbox_options *where, bool starts,
                           bool *has_ledger, trilha_error *err) {
  const trilha_outbox_options quiet = {.url = where->url, .schema = where->schema};
  comparison c = {.starts = starts};
  trilha_status status = trilha_outbox_open(&quiet, &c.outbox, err);
  if (status == TRILHA_OK) status = trilha_outbox_history_read(c.outbox->store, true, &c.history, err);
  if (status == TRILHA_OK) status = compare(&c, ledger, has_ledger, err);
  trilha_outbox_close(c.outbox);
  trilha_ledger_log_applied(&where->diagnostics, c.applied);
  return status;
}

void trilha_handle_give_ledger(trilha_relay *relay, const trilha_relay_ledger *ledger) {
  if (ledger->log != NULL &&
      (trilha_sealer_ledger(ledger->log->sealer) != NULL || trilha_sealer_lacks_ledger(ledger->log->sealer)))
    trilha_relay_set_ledger(relay, ledger, true, apply);
  else if (ledger->open != NULL && ledger->log == NULL)
    trilha_relay_set_ledger(relay, ledger, ledger->erasure_ledger != NULL, apply);
}
