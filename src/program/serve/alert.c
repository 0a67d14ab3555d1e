/* serve: telling people that something is wrong, by a program of the operator's: not by the bus, which may be what is
 * wrong (specification 001), and on a thread of its own, which neither the store nor that program can hold up.
 *
 * The program is told each change once: when an alert begins and when it ends. One runs at a time; a change that comes
 * meanwhile is told after it, or not at all when it has gone by then. One that fails is tried again a minute later.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "os/os.h"
#include "serve/serve_internal.h"

enum { TICK_MS = 1000, RUN_MS = 30000, AGAIN_MS = 60000, ENVIRONMENT_EXTRA = 4, VARIABLE_SIZE = 96 };
enum { DEAD_LETTERS, CURSOR, STORE, OUTBOX, OUTBOX_DEAD, OUTBOX_QUOTA, OUTBOX_OUTAGE, HEALTH, ALERTS };
enum { STORE_LASTS_MS = 2000, OUTBOX_LASTS_MS = 10000, TOPIC_OUTAGE_MS = 60000 };
/* Lanes come and go between two looks: a tenant that is at its quota is seen so again and again, at least so often. */
enum { SEEN_AGAIN_MIN_MS = 10000, SEEN_AGAIN_PART = 8 };

typedef struct alert {
  bool firing, told; /* is; was said last */
  int64_t value, again_ns;
  int64_t seen_since_ns; /* 0: it is not seen now */
} alert;

struct trilha_alerts {
  char **argv;
  trilha_monitor *monitor;
  trilha_outboxes *outboxes;
  const trilha_diagnostics *diagnostics;
  int64_t alert_at;
  alert alerts[ALERTS];
  int64_t health_ms;
  trilha_deadline topic_outage_until; /* a lane that is being tried shows no failure, so one round ends nothing */
  int64_t quota_ms, quota_since_ns,
      quota_seen_ns; /* how long is too long; a tenant is at its quota since, and was last */
  pid_t child;       /* 0: none */
  size_t about;      /* what it tells */
  int64_t child_until_ns;
  trilha_periodic task;
};

static const char *const NAMES[ALERTS] = {"dead_letters", "cursor",       "store",         "outbox",
                                          "outbox_dead",  "outbox_quota", "outbox_outage", "health"};

/* What is not known ends nothing: an outbox that is away may still have dead letters. */
static void hear(alert *about, bool known, int64_t value) {
  if (value == 0 && !known) return;
  about->firing = value > 0;
  about->value = value;
}

static void look_at_quotas(trilha_alerts *a, const trilha_outboxes_standing *now) {
  int64_t now_ns = trilha_clock_monotonic_ns(), again_ms = a->quota_ms / SEEN_AGAIN_PART;
  if (again_ms < SEEN_AGAIN_MIN_MS) again_ms = SEEN_AGAIN_MIN_MS;
  bool goes_on = a->quota_seen_ns != 0 && (now_ns - a->quota_seen_ns) / 1000000 < again_ms;
  if (now->at_quota > 0) {
    if (!goes_on) a->quota_since_ns = now_ns;
    a->quota_seen_ns = now_ns;
    if ((now_ns - a->quota_since_ns) / 1000000 >= a->quota_ms) hear(&a->alerts[OUTBOX_QUOTA], true, now->at_quota);
  } else if (!goes_on) {
    hear(&a->alerts[OUTBOX_QUOTA], now->known, 0);
  }
}

/* For an alert that begins only when its cause has lasted. */
static void hear_lasting(alert *about, bool known, int64_t value, int64_t lasts_ms) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  if (value == 0 || about->seen_since_ns == 0) about->seen_since_ns = value == 0 ? 0 : now_ns;
  if (value == 0 || (now_ns - about->seen_since_ns) / 1000000 >= lasts_ms) hear(about, known, value);
}

/* The findings, counted for the alert that each belongs to. */
typedef struct census {
  int64_t values[ALERTS];
  bool log_unknown, outbox_unknown, topic_failing;
} census;

static bool is_overdue(trilha_text since) {
  int64_t since_us = 0;
  return trilha_timestamp_parse(since, &since_us) && (trilha_clock_wall_us() - since_us) / 1000 > TOPIC_OUTAGE_MS;
}

static void count_finding(census *c, const trilha_finding *f) {
  const bool of_log = f->about.source.data == NULL;
  const bool is_away = trilha_finding_is(f, "unreachable") || trilha_finding_is(f, "not_installed") ||
                       (!of_log && trilha_finding_is(f, "denied") && strcmp(f->check, "workers") == 0);
  /* A check that failed has a code and no kind. */
  if (is_away || f->level == TRILHA_FINDING_SKIPPED || (f->about.kind == NULL && f->about.code.data != NULL))
    *(of_log ? &c->log_unknown : &c->outbox_unknown) = true;
  c->outbox_unknown |= trilha_finding_is(f, "copy_held"); /* it stands for the inherited lanes' other findings */
  c->values[OUTBOX_DEAD] += f->about.dead;
  if (is_away)
    c->values[of_log ? STORE : OUTBOX]++;
  else if (trilha_finding_is(f, "dead_letters"))
    c->values[DEAD_LETTERS] += f->about.count;
  else if (trilha_finding_is(f, "cursor_invalid"))
    c->values[CURSOR] += f->about.count;
  else if (trilha_finding_is(f, "breaker_open") || trilha_finding_is(f, "tenant_failing"))
    c->values[OUTBOX_OUTAGE]++;
  else if (trilha_finding_is(f, "topic_failing"))
    c->topic_failing |= is_overdue(f->about.since);
  else if ((f->level == TRILHA_FINDING_PROBLEM && !trilha_finding_is(f, "lanes_dead")) || f->about.is_unknown)
    c->values[HEALTH]++;
}

static void look(trilha_alerts *a) {
  const trilha_outboxes_standing now = trilha_outboxes_stand(a->outboxes);
  trilha_picture picture = {0};
  const trilha_finding *finding;
  census c = {0};
  trilha_monitor_picture(a->monitor, &picture);
  for (size_t i = 0; (finding = trilha_picture_at(&picture, i)) != NULL; i++) count_finding(&c, finding);
  trilha_picture_done(&picture);
  if (c.topic_failing || now.head_age_us / 1000 <= TOPIC_OUTAGE_MS)
    a->topic_outage_until = trilha_deadline_in_ms(c.topic_failing ? TOPIC_OUTAGE_MS : 0);
  if (c.values[OUTBOX_OUTAGE] == 0) c.values[OUTBOX_OUTAGE] = !trilha_deadline_passed(a->topic_outage_until);
  hear_lasting(&a->alerts[STORE], true, c.values[STORE], STORE_LASTS_MS);
  hear_lasting(&a->alerts[OUTBOX], !c.outbox_unknown, c.values[OUTBOX], OUTBOX_LASTS_MS);
  hear_lasting(&a->alerts[HEALTH], !c.log_unknown && !c.outbox_unknown, c.values[HEALTH], a->health_ms);
  hear(&a->alerts[OUTBOX_DEAD], !c.outbox_unknown, c.values[OUTBOX_DEAD]);
  hear(&a->alerts[OUTBOX_OUTAGE], !c.outbox_unknown, c.values[OUTBOX_OUTAGE]);
  hear(&a->alerts[CURSOR], !c.log_unknown, c.values[CURSOR]);
  look_at_quotas(a, &now);
  if (c.log_unknown && c.values[DEAD_LETTERS] == 0) return;
  a->alerts[DEAD_LETTERS].firing = c.values[DEAD_LETTERS] >= a->alert_at;
  a->alerts[DEAD_LETTERS].value = c.values[DEAD_LETTERS];
}

static void name_alert(const trilha_alerts *a, trilha_fields *fields) {
  trilha_fields_string(fields, "alert", NAMES[a->about]);
  trilha_fields_string(fields, "state", a->alerts[a->about].told ? "firing" : "resolved");
}

static void told(const trilha_alerts *a) {
  trilha_fields fields = {0};
  name_alert(a, &fields);
  trilha_emit(a->diagnostics, TRILHA_INFO, "serve.alert_told", "the alert command was run", &fields);
}

/* By its exit status, -1 where it was ended; or it never ran: `error` says why. */
static void failed(trilha_alerts *a, int status, const trilha_error *error) {
  trilha_fields fields = {0};
  name_alert(a, &fields);
  if (error != NULL)
    trilha_fields_string(&fields, "error", error->text);
  else
    trilha_fields_i64(&fields, "status", status);
  trilha_emit(a->diagnostics, TRILHA_ERROR, "serve.alert_failed",
              "the alert command failed; it is run again in a minute", &fields);
  a->alerts[a->about].told = !a->alerts[a->about].told;
  a->alerts[a->about].again_ns = trilha_clock_monotonic_ns() + AGAIN_MS * INT64_C(1000000);
}

/* With its own process group, so that what it started ends with it; nothing of ours open but standard error. */
static int spawn(trilha_alerts *a, char **environment) {
  posix_spawn_file_actions_t files;
  posix_spawnattr_t attributes;
  sigset_t none, usual;
  sigemptyset(&none);
  sigemptyset(&usual);
  sigaddset(&usual, SIGPIPE);
  posix_spawn_file_actions_init(&files);
  posix_spawnattr_init(&attributes);
  posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  posix_spawn_file_actions_adddup2(&files, STDERR_FILENO, STDOUT_FILENO);
  posix_spawnattr_setsigmask(&attributes, &none);
  posix_spawnattr_setsigdefault(&attributes, &usual);
  posix_spawnattr_setpgroup(&attributes, 0);
  posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETPGROUP);
  int code = trilha_os_spawn(&a->child, a->argv, &files, &attributes, environment);
  posix_spawnattr_destroy(&attributes);
  posix_spawn_file_actions_destroy(&files);
  return code;
}

static void begin(trilha_alerts *a, size_t about) {
  alert *changed = &a->alerts[about];
  size_t inherited = 0;
  char variables[ENVIRONMENT_EXTRA][VARIABLE_SIZE];
  while (environ[inherited] != NULL) inherited++;
  char **environment = calloc(inherited + ENVIRONMENT_EXTRA + 1, sizeof *environment);
  if (environment == NULL) return; /* the next tick tries again */
  snprintf(variables[0], VARIABLE_SIZE, "TRILHA_ALERT=%s", NAMES[about]);
  snprintf(variables[1], VARIABLE_SIZE, "TRILHA_ALERT_STATE=%s", changed->firing ? "firing" : "resolved");
  snprintf(variables[2], VARIABLE_SIZE, "TRILHA_ALERT_VALUE=%lld", (long long)changed->value);
  snprintf(variables[3], VARIABLE_SIZE, "TRILHA_ALERT_AT=%lld", about == DEAD_LETTERS ? (long long)a->alert_at : 1LL);
  for (size_t i = 0; i < ENVIRONMENT_EXTRA; i++) environment[i] = variables[i];
  memcpy(environment + ENVIRONMENT_EXTRA, environ, inherited * sizeof *environment);
  a->about = about;
  changed->told = changed->firing;
  a->child_until_ns = trilha_clock_monotonic_ns() + RUN_MS * INT64_C(1000000);
  int code = spawn(a, environment);
  free(environment);
  if (code == 0) return;
  a->child = 0;
  trilha_error error = {0};
  trilha_error_set_errno(&error, TRILHA_IO, "COMMAND_FAILED", code, "cannot run %s", a->argv[0]);
  failed(a, -1, &error);
}

/* True while it runs. */
static bool attend(trilha_alerts *a) {
  int status = 0;
  if (a->child == 0) return false;
  if (trilha_clock_monotonic_ns() >= a->child_until_ns) kill(-a->child, SIGKILL);
  pid_t done = waitpid(a->child, &status, WNOHANG);
  if (done == 0 || (done < 0 && errno == EINTR)) return true;
  a->child = 0;
  if (done > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0)
    told(a);
  else
    failed(a, done > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : -1, NULL);
  return false;
}

static trilha_interval tick(void *user) {
  trilha_alerts *a = user;
  look(a);
  const bool is_busy = attend(a);
  for (size_t i = 0; i < ALERTS && !is_busy; i++) {
    alert *changed = &a->alerts[i];
    if (changed->firing == changed->told || trilha_clock_monotonic_ns() < changed->again_ns) continue;
    begin(a, i);
    break;
  }
  return (trilha_interval){.ms = TICK_MS};
}

static char **words_of(const trilha_text *words, size_t count) {
  char **argv = calloc(count + 1, sizeof *argv);
  for (size_t i = 0; argv != NULL && i < count; i++) {
    argv[i] = strndup(words[i].data, words[i].size);
    if (argv[i] != NULL) continue;
    while (i > 0) free(argv[--i]);
    free(argv);
    return NULL;
  }
  return argv;
}

trilha_status trilha_alerts_start(trilha_monitor *monitor, trilha_outboxes *outboxes, const trilha_config *config,
                                  const trilha_diagnostics *diagnostics, trilha_alerts **ret_alerts,
                                  trilha_error *err) {
  size_t count;
  const trilha_text *words = trilha_config_list(config, TRILHA_SETTING_ALERTS_COMMAND, &count);
  if (count == 0) return TRILHA_OK;
  trilha_alerts *a = calloc(1, sizeof *a);
  if (a == NULL) return trilha_error_no_memory(err);
  trilha_periodic_init(&a->task, tick, a);
  a->monitor = monitor;
  a->health_ms = trilha_config_number(config, TRILHA_SETTING_ALERTS_HEALTH_MS);
  a->outboxes = outboxes;
  a->quota_ms = trilha_config_number(config, TRILHA_SETTING_ALERTS_QUOTA_MS);
  a->diagnostics = diagnostics;
  a->alert_at = trilha_config_number(config, TRILHA_SETTING_DEAD_LETTERS_ALERT_AT);
  a->argv = words_of(words, count);
  trilha_status status = a->argv == NULL ? trilha_error_no_memory(err) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_periodic_start(&a->task, 0, "the alert command cannot be run", err);
  if (status == TRILHA_OK)
    *ret_alerts = a;
  else
    trilha_alerts_stop(a);
  return status;
}

void trilha_alerts_stop(trilha_alerts *a) {
  if (a == NULL) return;
  trilha_periodic_done(&a->task);
  if (a->child != 0) {
    kill(-a->child, SIGKILL);
    (void)!waitpid(a->child, NULL, 0);
  }
  for (size_t i = 0; a->argv != NULL && a->argv[i] != NULL; i++) free(a->argv[i]);
  free(a->argv);
  free(a);
}
