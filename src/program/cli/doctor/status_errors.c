/* cli/doctor/status_errors: `trilha status --errors`: reads the hidden error of a finding's message. */
#include "cli/doctor/status.h"
#include "trilha/repair.h"

typedef struct last_error {
  trilha_text destination;
  trilha_buffer text;
} last_error;

static trilha_status keep_attempt(void *user, const trilha_outbox_attempt *attempt) {
  last_error *last = user;
  if (!trilha_text_equal(attempt->destination, last->destination)) return TRILHA_OK;
  trilha_buffer_clear(&last->text);
  trilha_buffer_add_text(&last->text, attempt->error_text);
  return TRILHA_OK;
}

/* Without a duration, an answer is the error text of the latest call. */
static trilha_status keep_answer(void *user, const trilha_outbox_answer *answer) {
  last_error *last = user;
  if (!trilha_text_equal(answer->destination, last->destination) || answer->body.size == 0) return TRILHA_OK;
  if (answer->duration_ms < 0) trilha_buffer_clear(&last->text);
  if (last->text.size > 0) trilha_buffer_add_string(&last->text, ": ");
  trilha_buffer_add_text(&last->text, answer->body);
  return TRILHA_OK;
}

static const char *url_of(const trilha_doctor_options *options, trilha_text source) {
  for (size_t i = 0; i < options->declared.outbox_count; i++)
    if (trilha_text_is(source, options->declared.outboxes[i].name)) return options->declared.outboxes[i].url;
  return options->store_url;
}

void trilha_cli_overview_reveal(const trilha_cli_overview *o, const trilha_finding_about *about, trilha_buffer *out) {
  const trilha_outbox_options where = {.url = url_of(o->options, about->source),
                                       .schema = about->schema.data,
                                       .lock_timeout_ms = TRILHA_DOCTOR_LOCK_TIMEOUT_MS};
  const trilha_text user = trilha_cli_user(o->cli->user, sizeof o->cli->user);
  last_error last = {.destination = about->destination};
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK)
    status = trilha_outbox_reveal_attempts(outbox, about->message_id, user, o->reveal_reason, keep_attempt, keep_answer,
                                           &last, &error);
  o->cli->of_outbox = true;
  if (status == TRILHA_OK)
    trilha_buffer_add_text(out, trilha_buffer_text(&last.text));
  else
    (void)trilha_cli_fail(o->cli, &error);
  trilha_outbox_close(outbox);
  trilha_buffer_done(&last.text);
}
