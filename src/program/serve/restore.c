/* serve/restore: the restore state in health, status and metrics. */
#include "serve/restore.h"

#include "base/error.h"
#include "serve/serve_internal.h"
#include "view/metrics.h"
#include "view/restore.h"

trilha_status trilha_serve_restore_of_log(trilha *handle, trilha_restore_state *ret_state, trilha_error *err) {
  trilha_restore *restore = NULL;
  ret_state->size = sizeof *ret_state;
  trilha_status status = trilha_restore_of_log(handle, &restore, err);
  if (status == TRILHA_OK) status = trilha_restore_status(restore, ret_state, err);
  trilha_restore_free(restore);
  return status;
}

void trilha_serve_restore_write_status(const trilha_restore_state *state, trilha_buffer *out) {
  trilha_view_name(out, "restore");
  TRILHA_VIEW_OBJECT(out, trilha_view_restore_state, state);
}

void trilha_serve_restore_write_metrics(const trilha_restore_state *state, trilha_buffer *out) {
  trilha_metrics_head(out, "trilha_restore_in_progress", "gauge",
                      "Whether the log is between restore begin and finish.");
  trilha_buffer_add_format(out, "trilha_restore_in_progress %d\n", state->in_progress);
  trilha_metrics_head(out, "trilha_database_changed", "gauge",
                      "Whether the log's database has another identity than recorded, or a sequence behind its table.");
  trilha_buffer_add_format(out, "trilha_database_changed %d\n", trilha_metric_database_changed(state));
  trilha_metrics_head(out, "trilha_event_log_jump_sequence", "gauge",
                      "Where the log's sequence numbers last jumped to; 0: never.");
  trilha_buffer_add_format(out, "trilha_event_log_jump_sequence %lld\n", (long long)state->next_sequence);
}
