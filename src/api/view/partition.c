/* view/partition: see partition.h. */
#include "view/partition.h"

#include <string.h>

void trilha_view_partition_state(trilha_buffer *out, const trilha_partition_state *state) {
  static const char *const layouts[] = {"plain", "converting", "partitioned"};
  trilha_json_put_string(out, "layout", layouts[state->layout]);
  if (state->layout != TRILHA_LOG_PARTITIONED) return;
  trilha_json_put_string(out, "open_month", state->month);
  trilha_json_put_number(out, "room", state->room);
  trilha_json_put_bool(out, "maintenance_overdue", state->overdue);
}

void trilha_view_partition_step(trilha_buffer *out, const trilha_partition_step *step) {
  trilha_json_put_string(out, "step", step->name);
  if (step->subject.data != NULL) trilha_json_put_text(out, "subject", step->subject);
  if (strcmp(step->name, "copied") != 0) return;
  trilha_json_put_number(out, "copied", step->copied);
  trilha_json_put_number(out, "estimated", step->estimated);
}
