/* cli/log/outcome: what became of one publication, told to people and to programs. */
#include "base/error.h"
#include "bus/bus.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/log/publish_internal.h"
#include "view/log.h"

static const char *content_name(trilha_content content) {
  static const char *const names[] = {"new", "same", "different", "unknown"};
  size_t i = (size_t)content;
  return i < sizeof names / sizeof names[0] ? names[i] : "unknown";
}

static void ok_json(trilha_buffer *out, int64_t line, bool dry_run, const trilha_publish_result *result) {
  if (line > 0) trilha_json_put_number(out, "line", line);
  trilha_json_put_string(out, "status", trilha_status_name(TRILHA_OK));
  if (dry_run) {
    trilha_json_put_bool(out, "dry_run", true);
  } else {
    trilha_json_put_sequence(out, "sequence_number", result->event->sequence_number);
    trilha_json_put_string(out, "event_id", result->event->event_id);
    trilha_json_put_bool(out, "duplicate", result->duplicate);
    trilha_json_put_string(out, "content", content_name(result->content));
  }
  if (!dry_run && line != 0) return;
  trilha_json_put_name(out, "event");
  trilha_view_event(out, result->event, NULL);
}

static void ok_people(trilha_cli *cli, const trilha_publish_result *result) {
  const trilha_event *event = result->event;
  long long sequence = (long long)event->sequence_number;
  if (cli->dry_run) {
    trilha_cli_tell(cli, SAY_WOULD_PUBLISH, event->tipo, event->versao_schema, event->payload);
  } else if (!result->duplicate) {
    trilha_cli_tell(cli, SAY_PUBLISHED, event->tipo, sequence, event->event_id);
  } else if (result->content == TRILHA_CONTENT_SAME) {
    trilha_cli_tell(cli, SAY_REPEATED_SAME, sequence, event->event_id);
  } else {
    trilha_cli_tell(cli, SAY_REPEATED_UNKNOWN, sequence, event->event_id);
  }
  trilha_cli_puts(&cli->out, "\n");
}

void trilha_cli_refuse_other_content(trilha_publish_result *result) {
  if (!trilha_bus_dropped_content(result)) return;
  result->status = trilha_error_set(&result->error, TRILHA_CONFLICT, "EVENT_CONTENT_DIFFERS",
                                    "the event %s is already stored with other content, as sequence %lld, so this one "
                                    "was not published: give it an id of its own",
                                    result->event->event_id, (long long)result->event->sequence_number);
}

void trilha_cli_outcome_ok(trilha_cli *cli, int64_t line, const trilha_publish_result *result) {
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, ok_json, line, cli->dry_run, result);
    return;
  }
  if (line > 0) trilha_cli_tell(cli, SAY_LINE, (long long)line);
  ok_people(cli, result);
}

static void failed_json(trilha_buffer *out, int64_t line, const trilha_error *error,
                        const trilha_publish_result *result) {
  if (line > 0) trilha_json_put_number(out, "line", line);
  trilha_json_put_string(out, "status", trilha_status_name(error->status));
  trilha_json_put_string(out, "code", error->code);
  trilha_json_put_string(out, "text", error->text);
  trilha_json_put_bool(out, "retriable", error->retriable);
  trilha_json_open_array(out, "errors");
  for (size_t i = 0; result != NULL && i < result->payload_error_count; i++) {
    const trilha_payload_error *e = &result->payload_errors[i];
    trilha_json_open(out);
    trilha_json_put_string(out, "instance_pointer", e->instance_pointer);
    trilha_json_put_string(out, "schema_pointer", e->schema_pointer);
    trilha_json_put_string(out, "keyword", e->keyword);
    trilha_json_put_string(out, "text", e->text);
    trilha_json_close(out);
  }
  trilha_json_close_array(out);
}

/* The reasons under a refusal: where, what, by which rule. */
static void put_reasons(trilha_cli *cli, trilha_cli_output *to, const trilha_publish_result *result) {
  for (size_t i = 0; result != NULL && i < result->payload_error_count; i++) {
    const trilha_payload_error *e = &result->payload_errors[i];
    trilha_cli_puts(to, "    ");
    trilha_cli_style_set(to, TRILHA_STYLE_BOLD);
    trilha_cli_put_safe(to, trilha_text_of(e->instance_pointer[0] == '\0' ? "(payload)" : e->instance_pointer));
    trilha_cli_style_set(to, TRILHA_STYLE_PLAIN);
    trilha_cli_puts(to, "  ");
    trilha_cli_put_reason(cli, to, trilha_text_of(e->text));
    trilha_cli_style_set(to, TRILHA_STYLE_DIM);
    trilha_cli_puts(to, "  (");
    trilha_cli_put_safe(to, trilha_text_of(e->schema_pointer));
    trilha_cli_puts(to, ")");
    trilha_cli_style_set(to, TRILHA_STYLE_PLAIN);
    trilha_cli_puts(to, "\n");
  }
  trilha_cli_flush(to);
}

void trilha_cli_show_refusal(trilha_cli *cli, trilha_cli_output *to, const trilha_error *error,
                             const trilha_publish_result *result) {
  trilha_cli_put_error(cli, to, error);
  trilha_cli_puts(to, "\n");
  put_reasons(cli, to, result);
}

void trilha_cli_outcome_failed(trilha_cli *cli, int64_t line, const trilha_error *error,
                               const trilha_publish_result *result) {
  if (cli->json) TRILHA_CLI_PUT_RECORD(cli, failed_json, line, error, result);
  if (line == 0) {
    trilha_cli_fail(cli, error);
    put_reasons(cli, &cli->err, result);
  } else if (!cli->json) {
    trilha_cli_tell(cli, SAY_LINE, (long long)line);
    trilha_cli_show_refusal(cli, &cli->out, error, result);
  }
}
