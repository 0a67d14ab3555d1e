/* serve/history: recent samples of gauges. */
#include "serve/history.h"

#include <stdlib.h>

#include "base/clock.h"
#include "view/object.h"

enum { STEP_MS = 5000 };
static const int64_t GAP = INT64_MIN;

struct trilha_series {
  trilha_series *next;
  const char *name; /* a constant */
  char *of;
  int64_t values[TRILHA_HISTORY_SAMPLES_MAX];
};

static size_t slot_of(size_t sample) {
  return sample % TRILHA_HISTORY_SAMPLES_MAX;
}

bool trilha_history_begin(trilha_history *history) {
  const int64_t now_ns = trilha_clock_monotonic_ns();
  if (history->samples > 0 && now_ns - history->begun_ns < STEP_MS * INT64_C(1000000)) return false;
  const size_t slot = slot_of(history->samples++);
  history->begun_ns = now_ns;
  history->times_us[slot] = trilha_clock_wall_us() / 1000 * 1000;
  for (trilha_series *s = history->first; s != NULL; s = s->next) s->values[slot] = GAP;
  return true;
}

static trilha_series *add_series(trilha_history *history, const char *name, const char *of) {
  if (history->series_count == TRILHA_HISTORY_SERIES_MAX) return NULL;
  trilha_series *s = calloc(1, sizeof *s);
  if (s == NULL) return NULL;
  s->name = name;
  s->of = of == NULL ? NULL : strdup(of);
  if (of != NULL && s->of == NULL) {
    free(s);
    return NULL;
  }
  for (size_t i = 0; i < TRILHA_HISTORY_SAMPLES_MAX; i++) s->values[i] = GAP;
  *(history->last == NULL ? &history->first : &history->last->next) = s;
  history->last = s;
  history->series_count++;
  return s;
}

static bool is_series(const trilha_series *s, const char *name, const char *of) {
  return strcmp(s->name, name) == 0 && (s->of == NULL || of == NULL ? s->of == of : strcmp(s->of, of) == 0);
}

void trilha_history_set(trilha_history *history, const char *name, const char *of, int64_t value) {
  trilha_series *s = history->first;
  while (s != NULL && !is_series(s, name, of)) s = s->next;
  if (s == NULL) s = add_series(history, name, of);
  if (s == NULL) return;
  int64_t *kept = &s->values[slot_of(history->samples - 1)];
  if (value > *kept) *kept = value;
}

static void write_series(trilha_buffer *out, const trilha_series *s, size_t from, size_t to) {
  trilha_json_put_string(out, "name", s->name);
  trilha_json_put_string(out, "of", s->of);
  trilha_json_open_array(out, "values");
  for (size_t i = from; i < to; i++) {
    if (i > from) trilha_buffer_add_char(out, ',');
    if (s->values[slot_of(i)] == GAP)
      trilha_buffer_add_string(out, "null");
    else
      trilha_buffer_add_i64(out, s->values[slot_of(i)]);
  }
  trilha_json_close_array(out);
}

void trilha_history_write(const trilha_history *history, size_t points, trilha_buffer *out) {
  if (points > TRILHA_HISTORY_SAMPLES_MAX) points = TRILHA_HISTORY_SAMPLES_MAX;
  const size_t from = history->samples > points ? history->samples - points : 0;
  trilha_json_open_array(out, "times");
  for (size_t i = from; i < history->samples; i++) {
    char time[TRILHA_TIMESTAMP_SIZE];
    trilha_timestamp_format(history->times_us[slot_of(i)], time);
    trilha_json_put_item(out, trilha_text_of(time));
  }
  trilha_json_close_array(out);
  trilha_json_open_array(out, "series");
  for (const trilha_series *s = history->first; s != NULL; s = s->next)
    TRILHA_JSON_PUT_OBJECT(out, write_series, s, from, history->samples);
  trilha_json_close_array(out);
}

void trilha_history_done(trilha_history *history) {
  for (trilha_series *s = history->first, *next; s != NULL; s = next) {
    next = s->next;
    free(s->of);
    free(s);
  }
  *history = (trilha_history){0};
}
