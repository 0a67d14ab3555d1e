/* view/cause: see cause.h. */
#include "view/cause.h"

#include "view/outbox.h"

void trilha_view_cause(trilha_buffer *out, const trilha_cause *cause) {
  if (cause == NULL) return;
  if (cause->id.data != NULL) trilha_json_put_text(out, "cause", cause->id);
  if (cause->error_class.data != NULL) trilha_json_put_text(out, "error_class", cause->error_class);
  if (cause->location.data != NULL) trilha_json_put_text(out, "error_location", cause->location);
}

void trilha_view_lane_with_cause(trilha_buffer *out, const trilha_outbox_lane *lane) {
  trilha_view_lane(out, lane);
  trilha_view_cause(out, lane->cause);
}
