/* telemetry: the inside of the room. Room: telemetry. */
#ifndef TRILHA_TELEMETRY_TELEMETRY_INTERNAL_H
#define TRILHA_TELEMETRY_TELEMETRY_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "telemetry/telemetry.h"

/* Written by one thread at a time, read by any: relaxed loads and stores, no locked instruction. */
struct trilha_meter {
  struct trilha_meter *next;
  struct trilha_metered {
    _Atomic uint64_t buckets[TRILHA_DURATION_BUCKETS + 1], sum_ns;
  } outcomes[2]; /* failures, successes */
  char name[TRILHA_SPAN_TEXT_BYTES_MAX + 1];
};

struct trilha_telemetry {
  trilha_sampler sampler; /* constant once spans begin */
  pthread_mutex_t mutex;  /* guards everything below; held for a few instructions at a time */
  pthread_cond_t changed; /* the exporter has something to look at */
  bool ending;
  size_t wanted; /* spans that the exporter waits for; 0: it does not wait */
  trilha_ended_span **ring;
  size_t capacity, first, count;
  trilha_measurements measured; /* without what the meters hold */
  trilha_meter *meters;
};

/* At most `max` bytes, not inside a character. */
trilha_text trilha_cut(trilha_text text, size_t max);

#endif
