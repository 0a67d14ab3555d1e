/* view/metrics: an outbox's gauges under the names that the service and the bindings export. */
#ifndef TRILHA_VIEW_METRICS_H
#define TRILHA_VIEW_METRICS_H

#include "base/text.h"
#include "trilha/restore.h"

typedef struct trilha_metric {
  const char *gauge, *name, *type, *label, *help;
  bool seconds; /* the gauge is in microseconds */
  bool tenants; /* it names tenants, which has to be asked for */
} trilha_metric;

/* Ends with a zero item. */
extern const trilha_metric trilha_outbox_metrics[];

/* Visits the gauges behind all of those metrics. */
trilha_status trilha_metrics_read_outbox(trilha_outbox *outbox, trilha_outbox_gauge_visit visit, void *user,
                                         trilha_error *err) TRILHA_MUST_USE;
/* Writes a number in the metric's unit, valid in JSON and for Prometheus. */
void trilha_metric_write_value(trilha_buffer *out, const trilha_metric *metric, int64_t value);
bool trilha_metric_database_changed(const trilha_restore_state *state);

#endif
