/* jobs/subject: the jobs that report, export or erase a person's data. */
#include "view/subject.h"
#include "jobs/jobs_internal.h"

enum { SOURCE_TEXTS = 3 }; /* name, URL and schema, which is empty for none */

static bool is_c_string(trilha_text text) {
  return text.data != NULL && strlen(text.data) == text.size;
}

static trilha_status read_sources(trilha_job *job, trilha_buffer *sources, trilha_error *error) {
  size_t count = 0;
  const trilha_text *texts = trilha_job_tuples(job, "sources", SOURCE_TEXTS, &count);
  trilha_status status = trilha_error_copy(error, &job->invalid);
  for (size_t i = 0; status == TRILHA_OK && i + SOURCE_TEXTS <= count; i += SOURCE_TEXTS) {
    const trilha_subject_source source = {texts[i].data, texts[i + 1].data,
                                          texts[i + 2].size == 0 ? NULL : texts[i + 2].data};
    trilha_buffer_append(sources, &source, sizeof source);
    if (!is_c_string(texts[i]) || !is_c_string(texts[i + 1]) || !is_c_string(texts[i + 2]))
      status = trilha_error_set(error, TRILHA_USAGE, "ARGUMENT_INVALID", "a source must not contain U+0000");
  }
  return status == TRILHA_OK ? trilha_buffer_check(sources, error) : status;
}

/* An incomplete result is returned with its error, so that the caller gets both. */
static trilha_status subject_request(trilha_job *job, trilha_error *error) {
  TRILHA_BUFFER_SCOPED sources = {0};
  trilha_view_subject_call call = {
      .handle = job->handle,
      .request = {.subject = trilha_job_text(job, "subject"),
                  .tenant_id = trilha_job_text(job, "tenantId"),
                  .kind = trilha_job_text(job, "kind"),
                  .user = trilha_job_text(job, "user"),
                  .reason = trilha_job_text(job, "reason"),
                  .dry_run = trilha_job_flag(job, "dryRun"),
                  .with_values = trilha_job_flag(job, "withValues"),
                  .force = trilha_job_flag(job, "force")},
      .scope = {.erase_mentions = trilha_job_flag(job, "mentions"), .exact = trilha_job_flag(job, "exact")},
      .erases = trilha_job_flag(job, "erases")};
  call.scope.retired_origins = trilha_job_list(job, "retiredOrigins", &call.scope.retired_origin_count);
  trilha_status status = read_sources(job, &sources, error);
  if (status != TRILHA_OK) return status;
  call.scope.sources = (const trilha_subject_source *)(const void *)sources.data;
  call.scope.source_count = sources.size / sizeof(trilha_subject_source);
  trilha_buffer_add_char(&job->out, '[');
  status = trilha_view_subject_result(&job->out, &call, error);
  if (status != TRILHA_OK && strcmp(error->code, "SUBJECT_INCOMPLETE") != 0) return status;
  if (status != TRILHA_OK) {
    trilha_job_write_error(&job->out, error, NULL);
    trilha_error_clear(error);
  }
  trilha_buffer_add_char(&job->out, ']');
  return TRILHA_OK;
}

static trilha_status subject_id(trilha_job *job, trilha_error *error) {
  char id[TRILHA_SUBJECT_ID_SIZE] = "";
  const trilha_subject_request request = {.tenant_id = trilha_job_text(job, "tenantId"),
                                          .subject = trilha_job_text(job, "subject")};
  trilha_status status = trilha_error_copy(error, &job->invalid);
  if (status == TRILHA_OK) status = trilha_subject_id(job->handle, &request, id, error);
  trilha_buffer_add_format(&job->out, "\"%s\"", id);
  return status;
}

const trilha_job_kind trilha_subject_jobs[] = {
    {"subject", subject_request,
     .arguments =
         "subject tenantId kind exact sources retiredOrigins user reason withValues erases dryRun mentions force"},
    {"subjectId", subject_id, .arguments = "subject tenantId"},
    {0},
};
