/* sources/declaration: see declaration.h. */
#include "sources/declaration.h"

#include "base/error.h"
#include "config/declared.h"
#include "config/kafka.h"
#include "sources/archive_settings.h"

static bool is_unsigned(const trilha_config_node *transport) {
  return strcmp(transport->name, "webhook") == 0 && trilha_node_text(transport, "secret_file") == NULL &&
         trilha_node_text(transport, "secrets") == NULL;
}

static bool declare_outbox(trilha_arena *arena, const trilha_config *config, const trilha_config_source *source,
                           trilha_doctor_outbox *outbox) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  trilha_doctor_destination *served = trilha_arena_array(arena, count, sizeof *served);
  *outbox = (trilha_doctor_outbox){.name = source->name.data,
                                   .url = source->store.data,
                                   .schema = source->schema.data,
                                   .is_declared = true,
                                   .expected = source->destinations,
                                   .expected_count = source->destination_count,
                                   .destinations = served};
  for (size_t i = 0; served != NULL && i < count; i++)
    if (trilha_config_destination_serves(&all[i], source))
      served[outbox->destination_count++] = (trilha_doctor_destination){all[i].name,
                                                                        (const char *const *)all[i].types,
                                                                        all[i].type_count,
                                                                        all[i].transport->name,
                                                                        is_unsigned(all[i].transport),
                                                                        all[i].formerly};
  return served != NULL;
}

static bool declare_lists(trilha_arena *arena, const trilha_config *config, trilha_doctor_declared *declared) {
  size_t source_count = 0, count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &source_count);
  const trilha_config_consumer *all = trilha_config_consumers(config, &count);
  trilha_doctor_outbox *outboxes = trilha_arena_array(arena, source_count, sizeof *outboxes);
  trilha_doctor_consumer *consumers = trilha_arena_array(arena, count, sizeof *consumers);
  if (outboxes == NULL || consumers == NULL) return false;
  for (size_t i = 0; i < source_count; i++)
    if (!declare_outbox(arena, config, &sources[i], &outboxes[i])) return false;
  for (size_t i = 0; i < count; i++)
    consumers[i] = (trilha_doctor_consumer){all[i].colony,     all[i].group,      all[i].types,
                                            all[i].type_count, all[i].from_start, all[i].timeout_ms};
  declared->outboxes = outboxes;
  declared->outbox_count = source_count;
  declared->consumers = consumers;
  declared->consumer_count = count;
  return true;
}

static bool is_set(const void *user, const char *section, const char *source, const char *setting) {
  size_t count = 0;
  if (strcmp(setting, "resolved_days") == 0) /* it may come from the environment */
    return trilha_config_number(user, TRILHA_SETTING_DEAD_LETTERS_RESOLVED_DAYS) != 0;
  const trilha_config_source *sources = trilha_config_outboxes(user, &count);
  const trilha_config_node *node = section == NULL ? NULL : trilha_config_section(user, section);
  for (size_t i = 0; section == NULL && source != NULL && i < count; i++)
    if (trilha_text_is(sources[i].name, source)) node = trilha_config_source_node(user, &sources[i]);
  return node != NULL && (strcmp(setting, "to") == 0 ? trilha_node_text(node, setting) != NULL
                                                     : trilha_node_number(node, setting) != 0);
}

static trilha_status use_archive(const void *config, trilha *log, trilha_error *error) {
  return trilha_archive_apply_settings(log, config, NULL, error);
}

trilha_status trilha_declaration_init(trilha_declaration *declaration, const trilha_config *config,
                                      trilha_error *error) {
  *declaration = (trilha_declaration){.options = {.store_url = trilha_config_text(config, TRILHA_SETTING_STORE).data,
                                                  .keyring = trilha_config_text(config, TRILHA_SETTING_KEYRING).data,
                                                  .old_transaction_s = -1}};
  trilha_doctor_declared *declared = &declaration->options.declared;
  *declared = (trilha_doctor_declared){
      .names_store = trilha_config_origin(config, TRILHA_SETTING_STORE) != TRILHA_ORIGIN_DEFAULT,
      .without_log = trilha_text_is(trilha_config_text(config, TRILHA_SETTING_SERVE_EVENT_LOG), "false"),
      .key_database = trilha_config_text(config, TRILHA_SETTING_KEY_DATABASE).data,
      .erasure_ledger = trilha_config_text(config, TRILHA_SETTING_ERASURE_LEDGER).data,
      .is_set = is_set,
      .archives = trilha_node_text(trilha_archive_section(config), "to") != NULL,
      .archive_before = trilha_archive_configured_job(config, declaration->archive_before).before,
      .use_archive = use_archive,
      .user = config};
  if (!declare_lists(&declaration->arena, config, declared)) return trilha_error_no_memory(error);
  const trilha_status status = trilha_config_kafka(config, &declaration->kafka, error);
  if (status == TRILHA_OK && declaration->kafka.size > 0) declared->kafka = declaration->kafka.data;
  return status;
}

void trilha_declaration_done(trilha_declaration *declaration) {
  trilha_arena_done(&declaration->arena);
  trilha_buffer_done(&declaration->kafka);
}
