/* cli/retry/targets: see targets.h. */
#include "cli/retry/targets.h"

#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "cli/core/config_file.h"
#include "cli/core/messages.h"
#include "cli/outbox/sources.h"
#include "doctor/doctor.h"
#include "trilha/delivery.h"

static const char *keep(trilha_cli_targets *t, trilha_text text) {
  const char *copy = text.data == NULL ? NULL : trilha_arena_copy(&t->arena, text);
  t->out_of_memory |= copy == NULL && text.data != NULL;
  return copy;
}

static int check_memory(trilha_cli_targets *t) {
  if (!t->out_of_memory) return TRILHA_EXIT_OK;
  trilha_cli_say(t->cli, SAY_NO_MEMORY);
  return TRILHA_EXIT_FAILED;
}

static void add_outbox(void *user, const trilha_doctor_outbox *outbox) {
  trilha_cli_targets *t = user;
  trilha_cli_outbox_address *all = realloc(t->outboxes, (t->outbox_count + 1) * sizeof *all);
  t->out_of_memory |= all == NULL;
  if (all == NULL) return;
  t->outboxes = all;
  all[t->outbox_count++] =
      (trilha_cli_outbox_address){keep(t, trilha_text_of(outbox->name)), keep(t, trilha_text_of(outbox->url)),
                                  keep(t, trilha_text_of(outbox->schema)), outbox->is_declared};
}

int trilha_cli_targets_list_outboxes(trilha_cli_targets *t) {
  const char *url = t->cli->store_url == NULL ? "sqlite:trilha.db" : t->cli->store_url;
  const char *schema = trilha_cli_value(t->args, "schema"), *source = trilha_cli_value(t->args, "source");
  if (t->all_outboxes) schema = source = NULL;
  if (schema != NULL) {
    add_outbox(t, &(trilha_doctor_outbox){.name = schema, .url = url, .schema = schema});
    return check_memory(t);
  }
  /* As in the outbox subcommands, --store sets the configured sources aside. */
  trilha_config *config = NULL;
  int code = trilha_cli_has(t->args, "store") ? TRILHA_EXIT_OK : trilha_cli_load_config(t->cli, t->args, &config);
  size_t count = 0;
  const trilha_config_source *sources = config == NULL ? NULL : trilha_config_outboxes(config, &count);
  for (size_t i = 0; i < count; i++) {
    const trilha_config_source *s = &sources[i];
    if (source == NULL || trilha_text_is(s->name, source))
      add_outbox(t, &(trilha_doctor_outbox){
                        .name = s->name.data, .url = s->store.data, .schema = s->schema.data, .is_declared = true});
  }
  trilha_config_free(config);
  if (code == TRILHA_EXIT_OK && source != NULL && t->outbox_count == 0)
    code = trilha_cli_source_unknown(t->cli, source);
  if (code == TRILHA_EXIT_OK && count == 0)
    trilha_doctor_each_outbox(&(trilha_doctor_options){.store_url = url}, add_outbox, t);
  return code == TRILHA_EXIT_OK ? check_memory(t) : code;
}

static void add_target(trilha_cli_targets *t, trilha_cli_target target) {
  trilha_cli_target **end = &t->first;
  while (*end != NULL) end = &(*end)->next;
  *end = trilha_arena_alloc(&t->arena, sizeof target);
  t->out_of_memory |= *end == NULL;
  if (*end != NULL) **end = target;
}

/* Turns the result into the ids to read: none, all ambiguous ones, or the one. */
static trilha_status resolve(const trilha_id_query *query, trilha_text ret_ids[TRILHA_ID_MATCHES_MAX],
                             size_t *ret_count, trilha_id_matches *matches, trilha_error *error) {
  const trilha_status status = trilha_id_resolve(query, matches, error);
  const bool none = status == TRILHA_NOT_FOUND && matches->id.data == matches->ids[0];
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && !none) return status;
  trilha_error_clear(error);
  *ret_count = status == TRILHA_OK ? 1 : matches->count;
  for (size_t i = 0; i < *ret_count; i++)
    ret_ids[i] = status == TRILHA_OK ? matches->id : trilha_text_of(matches->ids[i]);
  return TRILHA_OK;
}

static trilha_status add_dead_letter(trilha_cli_targets *t, trilha_text number, trilha_error *error) {
  trilha_dead_letters_filter filter = {.colonia = trilha_cli_text(t->args, "colony")};
  trilha_dead_letters *dead_letters = NULL;
  if (number.size == 0 || number.data[0] == '0') return TRILHA_OK; /* the start of an id, too short to look up */
  if (!trilha_cli_whole_number(keep(t, number), &filter.id) || filter.id < 1) return TRILHA_OK;
  const trilha_status status = trilha_dead_letters_query(t->log, &filter, &dead_letters, error);
  if (status == TRILHA_OK && dead_letters->count > 0) {
    const trilha_dead_letter *dead_letter = &dead_letters->items[0];
    add_target(t, (trilha_cli_target){.id = keep(t, trilha_text_of(dead_letter->event_id)),
                                      .receiver = keep(t, trilha_text_of(dead_letter->colonia)),
                                      .status = keep(t, trilha_text_of(dead_letter->status)),
                                      .number = dead_letter->id,
                                      .failed = strcmp(dead_letter->status, "resolved") != 0});
  }
  trilha_dead_letters_free(dead_letters);
  return status;
}

static trilha_status search_log(trilha_cli_targets *t, const char *id, trilha_error *error) {
  trilha_options options = trilha_cli_options(t->cli);
  options.keyring = NULL;
  trilha_status status = trilha_open(&options, &t->log, error);
  const trilha_id_query query = {.kind = TRILHA_ID_DEAD_LETTER,
                                 .text = trilha_text_of(id),
                                 .log = t->log,
                                 .colonia = trilha_cli_text(t->args, "colony")};
  trilha_id_matches matches = {0};
  trilha_text numbers[TRILHA_ID_MATCHES_MAX];
  size_t count = 0;
  if (status == TRILHA_OK) status = resolve(&query, numbers, &count, &matches, error);
  if (status == TRILHA_OK && count == TRILHA_ID_MATCHES_MAX) return trilha_id_resolve(&query, &matches, error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) status = add_dead_letter(t, numbers[i], error);
  return status;
}

typedef struct found_message {
  trilha_cli_targets *targets;
  const trilha_cli_outbox_address *outbox;
  const char *id;
} found_message;

/* A failure during an outage uses no attempt, and so leaves its message Pending. */
static bool is_in_backoff(const trilha_outbox_entry *entry) {
  int64_t due_us = 0;
  if (entry->next_attempt_at.data == NULL || !trilha_timestamp_parse(entry->next_attempt_at, &due_us)) return false;
  return entry->attempts > 0 || due_us > trilha_clock_wall_us();
}

static trilha_status add_delivery(void *user, const trilha_outbox_entry *entry) {
  const found_message *found = user;
  trilha_cli_targets *t = found->targets;
  const trilha_text wanted = trilha_cli_text(t->args, "destination");
  if (wanted.data == NULL || trilha_text_equal(wanted, entry->destination))
    add_target(t, (trilha_cli_target){.outbox = found->outbox,
                                      .id = found->id,
                                      .receiver = keep(t, entry->destination),
                                      .status = keep(t, entry->status),
                                      .failed = trilha_text_is(entry->status, "DeadLettered"),
                                      .in_backoff = is_in_backoff(entry),
                                      .held = entry->held.data != NULL});
  return TRILHA_OK;
}

static trilha_status search_outbox(trilha_cli_targets *t, const trilha_cli_outbox_address *address, const char *id,
                                   trilha_error *error) {
  const trilha_outbox_options where = {.url = address->url, .schema = address->schema};
  trilha_id_query query = {.kind = TRILHA_ID_MESSAGE, .text = trilha_text_of(id)};
  trilha_id_matches matches = {0};
  trilha_text ids[TRILHA_ID_MATCHES_MAX];
  size_t count = 0;
  trilha_status status = trilha_outbox_open(&where, &query.outbox, error);
  if (status == TRILHA_OK) status = resolve(&query, ids, &count, &matches, error);
  if (status == TRILHA_OK && count == TRILHA_ID_MATCHES_MAX) status = trilha_id_resolve(&query, &matches, error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    unsigned char bytes[16];
    char id_text[TRILHA_UUID_TEXT_SIZE];
    if (!trilha_uuid_parse(ids[i], bytes)) continue;
    trilha_uuid_format(bytes, id_text);
    status = trilha_outbox_message(query.outbox, ids[i], add_delivery,
                                   &(found_message){t, address, keep(t, trilha_text_of(id_text))}, error);
    if (status != TRILHA_NOT_FOUND || strcmp(error->code, "MESSAGE_NOT_FOUND") != 0) continue;
    trilha_error_clear(error);
    status = TRILHA_OK;
  }
  trilha_outbox_close(query.outbox);
  return status;
}

static int report(trilha_cli *cli, const char *store, const trilha_error *error) {
  const int code = trilha_cli_fail(cli, error);
  if (error->status == TRILHA_CONFLICT) return TRILHA_EXIT_USAGE;
  trilha_cli_hint(cli, "nothing was retried, because %s could not be searched; --source or --colony narrows the search",
                  "nada foi repetido, pois a busca em %s falhou; --source ou --colony restringe a busca", store);
  return code;
}

int trilha_cli_targets_find(trilha_cli_targets *t, const char *id) {
  const bool of_outbox =
      trilha_cli_has(t->args, "destination") || trilha_cli_has(t->args, "source") || trilha_cli_has(t->args, "schema");
  /* Eight digits can also be one end of a message's id. */
  const bool is_number = strspn(id, "0123456789") == strlen(id) && id[0] != '0' && strlen(id) != 8;
  const bool of_log = trilha_cli_has(t->args, "colony") || (is_number && !of_outbox);
  trilha_error error = {0};
  const int code = of_log ? TRILHA_EXIT_OK : trilha_cli_targets_list_outboxes(t);
  if (code != TRILHA_EXIT_OK) return code;
  if (!of_outbox && search_log(t, id, &error) != TRILHA_OK) {
    if (strcmp(error.code, "STORE_NOT_INITIALIZED") != 0) return report(t->cli, "log", &error);
    if (t->outbox_count == 0) return trilha_cli_fail(t->cli, &error);
    trilha_error_clear(&error); /* an installation may have only outboxes */
  }
  t->cli->of_outbox = true;
  for (size_t i = 0; i < t->outbox_count; i++)
    if (search_outbox(t, &t->outboxes[i], id, &error) != TRILHA_OK) return report(t->cli, t->outboxes[i].name, &error);
  t->cli->of_outbox = false;
  return check_memory(t);
}

void trilha_cli_targets_done(trilha_cli_targets *t) {
  trilha_close(t->log);
  free(t->outboxes);
  trilha_arena_done(&t->arena);
}
