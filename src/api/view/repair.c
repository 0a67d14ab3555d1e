/* view/repair: the JSON members of dismissals, retirements and receivers' answers. */
#include "view/repair.h"

#include "view/cause.h"
#include "view/log.h"

void trilha_view_dismissed(trilha_buffer *out, const trilha_dismiss_counts *counts, bool dry_run) {
  trilha_json_put_number(out, "dismissed", counts->dismissed);
  trilha_json_put_sequence(out, "newest_id", counts->newest_id);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_letters_purged(trilha_buffer *out, int64_t count, bool dry_run) {
  trilha_json_put_number(out, "purged", count);
  trilha_json_put_bool(out, "dry_run", dry_run);
}

void trilha_view_dismissal(trilha_buffer *out, const trilha_dismissal *dismissal) {
  trilha_json_put_sequence(out, "id", dismissal->id);
  trilha_json_put_text(out, "at", dismissal->at);
  trilha_json_put_text(out, "user", dismissal->user);
  trilha_json_put_text(out, "reason", dismissal->reason);
}

void trilha_view_retired(trilha_buffer *out, const trilha_retire_options *options, const trilha_retire_counts *counts) {
  trilha_json_put_text(out, "colonia", options->colonia);
  trilha_json_put_number(out, "cursors", counts->cursors);
  trilha_json_put_number(out, "waiting", counts->waiting);
  trilha_json_put_number(out, "dead_letters", counts->dead_letters);
  trilha_json_put_bool(out, "paused", counts->paused);
  trilha_json_put_bool(out, "dry_run", options->dry_run);
}

void trilha_view_answer(trilha_buffer *out, const trilha_outbox_answer *answer) {
  trilha_json_put_text(out, "destination", answer->destination);
  trilha_json_put_text(out, "at", answer->at);
  trilha_json_put_text(out, "error_code", answer->error_code);
  trilha_json_put_optional(out, "status", answer->status, 1);
  trilha_json_put_optional(out, "duration_ms", answer->duration_ms, 0);
  trilha_json_put_text(out, "body", answer->body);
}

void trilha_view_heads_add(trilha_view_heads *heads, const trilha_outbox_lane *lane) {
  if (heads->count == TRILHA_OUTBOX_LANES_MAX || lane->message_id.size != sizeof heads->texts[0]) return;
  memcpy(heads->texts[heads->count], lane->message_id.data, lane->message_id.size);
  heads->ids[heads->count] = (trilha_text){heads->texts[heads->count], lane->message_id.size};
  heads->count++;
}

static trilha_status add_dismissal(void *user, const trilha_dismissal *dismissal) {
  trilha_json_put_name(user, "dismissal");
  TRILHA_JSON_PUT_OBJECT(user, trilha_view_dismissal, dismissal);
  return TRILHA_OK;
}

static trilha_status add_cause(void *out, int64_t id, const trilha_cause *cause) {
  trilha_view_cause(out, cause);
  return TRILHA_OK;
}

void trilha_view_letter_with_dismissal(trilha_buffer *out, trilha *handle, const trilha_dead_letter *dead_letter,
                                       trilha_error *error) {
  trilha_view_dead_letter(out, dead_letter);
  (void)!trilha_dead_letter_causes(handle, &dead_letter->id, 1, add_cause, out, error);
  (void)!trilha_dead_letter_dismissals(handle, &dead_letter->id, 1, add_dismissal, out, error);
}
