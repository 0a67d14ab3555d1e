/* jobs/setup: the jobs that prepare a log, and that ask its registry. */
#include <stdlib.h>

#include "jobs/jobs_internal.h"
#include "trilha/archive.h"
#include "trilha/registry.h"
#include "trilha/subject.h"
#include "typefile/typefile.h"

static void send_diagnostic(void *user, const trilha_diagnostic *diagnostic) {
  trilha_job *job = user;
  trilha_job_write_diagnostic(&job->out, diagnostic);
  (void)trilha_job_send_part(job, NULL);
}

static trilha_status migrate(trilha_job *job, trilha_error *error) {
  const trilha_options options = {.store_url = trilha_job_string(job, "store"),
                                  .lock_timeout_ms = trilha_job_unsigned(job, "lockTimeoutMs"),
                                  .unsafe_no_fsync = trilha_job_flag(job, "unsafeNoFsync"),
                                  .diagnostics = {send_diagnostic, job}};
  if (options.store_url == NULL) trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "store is required");
  const trilha_status status = trilha_error_copy(error, &job->invalid);
  return status == TRILHA_OK ? trilha_migrate(&options, false, NULL, NULL, error) : status;
}

static trilha_status configure_archive(trilha_job *job, trilha_error *error) {
  size_t count = 0;
  const trilha_text *texts = trilha_job_list(job, "credentialProcess", &count);
  const char **words = calloc(count + 1, sizeof *words);
  if (words == NULL) trilha_error_no_memory(&job->invalid);
  for (size_t i = 0; words != NULL && i < count; i++) {
    words[i] = texts[i].data;
    if (words[i] == NULL || strlen(words[i]) != texts[i].size)
      trilha_error_set(&job->invalid, TRILHA_USAGE, "ARGUMENT_INVALID",
                       "credentialProcess must be texts without U+0000");
  }
  const trilha_archive_options options = {
      .location = trilha_job_string(job, "location"),
      .endpoint = trilha_job_string(job, "endpoint"),
      .region = trilha_job_string(job, "region"),
      .access_key_id = trilha_job_string(job, "accessKeyId"),
      .secret_access_key = trilha_job_string(job, "secretAccessKey"),
      .session_token = trilha_job_string(job, "sessionToken"),
      .ca_file = trilha_job_string(job, "caFile"),
      .credentials_file = trilha_job_string(job, "credentialsFile"),
      .credential_process = words,
      .proxy = trilha_job_string(job, "proxy"),
      .proxy_ca_file = trilha_job_string(job, "proxyCaFile"),
  };
  const trilha_status status = job->invalid.status != TRILHA_OK
                                   ? trilha_error_copy(error, &job->invalid)
                                   : trilha_archive_configure(job->handle, &options, error);
  free(words);
  return status;
}

static trilha_status read_types(trilha_job *job, trilha_type_files *files, trilha_error *error) {
  size_t count;
  const trilha_text *paths = trilha_job_list(job, "files", &count), json = trilha_job_text(job, "json");
  trilha_status status = trilha_error_copy(error, &job->invalid);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    status = trilha_type_files_read(paths[i].data, files, error);
  if (status == TRILHA_OK && json.data != NULL) status = trilha_type_files_take(files, "types", json, error);
  return status;
}

static trilha_status apply_types(trilha_job *job, const trilha_type_files *files, trilha_error *error) {
  trilha_registry_result *results = calloc(files->count + 1, sizeof *results);
  if (results == NULL) return trilha_error_no_memory(error);
  trilha_status status = trilha_registry_apply(job->handle, files->versions, files->count, false,
                                               trilha_job_text(job, "user"), results, error);
  for (size_t i = 0; status != TRILHA_OK && i < files->count; i++) {
    if (results[i].change != TRILHA_REGISTRY_REFUSED) continue;
    *error = results[i].error;
    trilha_error_while(error, "registering %s@%s from %s", files->versions[i].tipo.data, files->versions[i].versao.data,
                       files->paths[i]);
    break;
  }
  free(results);
  return status;
}

static trilha_status register_types(trilha_job *job, trilha_error *error) {
  trilha_type_files files = {0};
  trilha_status status = read_types(job, &files, error);
  if (status == TRILHA_OK && files.count > 0) status = apply_types(job, &files, error);
  trilha_type_files_done(&files);
  return status;
}

/* Whether an event of this type can be published here. */
static trilha_status is_known_type(trilha_job *job, trilha_error *error) {
  const trilha_text tipo = trilha_job_text(job, "tipo");
  bool registered = false;
  trilha_status status = trilha_registry_has_type(job->handle, tipo, &registered, error);
  if (status != TRILHA_OK) return status;
  trilha_buffer_add_format(&job->out, "%s",
                           registered || trilha_text_is(tipo, TRILHA_TOMBSTONE_TYPE) ? "true" : "false");
  return TRILHA_OK;
}

/* Returns null if the bus would accept this message as an event, and otherwise the error with its payload errors. */
static trilha_status check_message(trilha_job *job, trilha_error *error) {
  const trilha_publication publication = {.tipo = trilha_job_text(job, "message_type"),
                                          .origem = trilha_job_text(job, "origin"),
                                          .payload = trilha_job_text(job, "payload"),
                                          .event_id = trilha_job_text(job, "message_id"),
                                          .versao_schema = trilha_job_text(job, "version"),
                                          .timestamp = trilha_job_text(job, "occurred_at"),
                                          .correlacao_id = trilha_job_text(job, "correlation_id"),
                                          .tenant_id = trilha_job_text(job, "tenant_id"),
                                          .company_id = trilha_job_text(job, "company_id"),
                                          .aggregate_type = trilha_job_text(job, "aggregate_type"),
                                          .aggregate_key = trilha_job_text(job, "aggregate_key"),
                                          .aggregate_sequence = 1,
                                          .causation_id = trilha_job_text(job, "causation_id"),
                                          .traceparent = trilha_job_text(job, "traceparent")};
  if (job->invalid.status != TRILHA_OK) return trilha_error_copy(error, &job->invalid);
  trilha_publish_result result = {0};
  trilha_error refusal = {0};
  if (trilha_publish_check(job->handle, &publication, &result, &refusal) != TRILHA_OK)
    trilha_job_write_error(&job->out, &refusal, &result);
  trilha_publish_result_done(&result);
  return TRILHA_OK;
}

const trilha_job_kind trilha_setup_jobs[] = {
    {"migrate", migrate, .arguments = "store lockTimeoutMs unsafeNoFsync", .without_log = true},
    {"configureArchive", configure_archive,
     .arguments = "location endpoint region accessKeyId secretAccessKey sessionToken caFile credentialsFile "
                  "credentialProcess proxy proxyCaFile"},
    {"registerTypes", register_types, .arguments = "files json user"},
    {"isKnownType", is_known_type, .arguments = "tipo"},
    {"checkMessage", check_message, .arguments = NULL},
    {0},
};
