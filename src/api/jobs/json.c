/* jobs/json: errors and diagnostics as JSON, in results and for bindings. */
#include "jobs/jobs_internal.h"

void trilha_job_write_error(trilha_buffer *out, const trilha_error *error, const trilha_publish_result *result) {
  trilha_json_open(out);
  trilha_json_put_string(out, "code", error->code);
  trilha_json_put_string(out, "message", error->text);
  trilha_json_put_string(out, "kind", trilha_status_name(error->status));
  trilha_json_put_bool(out, "retriable", error->retriable);
  if (error->sqlstate[0] != '\0') trilha_json_put_string(out, "sqlstate", error->sqlstate);
  trilha_json_put_name(out, "payloadErrors");
  trilha_buffer_add_char(out, '[');
  for (size_t i = 0; result != NULL && i < result->payload_error_count; i++) {
    trilha_json_open(out);
    trilha_json_put_string(out, "instancePath", result->payload_errors[i].instance_pointer);
    trilha_json_put_string(out, "schemaPath", result->payload_errors[i].schema_pointer);
    trilha_json_put_string(out, "keyword", result->payload_errors[i].keyword);
    trilha_json_put_string(out, "message", result->payload_errors[i].text);
    trilha_json_close(out);
  }
  trilha_buffer_add_char(out, ']');
  trilha_json_close(out);
}

void trilha_job_write_diagnostic(trilha_buffer *out, const trilha_diagnostic *diagnostic) {
  static const char *const levels[] = {"debug", "info", "warn", "error"};
  trilha_json_open(out);
  trilha_json_put_string(out, "level", levels[diagnostic->level]);
  trilha_json_put_string(out, "name", diagnostic->name);
  trilha_json_put_string(out, "message", diagnostic->message);
  trilha_json_put_name(out, "fields");
  trilha_json_open(out);
  for (size_t i = 0; i < diagnostic->field_count; i++)
    trilha_json_put_text(out, diagnostic->fields[i].name, diagnostic->fields[i].text);
  trilha_json_close(out);
  trilha_json_close(out);
}

static char *finish(trilha_buffer *out) {
  char *json = NULL;
  return trilha_buffer_finish(out, &json, NULL, NULL) == TRILHA_OK ? json : NULL;
}

char *trilha_error_to_json(const trilha_error *error, const trilha_publish_result *result) {
  TRILHA_BUFFER_SCOPED out = {0};
  if (error == NULL) return NULL;
  trilha_job_write_error(&out, error, result);
  return finish(&out);
}

char *trilha_diagnostic_to_json(const trilha_diagnostic *diagnostic) {
  TRILHA_BUFFER_SCOPED out = {0};
  if (diagnostic == NULL) return NULL;
  trilha_job_write_diagnostic(&out, diagnostic);
  return finish(&out);
}
