/* doctor/doctor: the lists of checks, and the walk over an installation's parts. */
#include <stdio.h>

#include "base/store_url.h"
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

static const check log_checks[] = {
    {"partitions", trilha_doctor_partitions},
    {"rights", trilha_doctor_rights},
    {"restore", trilha_doctor_restore},
    {"counters", trilha_doctor_counters},
    {"kafka consumers", trilha_doctor_kafka_consumers}, /* before the cursors: it refreshes their lag */
    {"cursors", trilha_doctor_cursors},
    {"dead letters", trilha_doctor_dead_letters},
    {"set aside", trilha_doctor_set_aside},
    {"keys", trilha_doctor_keys},
    {"archive", trilha_doctor_archive},
    {"attachments", trilha_doctor_attachments},
    {"subject keys", trilha_doctor_subject_keys},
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
    {NULL, NULL},
};
/* clang-format on */

static void run_checks(trilha_doctor *d, const check *checks) {
  for (; checks->name != NULL; checks++) {
    trilha_doctor_begin(d, checks->name);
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
  const trilha_doctor_outbox outbox = {schema == NULL ? "default" : schema, found->options->store_url, schema, NULL};
  if (!is_log && found->visit != NULL) found->visit(found->user, &outbox);
  return TRILHA_OK;
}

void trilha_doctor_each_outbox(const trilha_doctor_options *options,
                               void (*visit)(void *user, const trilha_doctor_outbox *outbox), void *user) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(options->config, &count);
  for (size_t i = 0; i < count; i++) {
    const trilha_config_source *s = &sources[i];
    if (options->only_source == NULL || trilha_text_is(s->name, options->only_source))
      visit(user, &(trilha_doctor_outbox){s->name.data, s->store.data, s->schema.data, s});
  }
  discovery found = {.options = options, .visit = visit, .user = user};
  trilha_error unreachable = {0}; /* the log's checks report it */
  if (count == 0 && trilha_restore_parts(options->store_url, on_part, &found, &unreachable) != TRILHA_OK) return;
}

bool trilha_doctor_expects_log(const trilha_doctor_options *options) {
  if (options->only_source != NULL) return false;
  size_t sources = 0;
  trilha_config_outboxes(options->config, &sources);
  discovery found = {.options = options};
  trilha_error error = {0};
  trilha_status status = trilha_restore_parts(options->store_url, on_part, &found, &error);
  if (status == TRILHA_OK) return found.has_log || (!found.has_outbox && sources == 0);
  return sources == 0 || trilha_config_origin(options->config, TRILHA_SETTING_STORE) != TRILHA_ORIGIN_DEFAULT;
}

/* --- the walk ------------------------------------------------------------------------------------------------- */

typedef struct walk {
  trilha_doctor d;
  trilha_buffer databases; /* URLs already checked, each terminated */
} walk;

static void check_database_once(walk *w, const char *url) {
  for (size_t at = 0; at < w->databases.size; at += strlen(w->databases.data + at) + 1)
    if (strcmp(w->databases.data + at, url) == 0) return;
  trilha_buffer_append(&w->databases, url, strlen(url) + 1);
  trilha_doctor_database(&w->d, url);
}

static void check_log(walk *w) {
  trilha_doctor *d = &w->d;
  /* Without the keyring, so that a faulty one is a finding of its own and hides no other. */
  const trilha_options options = {.store_url = d->options->store_url, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_error error = {0};
  d->subject = "log";
  trilha_status status = trilha_open(&options, &d->log, &error);
  if (trilha_doctor_opened(d, status, &error)) {
    check_database_once(w, options.store_url);
    run_checks(d, log_checks);
  }
  trilha_close(d->log);
  d->log = NULL;
}

static void check_outbox(void *user, const trilha_doctor_outbox *where) {
  walk *w = user;
  trilha_doctor *d = &w->d;
  const trilha_outbox_options options = {where->url, where->schema, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha_error error = {0};
  char subject[SUBJECT_SIZE];
  snprintf(subject, sizeof subject, "outbox %s", where->name);
  d->subject = subject;
  d->where = where;
  trilha_status status = trilha_outbox_open(&options, &d->outbox, &error);
  if (trilha_doctor_opened(d, status, &error)) {
    check_database_once(w, where->url);
    run_checks(d, outbox_checks);
  }
  trilha_outbox_close(d->outbox);
  d->outbox = NULL;
  d->where = NULL;
  d->subject = NULL;
}

void trilha_doctor_run(const trilha_doctor_options *options) {
  walk w = {.d = {.options = options, .subject = "installation"}};
  trilha_buffer_init(&w.d.fix, 0);
  trilha_buffer_init(&w.databases, 0);
  run_checks(&w.d, installation_checks);
  if (trilha_doctor_expects_log(options)) check_log(&w);
  if (!options->without_outboxes) trilha_doctor_each_outbox(options, check_outbox, &w);
  trilha_buffer_done(&w.d.fix);
  trilha_buffer_done(&w.databases);
}
