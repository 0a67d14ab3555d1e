/* doctor/progress: explains why due work does not move. The checks decide that it is stalled without asking why, and
 * this adds what is known: the session that blocks it, or the last error of its part. Without either it prescribes
 * nothing. */
#include <stdio.h>

#include "base/clock.h"
#include "base/store_url.h"
#include "doctor/check.h"
#include "doctor_fixes.h"
#include "trilha/inspect.h"

enum {
  DETAIL_SIZE = 256,
  UNREPORTED_S = 15, /* three missed reports */
  ERROR_LEAD_S = 60  /* an error this long before a stall can be its cause */
};

int64_t trilha_doctor_age_s(trilha_text time) {
  int64_t us = 0;
  return time.data != NULL && trilha_timestamp_parse(time, &us) ? (trilha_clock_wall_us() - us) / 1000000 : 0;
}

typedef struct waits {
  bool is_blocked;
  int64_t blocker, waiter, suspect; /* process ids */
  char table[DETAIL_SIZE], session[DETAIL_SIZE], event[DETAIL_SIZE], suspect_table[DETAIL_SIZE];
} waits;

static trilha_status keep_wait(void *user, const char *name, int64_t pid, trilha_text detail) {
  waits *w = user;
  char *kept = NULL;
  if (strcmp(name, "blocker") == 0 && (!w->is_blocked || pid != w->blocker)) {
    w->is_blocked = true;
    w->blocker = pid;
    kept = w->table;
  } else if (strcmp(name, "session") == 0 && pid == w->blocker) {
    kept = w->session;
  } else if (strcmp(name, "waiting") == 0) {
    w->waiter = pid;
    kept = w->event;
  } else if (strcmp(name, "suspect") == 0) {
    w->suspect = pid;
    kept = w->suspect_table;
  }
  if (kept != NULL) snprintf(kept, DETAIL_SIZE, "%.*s", TEXT_ARGUMENTS(detail));
  return TRILHA_OK;
}

/* The service's parts are checked with the log, also those that work in a source. */
static const char *url_of(const trilha_doctor *d, const trilha_instance_part *part) {
  const trilha_doctor_declared *declared = &d->options->declared;
  const trilha_text source = trilha_instance_part_source(part);
  if (d->where != NULL) return d->where->url;
  for (size_t i = 0; i < declared->outbox_count; i++)
    if (trilha_text_is(source, declared->outboxes[i].name)) return declared->outboxes[i].url;
  return source.data == NULL ? d->options->store_url : NULL;
}

/* Whoever has locked the work can itself be waiting, so the head of a queue takes precedence. */
static waits waits_of(const trilha_doctor *d, trilha_stall stall) {
  waits w = {.is_blocked = stall.locked_by != 0, .blocker = stall.locked_by, .table = "outbox_lane"};
  const char *url = url_of(d, stall.part);
  if (url != NULL) (void)!trilha_inspect_waits(url, keep_wait, &w, NULL);
  return w;
}

static void add_last_error(trilha_doctor *d, trilha_stall stall) {
  const trilha_instance_part *part = stall.part;
  if (part == NULL) return;
  d->about.part = trilha_text_of(part->name);
  d->about.instance = trilha_text_of(part->instance->name);
  if (d->about.code.data != NULL || part->retried.code == NULL ||
      trilha_doctor_age_s(trilha_text_of(part->retried.at)) > stall.seconds + ERROR_LEAD_S)
    return;
  d->about.code = trilha_text_of(part->retried.code);
  d->about.cause = trilha_text_of(part->retried.cause);
  trilha_doctor_evidence(d, "The last error of %s was %s", "O último erro de %s foi %s", part->name,
                         part->retried.code);
}

static void blame(trilha_doctor *d, const waits *w) {
  char pid[DETAIL_SIZE], who[2 * DETAIL_SIZE];
  trilha_doctor_clear_fix(d);
  if (w->blocker == 0) {
    trilha_doctor_fix_sql(d, trilha_sql_fix_list_prepared, NULL);
    trilha_doctor_evidence(d, "A prepared transaction holds a lock that Trilha needs. Commit it or roll it back",
                           "Uma transação preparada mantém um lock de que a Trilha precisa. Confirme-a ou desfaça-a");
    return;
  }
  snprintf(pid, sizeof pid, "%lld", (long long)w->blocker);
  snprintf(who, sizeof who, "%lld (%s)", (long long)w->blocker, w->session);
  const char *name = d->options->may_name_places && w->session[0] != '\0' ? who : pid;
  if (w->table[0] != '\0')
    trilha_doctor_evidence(d, "PostgreSQL process %s holds a lock in %s",
                           "O processo %s do PostgreSQL mantém um lock em %s", name, w->table);
  else
    trilha_doctor_evidence(d, "PostgreSQL process %s holds a lock that Trilha needs",
                           "O processo %s do PostgreSQL mantém um lock de que a Trilha precisa", name);
  trilha_doctor_evidence(d, "End its transaction", "Encerre a transação dele");
  trilha_doctor_fix_sql(d, trilha_sql_fix_terminate, pid);
}

/* Nobody was seen waiting for it, so there is no command that ends it. */
static bool add_suspect(trilha_doctor *d, const waits *w) {
  if (w->suspect == 0) return false;
  trilha_doctor_evidence(
      d,
      "PostgreSQL process %lld has an open transaction on %s, which may be the cause. Check whether it was left open",
      "O processo %lld do PostgreSQL tem uma transação aberta em %s, que pode ser a causa. Verifique se ela foi "
      "esquecida",
      (long long)w->suspect, w->suspect_table);
  return true;
}

bool trilha_doctor_explain_by_suspect(trilha_doctor *d) {
  const waits w = waits_of(d, (trilha_stall){0});
  return add_suspect(d, &w);
}

/* A part that waits has no error of its own yet, but its instance may have failed to write to the same database. */
static void take_instance_error(trilha_doctor *d, const trilha_instance_part *part) {
  const char *url = url_of(d, part), *log_url = d->options->store_url;
  if (d->about.code.data != NULL || part == NULL || url == NULL || log_url == NULL || strcmp(url, log_url) != 0) return;
  const trilha_instance_error own = part->instance->unstored;
  if (own.code == NULL || strcmp(own.code, "STORE_DENIED") == 0) return; /* a worker needs no right to report */
  d->about.code = trilha_text_of(own.code);
  d->about.cause = trilha_text_of(own.cause);
}

static void explain_without_error(trilha_doctor *d, const trilha_instance_part *part, const waits *w) {
  const long long unreported_s = part == NULL ? 0 : trilha_doctor_age_s(trilha_text_of(part->instance->seen_at));
  if (unreported_s >= UNREPORTED_S)
    trilha_doctor_evidence(
        d, "Its instance has not reported for %lld s: it was killed, hangs, or cannot reach the database. Read its log",
        "Sua instância não informa o estado há %lld s: foi encerrada à força, travou ou não alcança o banco. Leia o "
        "log dela",
        unreported_s);
  else if (!add_suspect(d, w) && !trilha_doctor_explain_by_crash(d))
    trilha_doctor_evidence(d, "The cause is unknown. Check that its process runs, and read its log",
                           "A causa é desconhecida. Verifique se o processo está rodando e leia o log dele");
}

bool trilha_doctor_explain_by_blocker(trilha_doctor *d, trilha_stall stall) {
  const waits w = waits_of(d, stall);
  if (!w.is_blocked) return false;
  add_last_error(d, stall);
  blame(d, &w);
  return true;
}

void trilha_doctor_explain(trilha_doctor *d, trilha_stall stall) {
  const waits w = waits_of(d, stall);
  add_last_error(d, stall);
  if (w.is_blocked) {
    blame(d, &w);
    return;
  }
  if (w.waiter != 0)
    trilha_doctor_evidence(d, "Trilha's PostgreSQL process %lld waits for %s",
                           "O processo %lld da Trilha no PostgreSQL espera por %s", (long long)w.waiter, w.event);
  trilha_doctor_clear_fix(d);
  take_instance_error(d, stall.part);
  if (d->about.code.data == NULL) {
    explain_without_error(d, stall.part, &w);
    return;
  }
  if (trilha_doctor_may_be_lock(d->about.code) && add_suspect(d, &w)) return;
  trilha_buffer_add_string(&d->fix, "trilha errors explain");
  trilha_doctor_add_word(&d->fix, d->about.code);
  if (!trilha_doctor_advise(d, d->about.code))
    trilha_doctor_evidence(d, "Fix the cause of that error: the work then resumes by itself",
                           "Corrija a causa desse erro: o trabalho então volta sozinho");
}

/* SQLite's disk has its own check. */
void trilha_doctor_try_disk(trilha_doctor *d) {
  trilha_error error = {0};
  const char *url = d->options->store_url;
  if (url == NULL || trilha_store_url_kind(trilha_text_of(url)) != TRILHA_STORE_KIND_POSTGRES) return;
  if (d->write_error.status != TRILHA_OK || (d->where != NULL && strcmp(d->where->url, url) != 0)) return;
  const trilha_options options = {.store_url = url, .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  trilha *log = d->log != NULL ? d->log : d->options->log, *own = NULL;
  if (log == NULL && trilha_open(&options, &own, NULL) != TRILHA_OK) return;
  if (trilha_inspect_writable(log != NULL ? log : own, &error) != TRILHA_OK && strcmp(error.code, "STORE_FULL") == 0)
    d->write_error = error;
  trilha_close(own);
}
