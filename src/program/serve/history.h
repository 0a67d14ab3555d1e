/* serve/history: recent samples of gauges, kept in memory for plots. Its owner serialises the calls. */
#ifndef TRILHA_SERVE_HISTORY_H
#define TRILHA_SERVE_HISTORY_H

#include "base/text.h"

enum {
  TRILHA_HISTORY_SAMPLES_MAX = 720, /* an hour at one sample every five seconds */
  TRILHA_HISTORY_SERIES_MAX = 700   /* ten gauges for each of 63 destinations, and those of the source */
};

typedef struct trilha_series trilha_series;
/* Zero-initialise. */
typedef struct trilha_history {
  int64_t times_us[TRILHA_HISTORY_SAMPLES_MAX]; /* a ring */
  size_t samples;                               /* ever begun */
  int64_t begun_ns;                             /* of the newest, by the monotonic clock */
  trilha_series *first, *last;
  size_t series_count;
} trilha_history;

/* Begins a sample in which every series has a gap. Returns false, and does nothing, within five seconds of the last. */
bool trilha_history_begin(trilha_history *history);
/* Sets a value of the current sample; of several for one series the largest is kept. `name` is a constant, and `of` may
 * be NULL. A new series beyond the limit or without memory is not kept. */
void trilha_history_set(trilha_history *history, const char *name, const char *of, int64_t value);
/* Adds the members `times` and `series`, with the newest `points` samples. */
void trilha_history_write(const trilha_history *history, size_t points, trilha_buffer *out);
void trilha_history_done(trilha_history *history);

#endif
