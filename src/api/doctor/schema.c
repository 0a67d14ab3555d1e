/* doctor/schema: the checks that the log and an outbox share: connection, migrations, rights, restore and counters. */
#include <string.h>

#include "doctor/check.h"
#include "trilha/inspect.h"
#include "trilha/restore.h"

static void fix_by_installing(trilha_doctor *d) {
  trilha_doctor_fix(d, d->where == NULL ? "init" : "outbox install");
}

/* --- connection and migrations -------------------------------------------------------------------------------- */

static bool needs_installing(const trilha_error *error) {
  static const char *const codes[] = {"STORE_NOT_INITIALIZED", "STORE_OUTDATED", "OUTBOX_NOT_INSTALLED",
                                      "OUTBOX_OUTDATED", "STORE_FILE_MISSING"};
  for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
    if (strcmp(error->code, codes[i]) == 0) return true;
  return false;
}

static void count_pending(void *user, const char *name, const char *what) {
  *(int *)user += strcmp(what, "pending") == 0;
}

/* Opening the log has compared its migrations; opening an outbox has not. */
static bool outbox_is_current(trilha_doctor *d) {
  trilha_error error = {0};
  int pending = 0;
  trilha_status status = trilha_outbox_install(d->outbox, true, count_pending, &pending, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  if (pending > 0) {
    fix_by_installing(d);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "the outbox needs an upgrade. It lacks %d of the migrations. Install them",
                         "o outbox precisa ser atualizado. Faltam %d das migrações. Instale-as", pending);
  }
  return (status == TRILHA_OK || status == TRILHA_DENIED) && pending == 0;
}

/* An outbox opens also when it is missing or outdated. Any other failure is left to the check that meets it. */
static trilha_status check_installed(trilha_doctor *d, trilha_error *error) {
  trilha_error own = {0};
  if (trilha_outbox_check_schema(d->outbox, &own) == TRILHA_OK || !needs_installing(&own)) return TRILHA_OK;
  *error = own;
  return own.status;
}

bool trilha_doctor_opened(trilha_doctor *d, trilha_status status, const trilha_error *error) {
  trilha_error failure = *error;
  trilha_outbox_duties duties = {0};
  if (status == TRILHA_OK && d->outbox != NULL) status = trilha_outbox_duties_of_caller(d->outbox, &duties, &failure);
  if (status == TRILHA_OK && d->outbox != NULL && d->options->quick) status = check_installed(d, &failure);
  bool wrong_version = needs_installing(&failure) || status == TRILHA_UNSUPPORTED || status == TRILHA_CORRUPT;
  trilha_doctor_begin(d, "connection");
  if (status != TRILHA_OK && !wrong_version) {
    d->about.kind = "unreachable";
    failure.sqlstate[0] = '\0'; /* a role that may not even open it is a problem, not a reason to skip */
    trilha_doctor_report_error(d, &failure);
    return false;
  }
  trilha_doctor_end(d);
  trilha_doctor_begin(d, "migrations");
  if (status != TRILHA_OK && needs_installing(&failure)) {
    trilha_doctor_report_absent(d, &failure);
    return false;
  }
  if (status != TRILHA_OK) {
    d->about.kind = "not_installed";
    trilha_doctor_report_error(d, &failure);
    return false;
  }
  if (d->outbox != NULL && d->options->quick) return true;
  bool current = d->outbox == NULL || outbox_is_current(d);
  trilha_doctor_end(d);
  return current;
}

/* --- rights --------------------------------------------------------------------------------------------------- */

static void on_rights_diagnostic(void *user, const trilha_diagnostic *diagnostic) {
  trilha_doctor *d = user;
  const char *name = diagnostic->name, *message = diagnostic->message;
  if (strcmp(name, "rights.unchecked") == 0) {
    trilha_doctor_report_error(d, &(trilha_error){.status = TRILHA_DENIED, .sqlstate = "42501"});
  } else if (strcmp(name, "rights.differ") == 0 || strcmp(name, "rights.role_missing") == 0) {
    fix_by_installing(d);
    bool differ = strcmp(name, "rights.differ") == 0;
    trilha_doctor_report(d, differ ? TRILHA_FINDING_PROBLEM : TRILHA_FINDING_WARNING, "%s", "%s", message);
  } else if (strcmp(name, "migration.index_missing") == 0) {
    const char *check = d->check;
    d->check = "migrations";
    fix_by_installing(d);
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%s", "%s", message);
    d->check = check;
  } else if (strcmp(name, "rights.kept") == 0) {
    trilha_doctor_fix(d, d->where == NULL ? "revoke ROLE --duty extra" : "outbox revoke ROLE --duty extra");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%s", "%s", message);
  } else if (strcmp(name, "rights.public") == 0) {
    trilha_doctor_fix(d, d->where == NULL ? "revoke public --duty extra" : "outbox revoke public --duty extra");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM, "%s", "%s", message);
  } else if (strcmp(name, "rights.backup_role") == 0) {
    trilha_doctor_report(d, TRILHA_FINDING_OK, "%s", "%s", message);
  } else if (strcmp(name, "rights.row_security") == 0) {
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%s", "%s", message);
  } else if (strcmp(name, "rights.shared_roles") == 0) {
    trilha_doctor_fix(d, "grant LOGIN --duty writer");
    trilha_doctor_report(d, TRILHA_FINDING_WARNING, "%s", "%s", message);
  }
}

/* A dry run of the installation compares every privilege with the manifests, and logs each difference. */
void trilha_doctor_rights(trilha_doctor *d) {
  const trilha_diagnostics sink = {on_rights_diagnostic, d};
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  if (d->options->quick) {
    d->reported++;
  } else if (d->where == NULL) {
    const trilha_options options = {.store_url = d->options->store_url, .diagnostics = sink};
    status = trilha_migrate(&options, true, NULL, NULL, &error);
  } else {
    const trilha_outbox_options options = {d->where->url, d->where->schema, .diagnostics = sink};
    trilha_outbox *outbox = NULL;
    status = trilha_outbox_open(&options, &outbox, &error);
    if (status == TRILHA_OK) status = trilha_outbox_install(outbox, true, NULL, NULL, &error);
    trilha_outbox_close(outbox);
  }
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
}

/* --- restore and counters ------------------------------------------------------------------------------------- */

/* The steps of a restore are for the whole database, so an outbox in the store is not named. */
void trilha_doctor_fix_restore_step(trilha_doctor *d, const char *step) {
  const trilha_doctor_outbox *where = d->where;
  const char *store = d->options->store_url;
  if (where != NULL && (!where->is_declared || (store != NULL && strcmp(where->url, store) == 0))) d->where = NULL;
  trilha_doctor_fix(d, step);
  d->where = where;
}

static trilha_status report_unreconciled(void *user, const trilha_restore_destination *destination) {
  trilha_doctor *d = user;
  if (destination->reconciled_at.data != NULL) return TRILHA_OK;
  trilha_doctor_fix_by_reconciling(d, destination->name);
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "%.*s may have messages whose transactions this database has lost. List them before you finish. "
                       "If it has no Trilha inbox, use --log, --received or --exec",
                       "%.*s pode ter mensagens cujas transações este banco perdeu. Liste-as antes de concluir. Se ele "
                       "não tem inbox Trilha, use --log, --received ou --exec",
                       (int)destination->name.size, destination->name.data);
  return TRILHA_OK;
}

static void report_destinations(trilha_doctor *d) {
  trilha_restore *restore = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_restore_of_outbox(d->outbox, &restore, &error);
  if (status == TRILHA_OK) status = trilha_restore_destinations(restore, report_unreconciled, d, &error);
  trilha_restore_free(restore);
  if (status != TRILHA_OK && status != TRILHA_DENIED) trilha_doctor_report_error(d, &error);
}

typedef struct later_outboxes {
  const char *after; /* the outbox that is being checked; NULL once the walk has passed it */
  bool unreconciled;
} later_outboxes;

static trilha_status note_unreconciled(void *user, const trilha_restore_destination *destination) {
  *(bool *)user |= destination->reconciled_at.data == NULL;
  return TRILHA_OK;
}

/* An outbox that cannot be read is left to its own checks. */
static void ask_later_outbox(void *user, const trilha_doctor_outbox *where) {
  later_outboxes *later = user;
  if (later->after != NULL) {
    if (strcmp(later->after, where->name) == 0) later->after = NULL;
    return;
  }
  const trilha_outbox_options options = {where->url, where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_restore *restore = NULL;
  trilha_restore_state state = {0};
  trilha_error error = {0};
  bool unreconciled = false;
  trilha_status status = trilha_outbox_open(&options, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_restore_of_outbox(outbox, &restore, &error);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, &state, &error);
  if (status == TRILHA_OK && state.in_progress)
    status = trilha_restore_destinations(restore, note_unreconciled, &unreconciled, &error);
  later->unreconciled |= status == TRILHA_OK && unreconciled;
  trilha_restore_free(restore);
  trilha_outbox_close(outbox);
}

/* `restore finish` ends the restore of every part, so it must not be printed above a `restore reconcile`. */
static bool has_reconciling_below(const trilha_doctor *d) {
  later_outboxes later = {.after = d->where == NULL ? NULL : d->where->name};
  if (!d->options->quick && !d->options->without_outboxes)
    trilha_doctor_each_outbox(d->options, ask_later_outbox, &later);
  return later.unreconciled;
}

static bool read_restore_state(trilha_doctor *d, trilha_restore_state *state) {
  trilha_restore *restore = NULL;
  trilha_error error = {0};
  trilha_status status = d->outbox != NULL ? trilha_restore_of_outbox(d->outbox, &restore, &error)
                                           : trilha_restore_of_log(d->log, &restore, &error);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, state, &error);
  trilha_restore_free(restore);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  return status == TRILHA_OK;
}

/* A PostgreSQL identity always names the database, and leaves out each part that the server refuses to tell. */
static void report_unreadable_identity(trilha_doctor *d, const char *identity) {
  if (strstr(identity, "database ") == NULL) return;
  if (strstr(identity, "timeline ") == NULL)
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "a failover or a recovery to a point in time cannot be noticed. The server refuses pg_walfile_name(), "
        "pg_control_recovery() and pg_control_checkpoint() to the schema's owner. Grant pg_walfile_name(), or run "
        "`trilha restore begin` after each failover that may have lost data",
        "um failover ou uma recuperação a um ponto no tempo não pode ser percebido. O servidor recusa "
        "pg_walfile_name(), pg_control_recovery() e pg_control_checkpoint() ao dono do schema. Conceda "
        "pg_walfile_name(), ou execute `trilha restore begin` após cada failover que possa ter perdido dados");
  if (strstr(identity, "system ") == NULL)
    trilha_doctor_report(
        d, TRILHA_FINDING_WARNING,
        "a restore into another cluster may not be noticed. The server refuses pg_control_system() to the schema's "
        "owner. Grant it, or run `trilha restore begin` after each restore",
        "uma restauração em outro cluster pode não ser percebida. O servidor recusa pg_control_system() ao dono do "
        "schema. Conceda-a, ou execute `trilha restore begin` após cada restauração");
}

void trilha_doctor_restore(trilha_doctor *d) {
  trilha_restore_state state = {0};
  if (!read_restore_state(d, &state)) return;
  trilha_doctor_holds(d, &state);
  if (state.unused_backup) {
    trilha_doctor_fix_restore_step(d, "restore begin --reason 'database restored'");
    trilha_doctor_report(
        d, TRILHA_FINDING_OK,
        "this file is a backup with data up to %s. Before an application uses it, begin a restore",
        "este arquivo é um backup com dados até %s. Antes que uma aplicação o use, inicie uma restauração",
        state.newest_at);
    return;
  }
  if (state.in_progress || state.identity_changed) trilha_doctor_receiver(d);
  if (state.in_progress) {
    if (d->outbox != NULL && !d->options->quick) report_destinations(d);
    trilha_doctor_fix_restore_step(
        d, has_reconciling_below(d) ? "restore status" : "restore finish --reason 'restore reconciled'");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "a restore began at %s and holds all delivery. Reconcile each destination (`trilha restore "
                         "status`), then finish it",
                         "uma restauração começou em %s e retém toda entrega. Reconcilie cada destino (`trilha restore "
                         "status`) e conclua-a",
                         state.started_at);
  } else if (state.is_copy) {
    trilha_doctor_report_copy(d);
  } else if (state.identity_changed) {
    trilha_doctor_fix_restore_step(d, "restore begin --reason 'database restored'");
    trilha_doctor_report(
        d, TRILHA_FINDING_PROBLEM,
        "the database was restored, promoted or moved. What was written after %s may be lost. To "
        "list what was lost, begin a restore, reconcile each destination and finish it. If nothing was lost, run "
        "`trilha restore acknowledge --reason TEXT` instead",
        "o banco foi restaurado, promovido ou movido. O que foi gravado após %s pode ter sido perdido. "
        "Para listar o que foi perdido, inicie uma restauração, concilie cada destino e conclua-a. Se nada "
        "foi perdido, execute `trilha restore acknowledge --reason TEXT` em vez disto",
        state.newest_at);
  }
  report_unreadable_identity(d, state.current_identity);
}

void trilha_doctor_counters(trilha_doctor *d) {
  trilha_restore_state state = {0};
  if (!read_restore_state(d, &state)) return;
  if (state.sequences_behind > 0) {
    trilha_doctor_fix(d, "restore acknowledge --reason 'sequences were behind'");
    trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                         "sequences are behind their tables. That affects %lld of them, as after logical replication "
                         "or a data-only restore",
                         "há sequências atrás de suas tabelas. Isso afeta %lld delas, como após replicação lógica ou "
                         "restauração só de dados",
                         (long long)state.sequences_behind);
  }
  if (d->outbox == NULL || d->options->quick) return;
  trilha_error error = {0};
  int64_t behind = 0;
  trilha_status status = trilha_inspect_aggregates(d->outbox, true, &behind, &error);
  if (status == TRILHA_OK && behind > 0) status = trilha_inspect_aggregates(d->outbox, false, &behind, &error);
  if (status != TRILHA_OK) trilha_doctor_report_error(d, &error);
  if (behind == 0) return;
  trilha_doctor_fix(d, "restore begin --reason 'counters were behind'");
  trilha_doctor_report(d, TRILHA_FINDING_PROBLEM,
                       "the next enqueue fails for %lld of the aggregates. Their counter is behind their messages",
                       "o próximo enqueue falhará em %lld dos agregados. O contador está atrás de suas mensagens",
                       (long long)behind);
}
