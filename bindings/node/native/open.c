/* The jobs that open and close a bus and register its types. A new option of openBus() is read here. */
#include <stdlib.h>

#include "addon.h"
#include "trilha/archive.h"
#include "typefile/typefile.h"

/* The environment comes with the arguments: a worker thread has its own, and getenv() races with process.env. */
static const char *variable(void *user, const char *name) {
  return node_text(user, name).data;
}

static void send_diagnostic(void *user, const trilha_diagnostic *diagnostic) {
  node_job *job = user;
  node_write_diagnostic(&job->out, diagnostic);
  if (node_job_send_part(job, NULL) != TRILHA_OK) trilha_buffer_clear(&job->out);
}

trilha_status node_job_open(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  const trilha_options options = {
      .store_url = node_string(arguments, "store"),
      .keyring = node_string(arguments, "keyring"),
      .user = node_string(arguments, "user"),
      .registry_refresh_ms = node_unsigned(arguments, "registryRefreshMs"),
      .lock_timeout_ms = node_unsigned(arguments, "lockTimeoutMs"),
      .dead_letter_attempts_max = node_unsigned(arguments, "maxAttempts"),
      .dead_letter_alert_at = node_unsigned(arguments, "deadLetterAlertAt"),
      .unsafe_no_fsync = node_flag(arguments, "unsafeNoFsync"),
  };
  const trilha_async_options async_options = {
      .size = sizeof async_options,
      .publishes_max = node_unsigned(arguments, "maxPendingPublishes"),
      .publish_bytes_max = (size_t)node_integer(arguments, "maxPendingPublishBytes"),
      .deliveries_max = node_unsigned(arguments, "maxPendingDeliveries"),
      .delivery_bytes_max = (size_t)node_integer(arguments, "maxPendingDeliveryBytes"),
      .diagnostics = true,
      .level = (trilha_level)node_unsigned(arguments, "level"),
      .keys = node_text(arguments, "keys"),
      .lookup = variable,
      .lookup_user = arguments,
      .explicit_begin = true,
  };
  trilha_status status = trilha_error_copy(error, &arguments->error);
  if (status == TRILHA_OK && node_flag(arguments, "migrate")) {
    trilha_options migrating = options;
    migrating.diagnostics = (trilha_diagnostics){send_diagnostic, job};
    status = trilha_migrate(&migrating, false, NULL, NULL, error);
  }
  trilha_async *async = NULL;
  if (status == TRILHA_OK) status = trilha_async_open(&options, &async_options, &async, error);
  job->session->async = async;
  return status;
}

trilha_status node_job_configure_archive(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  size_t count = 0;
  trilha_text *texts = node_list(arguments, "credentialProcess", &count);
  const char **words = calloc(count + 1, sizeof *words);
  if (words == NULL) trilha_error_no_memory(&arguments->error);
  for (size_t i = 0; words != NULL && i < count; i++) {
    words[i] = texts[i].data;
    if (words[i] == NULL || strlen(words[i]) != texts[i].size)
      trilha_error_set(&arguments->error, TRILHA_USAGE, "ARGUMENT_INVALID",
                       "credentialProcess must be texts without U+0000");
  }
  const trilha_archive_options options = {
      .size = sizeof options,
      .location = node_string(arguments, "location"),
      .endpoint = node_string(arguments, "endpoint"),
      .region = node_string(arguments, "region"),
      .access_key_id = node_string(arguments, "accessKeyId"),
      .secret_access_key = node_string(arguments, "secretAccessKey"),
      .session_token = node_string(arguments, "sessionToken"),
      .ca_file = node_string(arguments, "caFile"),
      .credentials_file = node_string(arguments, "credentialsFile"),
      .credential_process = words,
      .proxy = node_string(arguments, "proxy"),
      .proxy_ca_file = node_string(arguments, "proxyCaFile"),
  };
  const trilha_status status = arguments->error.status != TRILHA_OK
                                   ? trilha_error_copy(error, &arguments->error)
                                   : trilha_archive_configure(job->handle, &options, error);
  free(words);
  free(texts);
  return status;
}

trilha_status node_job_close(node_job *job, trilha_error *error) {
  trilha_async_close(job->async);
  return TRILHA_OK;
}

static trilha_status read_types(node_arguments *arguments, trilha_type_files *files, trilha_error *error) {
  size_t count;
  trilha_text *paths = node_list(arguments, "files", &count), json = node_text(arguments, "json");
  trilha_status status = trilha_error_copy(error, &arguments->error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    status = trilha_type_files_read(paths[i].data, files, error);
  if (status == TRILHA_OK && json.data != NULL) status = trilha_type_files_take(files, "types", json, error);
  free(paths);
  return status;
}

static trilha_status apply_types(node_job *job, const trilha_type_files *files, trilha_error *error) {
  trilha_registry_result *results = calloc(files->count + 1, sizeof *results);
  if (results == NULL) return trilha_error_no_memory(error);
  trilha_status status = trilha_registry_apply(job->handle, files->versions, files->count, false,
                                               node_text(&job->arguments, "user"), results, error);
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

trilha_status node_job_register_types(node_job *job, trilha_error *error) {
  trilha_type_files files = {0};
  trilha_status status = read_types(&job->arguments, &files, error);
  if (status == TRILHA_OK && files.count > 0) status = apply_types(job, &files, error);
  trilha_type_files_done(&files);
  return status;
}
