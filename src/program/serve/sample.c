/* serve: a look at the store every second, on a thread of its own, so that health and metrics answer at once whatever
 * the store does, and a scrape costs it nothing. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/idle.h"
#include "serve/serve_internal.h"
#include "trilha/audit.h"

enum { LOOK_MS = 1000, SIZES_MS = 5000, STALE_MS = 15000 };

typedef struct look {
  int64_t last_sequence;
  trilha_dead_letter_statistics *letters;
  trilha_consumer_states *consumers;
  trilha_restore_state restore;
} look;

static trilha_status look_at(trilha *handle, look *l, trilha_error *err) {
  trilha_status status = trilha_last_sequence(handle, &l->last_sequence, err);
  if (status == TRILHA_OK) status = trilha_dead_letter_stats(handle, &l->letters, err);
  if (status == TRILHA_OK) status = trilha_consumers_list(handle, (trilha_text){NULL, 0}, &l->consumers, err);
  if (status == TRILHA_OK) status = trilha_serve_restore_of_log(handle, &l->restore, err);
  return status;
}

static trilha_sample_colony *colony_of(trilha_sample *sample, const char *name) {
  for (size_t i = 0; i < sample->colony_count; i++)
    if (strcmp(sample->colonies[i].name, name) == 0) return &sample->colonies[i];
  if (sample->colony_count == TRILHA_SERVE_COLONIES_MAX) return NULL;
  char *copy = strdup(name);
  if (copy == NULL) return NULL;
  sample->colonies[sample->colony_count] = (trilha_sample_colony){.name = copy};
  return &sample->colonies[sample->colony_count++];
}

/* A colony that is not among the pending any more has none left. */
static void keep(trilha_sample *sample, look *l) {
  for (size_t i = 0; i < sample->colony_count; i++) sample->colonies[i].pending = 0;
  for (size_t i = 0; i < l->letters->count; i++) {
    trilha_sample_colony *colony = colony_of(sample, l->letters->pendentes_por_colonia[i].colonia);
    if (colony != NULL) colony->pending = l->letters->pendentes_por_colonia[i].pendentes;
  }
  for (size_t i = 0; i < l->consumers->count; i++) (void)colony_of(sample, l->consumers->items[i].colonia);
  sample->pending_total = l->letters->total_pendentes;
  sample->last_sequence = l->last_sequence;
  sample->restore = l->restore;
  trilha_consumer_states *old = sample->consumers;
  sample->consumers = l->consumers;
  l->consumers = old;
}

/* A colony's lag is that of its slowest cursor. */
static void add_to_history(trilha_sample *sample) {
  trilha_history *history = &sample->history;
  if (!trilha_history_begin(history) || !sample->up) return;
  /* A jump leaves a gap in this series, so that nobody computes a rate across it. */
  const int64_t jump = sample->restore.next_sequence, before = sample->history_sequence;
  if (before == 0 || before >= jump || sample->last_sequence < jump)
    trilha_history_set(history, "last_sequence", NULL, sample->last_sequence);
  sample->history_sequence = sample->last_sequence;
  trilha_history_set(history, "dead_letters", NULL, sample->pending_total);
  for (size_t i = 0; i < sample->colony_count; i++)
    trilha_history_set(history, "dead_letters", sample->colonies[i].name, sample->colonies[i].pending);
  for (size_t i = 0; i < sample->consumers->count; i++) {
    const trilha_consumer_state *state = &sample->consumers->items[i];
    if (state->lag_events < 0) continue;
    trilha_history_set(history, "lag_events", state->colonia, state->lag_events);
    trilha_history_set(history, "lag_seconds", state->colonia, state->lag_seconds);
  }
}

/* --- the trail (field report G7) ---------------------------------------------------------------------------------- */

/* The last one is what a commit that the disk did not take looks like where nobody can tell how far it came. */
static bool took_no_more(const trilha_error *error) {
  return strcmp(error->code, "STORE_FULL") == 0 || strcmp(error->code, "STORE_IO") == 0 ||
         strcmp(error->code, "STORE_COMMIT_UNKNOWN") == 0;
}

void trilha_sample_heard(trilha_sample *sample, const trilha_error *error) {
  if (!took_no_more(error)) return;
  pthread_mutex_lock(&sample->mutex);
  memcpy(sample->trail_code, error->code, sizeof sample->trail_code);
  pthread_mutex_unlock(&sample->mutex);
}

static trilha_status write_row(trilha_sample *sample, trilha_text action, const char *code, trilha_error *err) {
  const trilha_audit_pair pairs[] = {{"error", trilha_text_of(code)}};
  const trilha_audit_entry entry = {.entity = TRILHA_TEXT("audit-log"),
                                    .entity_id = TRILHA_TEXT("serve"),
                                    .change_type = TRILHA_TEXT("Updated"),
                                    .action = action,
                                    .user = TRILHA_TEXT("trilha serve"),
                                    .pairs = pairs,
                                    .pair_count = 1};
  return trilha_audit_write(sample->handle, &entry, err);
}

void trilha_sample_heard_of_source(trilha_sample *sample, const trilha_error *error) {
  if (!took_no_more(error)) return;
  pthread_mutex_lock(&sample->mutex);
  int64_t now_ns = trilha_clock_monotonic_ns();
  bool due = sample->trail_code[0] == '\0' && now_ns >= sample->probe_ns;
  if (due) sample->probe_ns = now_ns + TRILHA_SERVE_PROBE_MS * INT64_C(1000000);
  pthread_mutex_unlock(&sample->mutex);
  trilha_error own = {0};
  if (due && write_row(sample, TRILHA_TEXT("trilha.audit-log.probed"), error->code, &own) != TRILHA_OK)
    trilha_sample_heard(sample, &own);
}

/* The row that shows that rows can be written again is the one that tells of it. */
static void try_trail(trilha_sample *sample) {
  char code[TRILHA_ERROR_CODE_MAX];
  pthread_mutex_lock(&sample->mutex);
  memcpy(code, sample->trail_code, sizeof code);
  pthread_mutex_unlock(&sample->mutex);
  if (code[0] == '\0' || write_row(sample, TRILHA_TEXT("trilha.audit-log.restored"), code, NULL) != TRILHA_OK) return;
  pthread_mutex_lock(&sample->mutex);
  sample->trail_code[0] = '\0';
  sample->probe_ns = 0;
  pthread_mutex_unlock(&sample->mutex);
}

static trilha_interval look_once(void *user) {
  trilha_sample *sample = user;
  look l = {0};
  trilha_error error = {0};
  trilha_status status = look_at(sample->handle, &l, &error);
  if (status == TRILHA_OK) try_trail(sample);
  trilha_serve_storage log = {0};
  const bool sized = status == TRILHA_OK && trilha_deadline_passed(sample->log_due) &&
                     trilha_serve_storage_read(sample->handle, &log, NULL) == TRILHA_OK;
  if (sized) sample->log_due = trilha_deadline_in_ms(SIZES_MS);
  pthread_mutex_lock(&sample->mutex);
  if (sized) sample->log = log;
  sample->up = status == TRILHA_OK;
  sample->looked_ns = trilha_clock_monotonic_ns();
  sample->error = error;
  if (sample->up) keep(sample, &l);
  add_to_history(sample);
  const bool is_ready = trilha_sample_is_ready(sample);
  pthread_mutex_unlock(&sample->mutex);
  trilha_dead_letter_statistics_free(l.letters);
  trilha_consumer_states_free(l.consumers);
  return (trilha_interval){.ms = is_ready ? trilha_idle_poll_ms(LOOK_MS) : LOOK_MS};
}

trilha_status trilha_sample_start(trilha_sample *sample, trilha *handle, trilha_error *err) {
  pthread_mutex_init(&sample->mutex, NULL);
  trilha_periodic_init(&sample->task, look_once, sample);
  sample->handle = handle;
  sample->colonies = calloc(TRILHA_SERVE_COLONIES_MAX, sizeof *sample->colonies);
  if (sample->colonies == NULL) return trilha_error_no_memory(err);
  if (handle == NULL) return TRILHA_OK;
  return trilha_periodic_start(&sample->task, 0, "the store cannot be monitored", err);
}

void trilha_sample_stop(trilha_sample *sample) {
  if (sample->task.run == NULL) return;
  trilha_periodic_done(&sample->task);
  for (size_t i = 0; i < sample->colony_count; i++) free(sample->colonies[i].name);
  free(sample->colonies);
  trilha_history_done(&sample->history);
  trilha_consumer_states_free(sample->consumers);
  pthread_mutex_destroy(&sample->mutex);
}

bool trilha_sample_is_up(const trilha_sample *sample) {
  return sample->up &&
         trilha_clock_monotonic_ns() - sample->looked_ns < (STALE_MS + trilha_idle_poll_ms(0)) * INT64_C(1000000);
}

bool trilha_sample_is_ready(const trilha_sample *sample) {
  return trilha_sample_is_up(sample) && sample->trail_code[0] == '\0' && !sample->restore.in_progress;
}
