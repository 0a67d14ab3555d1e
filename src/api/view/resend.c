/* view/resend: the result of a resend, and the lanes that may need one. */
#include "view/resend.h"

void trilha_view_resend(trilha_buffer *out, const trilha_outbox_resend_options *options,
                        const trilha_outbox_resend_counts *counts) {
  trilha_json_put_text(out, "destination", options->destination);
  trilha_json_put_bool(out, "dry_run", options->dry_run);
  trilha_json_put_number(out, "selected", counts->selected);
  trilha_json_put_number(out, "messages", counts->messages);
  trilha_json_put_number(out, "lanes", counts->lanes);
  trilha_json_put_number(out, "corrected", counts->corrected);
  trilha_json_put_number(out, "dead", counts->dead);
  trilha_json_put_number(out, "leased", counts->leased);
  trilha_json_put_number(out, "purged", counts->purged);
  if (counts->old != 0) trilha_json_put_number(out, "old", counts->old);
  if (counts->erased != 0) trilha_json_put_number(out, "erased", counts->erased);
  if (counts->incomplete) trilha_json_put_bool(out, "incomplete", true);
  if (counts->next == 0) return;
  trilha_json_put_sequence(out, "next", counts->next);
  /* A relative time would move between pages, and leave out messages. */
  if (options->since.data != NULL) trilha_json_put_text(out, "since", options->since);
}

static bool starts_with(trilha_text text, const char *start) {
  return text.size >= strlen(start) && memcmp(text.data, start, strlen(start)) == 0;
}

/* The code of a held group is that of the hold, and a webhook has one code for many statuses: only the text tells. */
bool trilha_view_waits_for_earlier(const trilha_outbox_blocked_group *group) {
  return starts_with(group->error_text, "the receiver answered 409") ||
         starts_with(group->error_text, "an earlier message of this aggregate");
}
