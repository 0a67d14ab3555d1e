/* The job that reports, exports or erases a person's data. */
#include <stdlib.h>

#include "addon.h"
#include "view/subject.h"

enum { SOURCE_TEXTS = 3 }; /* name, URL and schema, which is empty for none */

static bool is_c_string(trilha_text text) {
  return text.data != NULL && strlen(text.data) == text.size;
}

static trilha_status read_sources(node_arguments *arguments, trilha_buffer *sources, trilha_error *error) {
  size_t count = 0;
  trilha_text *texts = node_list(arguments, "sources", &count);
  trilha_status status = trilha_error_copy(error, &arguments->error);
  for (size_t i = 0; status == TRILHA_OK && i + SOURCE_TEXTS <= count; i += SOURCE_TEXTS) {
    const trilha_subject_source source = {texts[i].data, texts[i + 1].data,
                                          texts[i + 2].size == 0 ? NULL : texts[i + 2].data};
    trilha_buffer_append(sources, &source, sizeof source);
    if (!is_c_string(texts[i]) || !is_c_string(texts[i + 1]) || !is_c_string(texts[i + 2]))
      status = trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "a source must not contain U+0000");
  }
  free(texts);
  return status == TRILHA_OK ? trilha_buffer_check(sources, error) : status;
}

/* An incomplete result is returned with its error, so that JavaScript can throw both. */
trilha_status node_job_subject(node_job *job, trilha_error *error) {
  TRILHA_BUFFER_SCOPED sources = {0};
  node_arguments *arguments = &job->arguments;
  trilha_view_subject_call call = {
      .handle = job->handle,
      .request = {.size = sizeof call.request,
                  .subject = node_text(arguments, "subject"),
                  .tenant_id = node_text(arguments, "tenantId"),
                  .kind = node_text(arguments, "kind"),
                  .user = node_text(arguments, "user"),
                  .reason = node_text(arguments, "reason"),
                  .dry_run = node_flag(arguments, "dryRun"),
                  .with_values = node_flag(arguments, "withValues"),
                  .force = node_flag(arguments, "force")},
      .scope = {.size = sizeof call.scope, .erase_mentions = node_flag(arguments, "mentions")},
      .erases = node_flag(arguments, "erases")};
  trilha_status status = read_sources(arguments, &sources, error);
  if (status != TRILHA_OK) return status;
  call.scope.sources = (const trilha_subject_source *)(const void *)sources.data;
  call.scope.source_count = sources.size / sizeof(trilha_subject_source);
  trilha_buffer_add_char(&job->out, '[');
  status = trilha_view_subject_result(&job->out, &call, error);
  if (status != TRILHA_OK && strcmp(error->code, "SUBJECT_INCOMPLETE") != 0) return status;
  if (status != TRILHA_OK) {
    node_write_error(&job->out, error, NULL);
    trilha_error_clear(error);
  }
  trilha_buffer_add_char(&job->out, ']');
  return TRILHA_OK;
}
