/* doctor/doctor: the lists of checks, and the walk over an installation's parts. */
#include <stdio.h>

#include "doctor/check.h"
#include "trilha/restore.h"

enum { SUBJECT_SIZE = 128 };

typedef struct check {
  const char *name; /* NULL ends a list */
  void (*run)(trilha_doctor *d);
} check;

/* clang-format off */
static const check installation_checks[] = {
    {"kafka", trilha_doctor_kafka},
    {NULL, NULL},
};

static const check checks_without_log[] = {
    {"service", trilha_doctor_service},
    {NULL, NULL},
};

static const check log_checks[] = {
    {"service", trilha_doctor_service},
    {"partitions", trilha_doctor_partitions},
    {"rights", trilha_doctor_rights},
    {"restore", trilha_doctor_restore},
    {"counters", trilha_doctor_counters},
    {"kafka consumers", trilha_doctor_kafka_consumers}, /* before the cursors: it refreshes their lag */
    {"kafka", trilha_doctor_compacted_topics},          /* after that: it gives the handle its settings */
    {"cursors", trilha_doctor_cursors},
    {"consumers", trilha_doctor_declared_consumers},
    {"dead letters", trilha_doctor_dead_letters},
    {"set aside", trilha_doctor_set_aside},
    {"keys", trilha_doctor_keys},
    {"archive", trilha_doctor_archive},
    {"attachments", trilha_doctor_attachments},
    {"subject keys", trilha_doctor_subject_keys},
    {"growth", trilha_doctor_growth},
    {NULL, NULL},
};

static const check outbox_checks[] = {
    {"role", trilha_doctor_outbox_role},
    {"rights", trilha_doctor_rights},
    {"restore", trilha_doctor_restore},
    {"counters", trilha_doctor_counters},
    {"workers", trilha_doctor_workers},
    {"lanes", trilha_doctor_lanes},
    {"inbox", trilha_doctor_inbox},
    {"growth", trilha_doctor_growth},
    {NULL, NULL},
};
/* clang-format on */

/* Behind a locked table, each further check would wait for its timeout and then name the same session. */
static void run_checks(trilha_doctor *d, const check *checks) {
  d->is_locked_out = false;
  for (; checks->name != NULL; checks++) {
    trilha_doctor_begin(d, checks->name);
    if (d->is_locked_out) {
      d->about.kind = "no_result";
      trilha_doctor_report(d, TRILHA_FINDING_SKIPPED,
                           "the remaining checks were skipped. Repeat them when the lock is gone",
                           "as demais verificações foram omitidas. Repita-as quando o lock for liberado");
      return;
    }
    checks->run(d);
    trilha_doctor_end(d);
  }
}

/* --- the parts of an installation ----------------------------------------------------------------------------- */

typedef struct discovery {
  const trilha_doctor_options *options;
  void (*visit)(void *user, const trilha_doctor_outbox *outbox);
  void *user;
  bool has_log, has_outbox;
} discovery;

static trilha_status on_part(void *user, bool is_log, const char *schema) {
  discovery *found = user;
  *(is_log ? &found->has_log : &found->has_outbox) = true;
  const trilha_doctor_outbox outbox = {
      .name = schema == NULL ? "default" : schema, .url = found->options->store_url, .schema = schema};
  if (!is_log && found->visit != NULL) found->visit(found->user, &outbox);
  return TRILHA_OK;
}

void trilha_doctor_each_outbox(const trilha_doctor_options *options,
                               void (*visit)(void *user, const trilha_doctor_outbox *outbox), void *user) {
  const size_t count = options->declared.outbox_count;
  for (size_t i = 0; i < count; i++)
    if (options->only_source == NULL || strcmp(options->declared.outboxes[i].name, options->only_source) == 0)
      visit(user, &options->declared.outboxes[i]);
  discovery found = {.options = options, .visit = visit, .user = user};
  trilha_error unreachable = {0}; /* the log's checks report it */
  if (count == 0 && trilha_restore_parts(options->store_url, on_part, &found, &unreachable) != TRILHA_OK) return;
}

bool trilha_doctor_expects_log(const trilha_doctor_options *options) {
  if (options->only_source != NULL || options->declared.without_log) return false;
  const size_t sources = options->declared.outbox_count;
  discovery found = {.options = options};
  trilha_error error = {0};
  trilha_status status = trilha_restore_parts(options->store_url, on_part, &found, &error);
  if (status == TRILHA_OK) return found.has_log || (!found.has_outbox && sources == 0);
  return sources == 0 || options->declared.names_store;
}

/* --- the walk ------------------------------------------------------------------------------------------------- */

typedef struct walk {
  trilha_doctor d;
  trilha_buffer databases; /* URLs already checked, each terminated */
  trilha_instances *read;  /* unless the caller gave them */
  bool log_unreachable;    /* asking its server again could take as long */
  char subject[SUBJECT_SIZE];
} walk;

static walk walk_of(const trilha_doctor_options *options) {
  return (walk){.d = {.options = options, .instances = options->instances, .subject = "installation"}};
}

static void walk_done(walk *w) {
  trilha_buffer_done(&w->d.fix);
  trilha_buffer_done(&w->d.unserved);
  trilha_buffer_done(&w->d.copies);
  trilha_buffer_done(&w->databases);
  trilha_instances_free(w->read);
}

/* NULL: the log. */
static void enter(walk *w, const trilha_doctor_outbox *where) {
  snprintf(w->subject, sizeof w->subject, "%s%s", where == NULL ? "log" : "outbox ", where == NULL ? "" : where->name);
  w->d.subject = w->subject;
  w->d.where = where;
}

static void check_database_once(walk *w, const char *url) {
  if (!w->d.options->without_databases && trilha_doctor_is_first(&w->databases, url))
    trilha_doctor_database(&w->d, url);
}

static void read_instances(walk *w) {
  trilha_error error = {0};
  if (w->d.instances != NULL) return;
  if (trilha_instances_read(w->d.log, NULL, &w->read, &error) == TRILHA_OK) {
    w->d.instances = w->read;
    return;
  }
  trilha_doctor_begin(&w->d, "service");
  trilha_doctor_report_error(&w->d, &error);
}

/* Without the keyring, so that a faulty one is a finding of its own and hides no other. */
static trilha_status open_log(trilha_doctor *d, trilha_error *error) {
  const trilha_options options = {.store_url = d->options->store_url, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  int64_t unused = 0;
  d->log = d->options->log;
  return d->log != NULL ? trilha_last_sequence(d->log, &unused, error) : trilha_open(&options, &d->log, error);
}

static void close_log(trilha_doctor *d) {
  trilha_consumer_states_free(d->partitions);
  d->partitions = NULL;
  if (d->log != d->options->log) trilha_close(d->log);
  d->log = NULL;
}

static void check_log(walk *w) {
  trilha_doctor *d = &w->d;
  trilha_error error = {0};
  enter(w, NULL);
  const trilha_status status = open_log(d, &error);
  w->log_unreachable = w->log_unreachable || status == TRILHA_UNAVAILABLE;
  if (trilha_doctor_opened(d, status, &error)) {
    check_database_once(w, d->options->store_url);
    read_instances(w);
    run_checks(d, log_checks);
  }
  close_log(d);
}

/* The check of one outbox needs the service's parts for its remedies, and can do without them. */
static void try_instances(walk *w) {
  if (w->d.instances == NULL && open_log(&w->d, NULL) == TRILHA_OK &&
      trilha_instances_read(w->d.log, NULL, &w->read, NULL) == TRILHA_OK)
    w->d.instances = w->read;
  close_log(&w->d);
}

static void check_open_outbox(walk *w, const trilha_doctor_outbox *where, trilha_outbox *outbox,
                              const trilha_error *error) {
  enter(w, where);
  w->d.outbox = outbox;
  if (trilha_doctor_opened(&w->d, error->status, error)) {
    check_database_once(w, where->url);
    run_checks(&w->d, outbox_checks);
  }
  trilha_doctor_forget_standings(&w->d);
  w->d.outbox = NULL;
  w->d.where = NULL;
}

static void check_outbox(void *user, const trilha_doctor_outbox *where) {
  const trilha_outbox_options options = {where->url, where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  error.status = trilha_outbox_open(&options, &outbox, &error);
  check_open_outbox(user, where, outbox, &error);
  trilha_outbox_close(outbox);
}

void trilha_doctor_run(const trilha_doctor_options *options) {
  walk w = walk_of(options);
  run_checks(&w.d, installation_checks);
  if (options->log != NULL || trilha_doctor_expects_log(options))
    check_log(&w);
  else if (options->only_source != NULL && options->declared.names_store)
    try_instances(&w);
  else if (options->declared.without_log)
    run_checks(&w.d, checks_without_log);
  if (!options->without_outboxes) trilha_doctor_each_outbox(options, check_outbox, &w);
  w.d.subject = "installation";
  if (!w.log_unreachable && options->only_source == NULL) trilha_doctor_connections(&w.d);
  walk_done(&w);
}

void trilha_doctor_run_outbox(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                              trilha_outbox *outbox, const trilha_error *error) {
  walk w = walk_of(options);
  check_open_outbox(&w, where, outbox, error);
  walk_done(&w);
}

void trilha_doctor_run_database(const trilha_doctor_options *options, const trilha_doctor_outbox *where) {
  walk w = walk_of(options);
  enter(&w, where);
  trilha_doctor_database(&w.d, where == NULL ? options->store_url : where->url);
  walk_done(&w);
}

void trilha_doctor_run_tenant(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                              trilha_outbox *outbox, trilha_text tenant) {
  walk w = walk_of(options);
  enter(&w, where);
  w.d.outbox = outbox;
  trilha_doctor_begin(&w.d, "lanes");
  trilha_doctor_tenant_lanes(&w.d, tenant);
  trilha_doctor_end(&w.d);
  walk_done(&w);
}

void trilha_doctor_run_failure(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                               const trilha_error *error) {
  walk w = walk_of(options);
  enter(&w, where);
  if (error != NULL) {
    (void)trilha_doctor_opened(&w.d, error->status, error);
  } else {
    trilha_doctor_begin(&w.d, "connection");
    trilha_doctor_fix(&w.d, "doctor");
    w.d.about.kind = "no_result";
    trilha_doctor_report(&w.d, TRILHA_FINDING_SKIPPED, "there is no recent result: the checks have not finished",
                         "não há resultado recente: as verificações não terminaram");
  }
  walk_done(&w);
}

void trilha_doctor_run_unaudited(const trilha_doctor_options *options, const char *code) {
  walk w = walk_of(options);
  enter(&w, NULL);
  trilha_doctor_begin(&w.d, "audit");
  trilha_buffer_add_format(&w.d.fix, "trilha errors explain %s", code);
  w.d.about = (trilha_finding_about){.kind = "audit_unwritable", .code = trilha_text_of(code)};
  trilha_doctor_report(&w.d, TRILHA_FINDING_PROBLEM,
                       "the audit trail cannot be written (%s), so operators' actions are refused. Free disk space",
                       "a auditoria não pode ser gravada (%s), e as ações dos operadores são recusadas. Libere espaço "
                       "em disco",
                       code);
  walk_done(&w);
}

void trilha_doctor_run_application(const trilha_doctor_options *options, const trilha_doctor_outbox *where,
                                   const trilha_doctor_application *state) {
  walk w = walk_of(options);
  enter(&w, where);
  trilha_doctor_begin(&w.d, "relay");
  trilha_doctor_hosted_relay(&w.d, state);
  walk_done(&w);
}

void trilha_doctor_run_unlisted(const trilha_doctor_options *options) {
  walk w = walk_of(options);
  trilha_doctor_begin(&w.d, "outboxes");
  w.d.about.kind = "hidden";
  trilha_doctor_report(
      &w.d, TRILHA_FINDING_SKIPPED,
      "the outboxes were not checked. Use a token that also has the role of serve.access.sources_role",
      "os outboxes não foram verificados. Use um token que também tenha o papel de serve.access.sources_role");
  walk_done(&w);
}
