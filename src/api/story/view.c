/* story/view: a story as JSON, for the API and the program. */
#include "story/story.h"
#include "view/object.h"

static void write_error(trilha_buffer *out, const trilha_story_delivery *delivery) {
  trilha_json_put_text(out, "error_code", delivery->error_code);
  if (delivery->error_class.data != NULL) trilha_json_put_text(out, "error_class", delivery->error_class);
  if (delivery->error_location.data != NULL) trilha_json_put_text(out, "error_location", delivery->error_location);
}

void trilha_story_view_causes(trilha_buffer *out, const trilha_story_step *steps) {
  for (const trilha_story_step *step = steps; step != NULL; step = step->next)
    for (const trilha_story_delivery *one = step->deliveries; one != NULL; one = one->next) {
      if (one->error_code.data == NULL || one->head_id.data != NULL) continue;
      trilha_json_open(out);
      trilha_json_put_text(out, "message_id", step->id);
      trilha_json_put_text(out, "destination", one->destination);
      write_error(out, one);
      trilha_json_close(out);
    }
}

static void write_delivery(trilha_buffer *out, const trilha_story_delivery *delivery) {
  trilha_json_put_text(out, "destination", delivery->destination);
  trilha_json_put_text(out, "status", delivery->status);
  trilha_json_put_bool(out, "stuck", delivery->is_stuck);
  trilha_json_put_bool(out, "can_retry", delivery->can_retry);
  if (delivery->dead_letter > 0)
    trilha_json_put_sequence(out, "dead_letter", delivery->dead_letter);
  else
    trilha_json_put_string(out, "dead_letter", NULL);
  trilha_json_put_text(out, "head_id", delivery->head_id);
  trilha_json_put_text(out, "head_type", delivery->head_type);
  trilha_json_put_text(out, "head_status", delivery->head_status);
  trilha_json_put_number(out, "attempts", delivery->attempts);
  trilha_json_put_text(out, "due_at", delivery->due_at);
  trilha_json_put_text(out, "held", delivery->held);
  trilha_json_put_string(out, "wait_reason", trilha_wait_reason_name(delivery->wait_reason));
  write_error(out, delivery);
}

static void write_step(trilha_buffer *out, const trilha_story_step *step) {
  static const char *const kinds[] = {
      [TRILHA_STORY_MESSAGE] = "message", [TRILHA_STORY_DELAYED] = "delayed", [TRILHA_STORY_EVENT] = "event"};
  trilha_json_put_string(out, "kind", kinds[step->kind]);
  trilha_json_put_text(out, "source", step->source);
  trilha_json_put_text(out, "id", step->id);
  trilha_json_put_text(out, "correlation_id", step->correlation_id);
  trilha_json_put_text(out, "causation_id", step->causation_id);
  trilha_json_put_number(out, "depth", step->depth);
  trilha_json_put_bool(out, "start", step->is_start);
  trilha_json_put_text(out, "type", step->type);
  trilha_json_put_text(out, "origin", step->origin);
  trilha_json_put_text(out, "tenant_id", step->tenant_id);
  trilha_json_put_text(out, "aggregate_type", step->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", step->aggregate_key);
  trilha_json_put_text(out, "at", step->at);
  trilha_json_open_array(out, "deliveries");
  for (const trilha_story_delivery *one = step->deliveries; one != NULL; one = one->next)
    TRILHA_JSON_PUT_OBJECT(out, write_delivery, one);
  trilha_json_close_array(out);
}

static void write_gap(trilha_buffer *out, const trilha_story_gap *gap) {
  static const char *const kinds[TRILHA_GAP_KINDS] = {
      [TRILHA_GAP_UNSEARCHED] = "unsearched",     [TRILHA_GAP_SCAN_LIMIT] = "scan_limit",
      [TRILHA_GAP_TOO_MANY] = "too_many",         [TRILHA_GAP_START_LIMIT] = "start_limit",
      [TRILHA_GAP_START_PURGED] = "start_purged", [TRILHA_GAP_PURGED] = "purged",
      [TRILHA_GAP_CAUSE] = "cause_missing"};
  trilha_json_put_string(out, "kind", kinds[gap->kind]);
  trilha_json_put_text(out, "source", gap->source);
  trilha_json_put_text(out, "code", gap->code);
}

void trilha_story_view(trilha_buffer *out, const trilha_story *story) {
  trilha_json_open_array(out, "steps");
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next)
    TRILHA_JSON_PUT_OBJECT(out, write_step, step);
  trilha_json_close_array(out);
  trilha_json_put_number(out, "stuck", story->stuck);
  trilha_json_put_number(out, "waiting", story->waiting);
  trilha_json_open_array(out, "gaps");
  for (const trilha_story_gap *gap = story->gaps; gap != NULL; gap = gap->next)
    TRILHA_JSON_PUT_OBJECT(out, write_gap, gap);
  trilha_json_close_array(out);
  trilha_json_put_number(out, "scan", story->scan);
  trilha_json_put_number(out, "windows", story->windows);
}
