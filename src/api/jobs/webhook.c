/* jobs/webhook: an item of a hosted relay's option `webhooks`. */
#include "jobs/hosted.h"

static const char *const *read_strings(trilha_job *item, const char *name, size_t *ret_count) {
  const trilha_text *texts = trilha_job_list(item, name, ret_count);
  const char **strings = trilha_arena_array(&item->arena, *ret_count + 1, sizeof *strings);
  if (strings == NULL) (void)trilha_error_no_memory(&item->invalid);
  for (size_t i = 0; strings != NULL && i < *ret_count; i++) {
    strings[i] = texts[i].data;
    if (trilha_text_find(texts[i], '\0') != NULL)
      trilha_error_set(&item->invalid, TRILHA_USAGE, "ARGUMENT_INVALID", "%s must not contain U+0000", name);
  }
  return strings;
}

trilha_status trilha_hosted_add_webhook(trilha_hosted *hosted, trilha_job *item, size_t index, trilha_error *err) {
  const trilha_text destination = trilha_job_required(item, "webhooks.destination");
  trilha_webhook_options options = {.url = trilha_job_string(item, "webhooks.url"),
                                    .authorization = trilha_job_string(item, "webhooks.authorization"),
                                    .ca_file = trilha_job_string(item, "webhooks.caFile"),
                                    .diagnostics = trilha_hosted_diagnostics(hosted),
                                    .proxy = trilha_job_string(item, "webhooks.proxy"),
                                    .id_per_revision = trilha_job_flag(item, "webhooks.idPerRevision")};
  (void)trilha_job_required(item, "webhooks.url");
  (void)trilha_job_required(item, "webhooks.secrets");
  options.secrets = read_strings(item, "webhooks.secrets", &options.secret_count);
  options.allow_networks = read_strings(item, "webhooks.allowNetworks", &options.allow_network_count);
  options.headers = read_strings(item, "webhooks.headers", &options.header_count);
  if (trilha_job_flag(item, "webhooks.structured")) options.mapper.map = trilha_map_cloudevents_structured;

  trilha_webhook **webhook = &hosted->webhooks[index];
  trilha_error own = {0};
  trilha_status status = trilha_error_copy(&own, &item->invalid);
  if (status == TRILHA_OK) status = trilha_webhook_new(&options, webhook, &own);
  if (status == TRILHA_OK) status = trilha_webhook_check_address(*webhook, &own);
  if (status != TRILHA_OK)
    return trilha_error_set(err, status, own.code, "webhook '%s': %s", destination.size > 0 ? destination.data : "",
                            own.text);
  hosted->transports[index] = trilha_webhook_transport(*webhook, destination);
  return TRILHA_OK;
}
