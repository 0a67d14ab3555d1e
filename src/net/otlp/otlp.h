/* otlp: sends what `telemetry` holds to an OpenTelemetry collector: OTLP/HTTP 1.x as JSON or Protocol Buffers. Room:
 * otlp. Corridor.
 *
 * One thread of its own a handle. It takes spans in batches and reads the numbers once an interval; what a collector
 * asks to have repeated is repeated with growing pauses, and given up after TRILHA_OTLP_TRIES_MAX. The queue behind it
 * is bounded, so a collector that is away costs spans, not memory, and never a publish.
 */
#ifndef TRILHA_OTLP_OTLP_H
#define TRILHA_OTLP_OTLP_H

#include "otlp/settings.h"

enum {
  TRILHA_OTLP_BATCH_MAX = 512,          /* spans of one request */
  TRILHA_OTLP_TRIES_MAX = 4,            /* of one request */
  TRILHA_OTLP_ATTRIBUTES_MAX = 128,     /* of OTEL_RESOURCE_ATTRIBUTES */
  TRILHA_OTLP_ANSWER_BYTES_MAX = 65536, /* of a collector's answer */
  TRILHA_OTLP_RETRY_AFTER_S_MAX = 30    /* what a collector may ask to wait */
};

typedef struct trilha_otlp trilha_otlp;

/* On success it takes what `settings` owns and leaves them empty. Telemetry and sink outlive it. Connects to nothing
 * yet. */
trilha_status trilha_otlp_start(trilha_otlp_settings *settings, trilha_telemetry *telemetry,
                                const trilha_diagnostics *diagnostics, trilha_otlp **ret_otlp,
                                trilha_error *err) TRILHA_MUST_USE;
void trilha_otlp_counted(trilha_otlp *otlp, trilha_otlp_counts *ret_counts);
/* Sends what waits within the option's flush_ms; what does not go is dropped. NULL is allowed. */
void trilha_otlp_stop(trilha_otlp *otlp);

#endif
