/* The job that searches payloads. */
#include "view/search.h"

#include <stdlib.h>

#include "addon.h"

trilha_status node_job_search(node_job *job, trilha_error *error) {
  node_arguments *arguments = &job->arguments;
  trilha_search search = {.size = sizeof search,
                          .tipo = node_text(arguments, "tipo"),
                          .origem = node_text(arguments, "origem"),
                          .correlacao_id = node_text(arguments, "correlacao_id"),
                          .tenant_id = node_text(arguments, "tenant_id"),
                          .aggregate_type = node_text(arguments, "aggregate_type"),
                          .aggregate_key = node_text(arguments, "aggregate_key"),
                          .from = node_text(arguments, "timestamp_inicio"),
                          .to = node_text(arguments, "timestamp_fim"),
                          .from_sequence = node_integer(arguments, "sequence_inicio"),
                          .to_sequence = node_integer(arguments, "sequence_fim"),
                          .after = node_integer(arguments, "apos"),
                          .limit = node_integer(arguments, "limite"),
                          .timeout_ms = node_integer(arguments, "timeoutMs"),
                          .newest_first = node_flag(arguments, "newestFirst"),
                          .allow_hashed = node_flag(arguments, "allowHashed"),
                          .user = node_text(arguments, "user"),
                          .reason = node_text(arguments, "reason")};
  trilha_text *where = node_list(arguments, "where", &search.where_count);
  search.where = search.where_count > 0 ? where : NULL;
  trilha_search_result result = {0};
  trilha_status status = trilha_error_copy(error, &arguments->error);
  if (status == TRILHA_OK) status = trilha_view_search(&job->out, job->handle, &search, &result, error);
  free(where);
  if (!result.timed_out) return status;
  trilha_error_clear(error);
  return TRILHA_OK;
}
