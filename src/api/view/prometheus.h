/* view/prometheus: the log's metrics in Prometheus's text format, for the service and the bindings. */
#ifndef TRILHA_VIEW_PROMETHEUS_H
#define TRILHA_VIEW_PROMETHEUS_H

#include "base/text.h"
#include "trilha/delivery.h"
#include "trilha/restore.h"

/* HELP and TYPE of a metric, and a label with its value escaped. */
void trilha_metrics_head(trilha_buffer *out, const char *name, const char *type, const char *help);
void trilha_metrics_label(trilha_buffer *out, const char *name, const char *value);

void trilha_metrics_write_restore(const trilha_restore_state *state, trilha_buffer *out);
void trilha_metrics_write_last_sequence(int64_t sequence, trilha_buffer *out);
/* Write the head once, and then each colony. */
void trilha_metrics_write_dead_letters_head(trilha_buffer *out);
void trilha_metrics_write_dead_letters(const char *colony, int64_t pending, trilha_buffer *out);
/* `states` may be NULL. */
void trilha_metrics_write_consumers(const trilha_consumer_states *states, trilha_buffer *out);

#endif
