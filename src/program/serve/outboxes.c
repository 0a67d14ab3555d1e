/* serve/outboxes: the gauges and health checks of the registered outboxes, read on a thread of its own, so that a
 * scrape costs them nothing and an unreachable database delays no request. Their cost grows with the lanes that have
 * work, and so does the pause between two rounds. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "json/json.h"
#include "serve/serve_internal.h"
#include "view/metrics.h"
#include "view/object.h"

enum { LOCK_TIMEOUT_MS = 5000, STALE_MS = 60000, HANGS_MS = 1000, GAUGES_MAX = 2000 };

typedef struct gauge {
  char *name, *label, *tenant; /* label and tenant may be NULL */
  int64_t value;
} gauge;

typedef struct look {
  gauge *gauges;
  size_t count, room;
  trilha_picture picture;
} look;

typedef struct watched {
  char *name, *url, *schema; /* schema may be NULL */
  trilha_outbox *outbox;     /* the thread's own; NULL: not open */
  look last;                 /* under the mutex, as what follows */
  bool up;
  bool reachable;          /* also if this login may not read the gauges */
  bool hangs;              /* the thread's own: the last check failed, and slowly */
  int64_t looked_ns;       /* 0: never yet */
  trilha_picture database; /* of its server, unless the log or an earlier source has the same */
  int64_t database_ns;     /* the thread's own: when that was checked; 0: it is due */
  char code[TRILHA_ERROR_CODE_MAX];
  trilha_history history;
} watched;

struct trilha_outboxes {
  watched *sources;
  size_t count;
  pthread_mutex_t mutex; /* what the sources say so */
  bool tenants;
  int64_t checked_ns; /* when the last round that finished began */
  trilha_monitor *monitor;
  trilha_periodic task;
  pthread_mutex_t round_mutex; /* held during a round, and to replace the sources; taken before `mutex` */
  atomic_bool replacing;       /* a reload waits for round_mutex */
};

/* --- looking ----------------------------------------------------------------------------------------------------- */

static void look_free(look *l) {
  for (size_t i = 0; i < l->count; i++) {
    free(l->gauges[i].name);
    free(l->gauges[i].label);
    free(l->gauges[i].tenant);
  }
  free(l->gauges);
  trilha_picture_done(&l->picture);
  *l = (look){0};
}

static char *copy(trilha_text text) {
  return text.data == NULL ? NULL : strndup(text.data, text.size);
}

static trilha_status keep(void *user, const trilha_outbox_gauge *g) {
  look *l = user;
  if (l->count == GAUGES_MAX) return TRILHA_OK;
  if (l->count == l->room) {
    size_t room = l->room == 0 ? 64 : 2 * l->room;
    gauge *more = realloc(l->gauges, room * sizeof *more);
    if (more == NULL) return TRILHA_NO_MEMORY;
    l->gauges = more;
    l->room = room;
  }
  gauge *kept = &l->gauges[l->count++];
  *kept = (gauge){.name = copy(g->name), .label = copy(g->label), .tenant = copy(g->tenant), .value = g->value};
  bool failed = kept->name == NULL || (g->label.data != NULL && kept->label == NULL) ||
                (g->tenant.data != NULL && kept->tenant == NULL);
  return failed ? TRILHA_NO_MEMORY : TRILHA_OK;
}

static trilha_status read_gauges(watched *w, look *l, trilha_error *err) {
  const trilha_outbox_options where = {.url = w->url, .schema = w->schema, .lock_timeout_ms = LOCK_TIMEOUT_MS};
  trilha_status status = w->outbox == NULL ? trilha_outbox_open(&where, &w->outbox, err) : TRILHA_OK;
  if (status == TRILHA_OK) status = trilha_outbox_check_schema(w->outbox, err);
  if (status == TRILHA_OK) status = trilha_metrics_read_outbox(w->outbox, keep, l, err);
  return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : status;
}

/* During a reload the round's configuration may lack the source. */
static trilha_doctor_outbox declared_as(const trilha_round *round, const watched *w) {
  const trilha_doctor_declared *declared = &round->options->declared;
  for (size_t i = 0; i < declared->outbox_count; i++)
    if (strcmp(declared->outboxes[i].name, w->name) == 0 && strcmp(declared->outboxes[i].url, w->url) == 0)
      return declared->outboxes[i];
  return (trilha_doctor_outbox){.name = w->name, .url = w->url, .schema = w->schema, .is_declared = true};
}

static bool shares_database(const trilha_outboxes *all, const trilha_round *round, const watched *w) {
  for (const watched *earlier = all->sources; earlier < w; earlier++)
    if (strcmp(earlier->url, w->url) == 0) return true;
  return round->options->log != NULL && round->options->store_url != NULL &&
         strcmp(round->options->store_url, w->url) == 0;
}

static void check_database(trilha_outboxes *all, trilha_round *round, watched *w, bool reachable) {
  const trilha_doctor_outbox where = declared_as(round, w);
  trilha_picture fresh = {0};
  if (shares_database(all, round, w) || (reachable && !trilha_monitor_database_due(all->monitor, w->database_ns)))
    return;
  round->options->user = &fresh;
  if (reachable) trilha_doctor_run_database(round->options, &where);
  w->database_ns = reachable && fresh.tally.problems == 0 ? round->began_ns : 0;
  pthread_mutex_lock(&all->mutex);
  trilha_picture old = w->database;
  w->database = fresh;
  pthread_mutex_unlock(&all->mutex);
  trilha_picture_done(&old);
}

static void add_to_history(watched *w) {
  static const char *const plotted[] = {
      "backlog",         "head_age_us", "ready",       "waiting",      "held",    "leased",
      "expired",         "dead",        "behind_dead", "breaker_open", "workers", "workers_silent",
      "inbox_conflicts", "sent",        "failed",      "dead_letters"};
  if (!trilha_history_begin(&w->history) || !w->up) return;
  for (const gauge *g = w->last.gauges; g < w->last.gauges + w->last.count; g++)
    for (size_t i = 0; i < sizeof plotted / sizeof plotted[0]; i++)
      if (strcmp(g->name, plotted[i]) == 0) trilha_history_set(&w->history, plotted[i], g->label, g->value);
}

/* Returns whether the outbox answered. */
static bool look_once(trilha_outboxes *all, trilha_round *round, watched *w) {
  const trilha_doctor_outbox where = declared_as(round, w);
  look fresh = {0};
  trilha_error error = {0};
  const trilha_status status = read_gauges(w, &fresh, &error);
  /* The checks report for themselves what this login may not read. */
  const bool reachable = status == TRILHA_OK || (status == TRILHA_DENIED && w->outbox != NULL);
  round->options->user = &fresh.picture;
  trilha_doctor_run_outbox(round->options, &where, w->outbox, reachable ? &(trilha_error){0} : &error);
  check_database(all, round, w, reachable);
  pthread_mutex_lock(&all->mutex);
  w->up = status == TRILHA_OK;
  w->reachable = reachable;
  w->looked_ns = trilha_clock_monotonic_ns();
  memcpy(w->code, error.code, sizeof w->code);
  look old = w->last;
  w->last = fresh;
  add_to_history(w);
  pthread_mutex_unlock(&all->mutex);
  look_free(&old);
  return reachable;
}

/* Returns the time that it worked. Waiting for an unreachable outbox is none, or the others would go stale. */
static int64_t check_timed(trilha_outboxes *all, trilha_round *round, watched *w) {
  const int64_t began_ns = trilha_clock_monotonic_ns();
  const bool reachable = look_once(all, round, w);
  const int64_t took_ns = trilha_clock_monotonic_ns() - began_ns;
  w->hangs = !reachable && took_ns > HANGS_MS * INT64_C(1000000);
  return reachable ? took_ns : 0;
}

/* Of those that hang and were not tried in this round, the one that has waited longest. */
static watched *next_hanging(const trilha_outboxes *all, const trilha_round *round) {
  watched *next = NULL;
  for (watched *w = all->sources; w < all->sources + all->count; w++)
    if (w->hangs && w->looked_ns < round->began_ns && (next == NULL || w->looked_ns < next->looked_ns)) next = w;
  return next;
}

static bool is_interrupted(const trilha_outboxes *all) {
  return atomic_load(&all->task.stopping) || atomic_load(&all->replacing);
}

/* Outboxes that are known to hang take turns, so that together they cost a round one timeout. */
static trilha_interval look_at_all(void *user) {
  trilha_outboxes *all = user;
  trilha_round round;
  int64_t took_ns = 0;
  pthread_mutex_lock(&all->round_mutex);
  const bool ready = trilha_round_init(&round, all->monitor, NULL) == TRILHA_OK;
  for (size_t i = 0; ready && i < all->count && !is_interrupted(all); i++)
    if (!all->sources[i].hangs) took_ns += check_timed(all, &round, &all->sources[i]);
  while (ready && !is_interrupted(all)) {
    watched *w = next_hanging(all, &round);
    if (w != NULL) took_ns += check_timed(all, &round, w);
    if (w == NULL || w->hangs) break;
  }
  pthread_mutex_lock(&all->mutex);
  if (ready && !is_interrupted(all)) all->checked_ns = round.began_ns;
  pthread_mutex_unlock(&all->mutex);
  trilha_round_done(&round);
  pthread_mutex_unlock(&all->round_mutex);
  return trilha_monitor_interval(took_ns);
}

void trilha_outboxes_wake(trilha_outboxes *all) {
  trilha_periodic_wake(&all->task, false);
}

bool trilha_outboxes_checked_since(trilha_outboxes *all, int64_t since_ns) {
  pthread_mutex_lock(&all->mutex);
  const bool checked = all->checked_ns >= since_ns;
  pthread_mutex_unlock(&all->mutex);
  return checked;
}

/* --- beginning and ending ---------------------------------------------------------------------------------------- */

static bool copy_sources(trilha_outboxes *all, const trilha_config_source *sources, size_t count) {
  all->sources = calloc(count + 1, sizeof *all->sources);
  if (all->sources == NULL) return false;
  all->count = count;
  for (size_t i = 0; i < count; i++) {
    watched *w = &all->sources[i];
    *w = (watched){.name = copy(sources[i].name), .url = copy(sources[i].store), .schema = copy(sources[i].schema)};
    if (w->name == NULL || w->url == NULL || (sources[i].schema.data != NULL && w->schema == NULL)) return false;
  }
  return true;
}

trilha_status trilha_outboxes_start(const trilha_config *config, trilha_monitor *monitor,
                                    trilha_outboxes **ret_outboxes, trilha_error *err) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  trilha_outboxes *all = calloc(1, sizeof *all);
  if (all == NULL) return trilha_error_no_memory(err);
  pthread_mutex_init(&all->mutex, NULL);
  pthread_mutex_init(&all->round_mutex, NULL);
  trilha_periodic_init(&all->task, look_at_all, all);
  all->monitor = monitor;
  all->tenants = trilha_text_is(trilha_config_text(config, TRILHA_SETTING_STATUS_TENANT_METRICS), "true");
  trilha_status status = copy_sources(all, sources, count) ? TRILHA_OK : trilha_error_no_memory(err);
  if (status == TRILHA_OK) status = trilha_periodic_start(&all->task, 0, "the outboxes cannot be monitored", err);
  if (status == TRILHA_OK)
    *ret_outboxes = all;
  else
    trilha_outboxes_stop(all);
  return status;
}

static void free_sources(trilha_outboxes *all) {
  for (size_t i = 0; i < all->count; i++) {
    watched *w = &all->sources[i];
    trilha_outbox_close(w->outbox);
    look_free(&w->last);
    trilha_picture_done(&w->database);
    trilha_history_done(&w->history);
    free(w->name);
    free(w->url);
    free(w->schema);
  }
  free(all->sources);
}

trilha_status trilha_outboxes_replace(trilha_outboxes *all, const trilha_config *config, trilha_error *err) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  bool same = count == all->count;
  for (size_t i = 0; same && i < count; i++)
    same = trilha_text_is(sources[i].name, all->sources[i].name) &&
           trilha_text_is(sources[i].store, all->sources[i].url) &&
           trilha_text_equal(sources[i].schema, trilha_text_of(all->sources[i].schema));
  if (same) return TRILHA_OK;
  trilha_outboxes fresh = {0};
  if (!copy_sources(&fresh, sources, count)) {
    free_sources(&fresh);
    return trilha_error_no_memory(err);
  }
  /* The thread stays, because the system might refuse a new one. */
  atomic_store(&all->replacing, true);
  pthread_mutex_lock(&all->round_mutex);
  pthread_mutex_lock(&all->mutex);
  trilha_outboxes old = {.sources = all->sources, .count = all->count};
  all->sources = fresh.sources;
  all->count = count;
  pthread_mutex_unlock(&all->mutex);
  free_sources(&old);
  atomic_store(&all->replacing, false);
  pthread_mutex_unlock(&all->round_mutex);
  trilha_periodic_wake(&all->task, true);
  return TRILHA_OK;
}

void trilha_outboxes_stop(trilha_outboxes *all) {
  if (all == NULL) return;
  trilha_periodic_done(&all->task);
  free_sources(all);
  pthread_mutex_destroy(&all->round_mutex);
  pthread_mutex_destroy(&all->mutex);
  free(all);
}

/* --- telling ----------------------------------------------------------------------------------------------------- */

static bool is_recent(const watched *w) {
  return trilha_clock_monotonic_ns() - w->looked_ns < STALE_MS * INT64_C(1000000);
}

static bool is_up(const watched *w) {
  return w->up && is_recent(w);
}

static int64_t sum_of(const watched *w, const char *name) {
  int64_t sum = 0;
  for (size_t i = 0; i < w->last.count; i++)
    if (strcmp(w->last.gauges[i].name, name) == 0) sum += w->last.gauges[i].value;
  return sum;
}

static int64_t largest_of(const watched *w, const char *name, const char *label, int64_t largest) {
  for (const gauge *g = w->last.gauges; g < w->last.gauges + w->last.count; g++)
    if (strcmp(g->name, name) == 0 && g->value > largest &&
        (label == NULL || (g->label != NULL && strcmp(g->label, label) == 0)))
      largest = g->value;
  return largest;
}

trilha_outboxes_standing trilha_outboxes_stand(trilha_outboxes *all) {
  trilha_outboxes_standing standing = {.known = true};
  if (all == NULL) return standing;
  pthread_mutex_lock(&all->mutex);
  for (size_t i = 0; i < all->count; i++) {
    const watched *w = &all->sources[i];
    bool up = is_up(w);
    standing.known = standing.known && up;
    standing.any_reachable = standing.any_reachable || (w->reachable && is_recent(w));
    standing.outdated = standing.outdated || strcmp(w->code, "OUTBOX_OUTDATED") == 0;
    if (!up) continue;
    standing.restoring = standing.restoring || sum_of(w, "restore_in_progress") > 0;
    standing.head_age_us = largest_of(w, "head_age_us", NULL, standing.head_age_us);
    standing.at_quota += sum_of(w, "tenants_at_quota");
  }
  pthread_mutex_unlock(&all->mutex);
  return standing;
}

/* An old failure still counts, and an old success does not. */
void trilha_outboxes_picture(trilha_outboxes *all, trilha_text name, trilha_picture *picture) {
  const trilha_doctor_options options = {.visit = trilha_picture_add, .user = picture};
  bool found = name.data == NULL;
  pthread_mutex_lock(&all->mutex);
  for (const watched *w = all->sources; w < all->sources + all->count; w++) {
    if (name.data != NULL && !trilha_text_is(name, w->name)) continue;
    found = true;
    trilha_picture_merge(picture, &w->last.picture);
    trilha_picture_merge(picture, &w->database);
    if (w->looked_ns == 0 || (w->up && !is_up(w)))
      trilha_doctor_run_failure(&options, &(trilha_doctor_outbox){.name = w->name, .is_declared = true}, NULL);
  }
  pthread_mutex_unlock(&all->mutex);
  if (!found)
    trilha_doctor_run_failure(&options, &(trilha_doctor_outbox){.name = name.data, .is_declared = true}, NULL);
}

static void write_destination(trilha_buffer *out, const watched *w, const char *destination) {
  static const char *const names[] = {"backlog", "head_age_us", "ready", "leased", "waiting", "held", "dead"};
  trilha_json_put_string(out, "destination", destination);
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
    trilha_json_put_number(out, names[i], largest_of(w, names[i], destination, 0));
}

void trilha_outboxes_write_destinations(trilha_outboxes *all, trilha_text name, trilha_buffer *out) {
  static const watched unknown = {0};
  const watched *w = &unknown;
  pthread_mutex_lock(&all->mutex);
  for (size_t i = 0; i < all->count; i++)
    if (trilha_text_is(name, all->sources[i].name)) w = &all->sources[i];
  const bool up = is_up(w);
  trilha_json_put_bool(out, "up", up);
  trilha_json_put_string(out, "error", w->up || w->code[0] == '\0' ? NULL : w->code);
  trilha_json_open_array(out, "destinations");
  for (size_t i = 0; up && i < w->last.count; i++)
    if (strcmp(w->last.gauges[i].name, "backlog") == 0 && w->last.gauges[i].label != NULL)
      TRILHA_JSON_PUT_OBJECT(out, write_destination, w, w->last.gauges[i].label);
  trilha_json_close_array(out);
  pthread_mutex_unlock(&all->mutex);
}

static void write_sample(const watched *w, const trilha_metric *m, const gauge *g, trilha_buffer *out) {
  trilha_buffer_add_format(out, "%s{", m->name);
  trilha_metrics_label(out, "source", w->name);
  if (m->label != NULL) trilha_buffer_add_char(out, ',');
  if (m->label != NULL) trilha_metrics_label(out, m->label, g->label);
  if (g->tenant != NULL) trilha_buffer_add_char(out, ',');
  if (g->tenant != NULL) trilha_metrics_label(out, "tenant", g->tenant);
  trilha_buffer_add_string(out, "} ");
  trilha_metric_write_value(out, m, g->value);
  trilha_buffer_add_char(out, '\n');
}

static void write_samples(const trilha_outboxes *all, const trilha_metric *m, trilha_buffer *out) {
  for (size_t i = 0; i < all->count; i++) {
    const watched *w = &all->sources[i];
    for (size_t k = 0; is_up(w) && k < w->last.count; k++)
      if (strcmp(w->last.gauges[k].name, m->gauge) == 0) write_sample(w, m, &w->last.gauges[k], out);
  }
}

static void write_up(const trilha_outboxes *all, trilha_buffer *out) {
  for (size_t i = 0; i < all->count; i++) {
    trilha_buffer_add_string(out, "trilha_outbox_up{");
    trilha_metrics_label(out, "source", all->sources[i].name);
    trilha_buffer_add_format(out, "} %d\n", is_up(&all->sources[i]) ? 1 : 0);
  }
}

/* An outbox that cannot be reached has no numbers: a gauge that says 0 then would hide what waits. */
void trilha_outboxes_write_metrics(trilha_outboxes *all, trilha_buffer *out) {
  if (all != NULL) pthread_mutex_lock(&all->mutex);
  trilha_metrics_head(out, "trilha_outbox_up", "gauge", "Whether the last check of a registered outbox succeeded.");
  if (all != NULL) write_up(all, out);
  for (const trilha_metric *m = trilha_outbox_metrics; m->name != NULL; m++) {
    if (m->tenants && (all == NULL || !all->tenants)) continue;
    trilha_metrics_head(out, m->name, m->type, m->help);
    if (all != NULL) write_samples(all, m, out);
  }
  if (all != NULL) pthread_mutex_unlock(&all->mutex);
}

static void write_source(const watched *w, trilha_buffer *out) {
  bool up = is_up(w);
  trilha_json_open(out);
  trilha_json_put_string(out, "source", w->name);
  trilha_json_put_bool(out, "ready", up);
  trilha_json_put_string(out, "error", up || w->code[0] == '\0' ? NULL : w->code);
  trilha_json_open_array(out, "gauges");
  for (size_t i = 0; up && i < w->last.count; i++) {
    const gauge *g = &w->last.gauges[i];
    trilha_json_open(out);
    trilha_json_put_string(out, "name", g->name);
    trilha_json_put_string(out, "of", g->label);
    if (g->tenant != NULL) trilha_json_put_string(out, "tenant", g->tenant);
    trilha_json_put_number(out, "value", g->value);
    trilha_json_close(out);
  }
  trilha_view_close_list(out);
}

bool trilha_outboxes_write_history(trilha_outboxes *all, trilha_text name, size_t points, trilha_buffer *out) {
  const watched *w = NULL;
  pthread_mutex_lock(&all->mutex);
  for (size_t i = 0; i < all->count; i++)
    if (trilha_text_is(name, all->sources[i].name)) w = &all->sources[i];
  if (w != NULL) {
    trilha_json_open(out);
    trilha_json_put_bool(out, "up", is_up(w));
    trilha_json_put_string(out, "error", w->up || w->code[0] == '\0' ? NULL : w->code);
    trilha_history_write(&w->history, points, out);
    trilha_json_close(out);
  }
  pthread_mutex_unlock(&all->mutex);
  return w != NULL;
}

void trilha_outboxes_write_status(trilha_outboxes *all, trilha_buffer *out) {
  trilha_json_open_array(out, "outboxes");
  if (all != NULL) {
    pthread_mutex_lock(&all->mutex);
    for (size_t i = 0; i < all->count; i++) write_source(&all->sources[i], out);
    pthread_mutex_unlock(&all->mutex);
  }
  trilha_json_close_array(out);
}
