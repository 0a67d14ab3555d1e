/* cli/service/handlers: see handlers.h. */
#include "cli/service/handlers.h"

#include <stdio.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "base/hash.h"
#include "cli/outbox/destination.h"

/* Enough to tell an outbox's receivers apart, and too few to confirm a guess at a secret in a URL. */
enum { PLACE_DIGEST_SIZE = 3, PLACE_SIZE = 32 };

bool trilha_handlers_has_routes(const trilha_config_destination *destination, const trilha_config_source *source) {
  return destination->type_count > 0 && trilha_config_destination_serves(destination, source);
}

bool trilha_handlers_is_refusal(const trilha_error *error) {
  return strcmp(error->code, "HANDLER_RENAMED") == 0 || strcmp(error->code, "HANDLER_NAME_TAKEN") == 0 ||
         strcmp(error->code, "BACKFILL_REFUSED") == 0;
}

/* --- the items -------------------------------------------------------------------------------------------------- */

typedef struct items {
  trilha_arena *arena;
  trilha_buffer list; /* of trilha_declared */
  bool lacks_memory;
} items;

/* The transport and a digest of its receiver, such as "webhook 3fa2c1". */
static trilha_text place_of(items *all, const trilha_config_destination *d) {
  TRILHA_BUFFER_SCOPED receiver = {0};
  const char *url = trilha_node_text(d->transport, "url");
  if (url != NULL) trilha_buffer_add_string(&receiver, url);
  for (const char *const *word = trilha_node_words(d->transport, "command", NULL); *word != NULL; word++)
    trilha_buffer_append(&receiver, *word, strlen(*word) + 1);
  all->lacks_memory |= receiver.failed != TRILHA_OK;
  if (receiver.size == 0) return trilha_text_of(d->transport->name);
  unsigned char digest[TRILHA_SHA256_SIZE];
  char hex[2 * PLACE_DIGEST_SIZE + 1], place[PLACE_SIZE];
  trilha_sha256(trilha_buffer_text(&receiver), digest);
  trilha_hex(digest, PLACE_DIGEST_SIZE, hex);
  snprintf(place, sizeof place, "%s %s", d->transport->name, hex);
  const char *kept = trilha_arena_copy(all->arena, trilha_text_of(place));
  all->lacks_memory |= kept == NULL;
  return trilha_text_of(kept);
}

static void add_item(items *all, trilha_declared item) {
  trilha_buffer_append(&all->list, &item, sizeof item);
}

static void add_handlers(items *all, const trilha_config_destination *d) {
  trilha_declared item = {.role = TRILHA_ROLE_HANDLER,
                          .name = trilha_text_of(d->name),
                          .place = place_of(all, d),
                          .formerly = trilha_text_of(d->formerly),
                          .from = trilha_text_of(d->from)};
  for (size_t i = 0; i < d->type_count; i++) {
    item.type_pattern = trilha_text_of(d->types[i]);
    add_item(all, item);
  }
}

static bool has_type(const trilha_config_destination *d, const char *type) {
  for (size_t i = 0; i < d->type_count; i++)
    if (strcmp(d->types[i], type) == 0) return true;
  return false;
}

/* A destination that is still in the file was not renamed, even if it has handed a type over to `own`. */
static void add_others(items *all, const trilha_part *part, const trilha_config_destination *own, bool has_handlers) {
  size_t count = 0;
  const trilha_config_destination *first = trilha_config_destinations(part->config, &count);
  for (const trilha_config_destination *d = first; d < first + count; d++) {
    if (d == own || !trilha_config_destination_serves(d, part->spec.source)) continue;
    for (size_t i = 0; i < own->type_count; i++) {
      const bool has_it = has_type(d, own->types[i]);
      const trilha_declared item = {.role = TRILHA_ROLE_OTHER,
                                    .type_pattern = trilha_text_of(own->types[i]),
                                    .name = trilha_text_of(d->name),
                                    .formerly = trilha_text_of(has_it ? d->formerly : NULL)};
      if (!has_handlers || !has_it) add_item(all, item);
    }
  }
}

static void log_ignored_start(const trilha_part *part, const trilha_declaration *declaration,
                              const trilha_declared_result *result) {
  trilha_text logged = {0};
  for (size_t i = 0; i < declaration->count; i++) {
    if (result->placements[i].past != TRILHA_PAST_IGNORED || trilha_text_equal(declaration->items[i].name, logged))
      continue;
    logged = declaration->items[i].name;
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "destination", logged);
    trilha_emit(&part->diagnostics, TRILHA_WARNING, "serve.from_ignored",
                "the destination already gets messages, so `from` is ignored; use a resend to repeat them", &fields);
  }
}

static trilha_status declare(const trilha_part *part, trilha_outbox *outbox, const items *all,
                             trilha_declaration declaration, trilha_declared_result *ret_result, trilha_error *error) {
  if (all->lacks_memory || all->list.failed != TRILHA_OK) return trilha_error_no_memory(error);
  declaration.items = (const trilha_declared *)(const void *)all->list.data;
  declaration.count = all->list.size / sizeof(trilha_declared);
  declaration.former_line = "formerly: {}";
  const trilha_status status = trilha_outbox_declare(outbox, &declaration, all->arena, ret_result, error);
  if (status == TRILHA_OK && !declaration.dry_run) log_ignored_start(part, &declaration, ret_result);
  return status;
}

/* --- every destination of a source ------------------------------------------------------------------------------ */

static trilha_status declare_source(const trilha_part *part, trilha_outbox *outbox, bool dry_run, trilha_arena *arena,
                                    trilha_declared_result *ret_result, trilha_error *error) {
  size_t count = 0;
  const trilha_config_destination *first = trilha_config_destinations(part->config, &count);
  items all = {.arena = arena};
  for (const trilha_config_destination *d = first; d < first + count; d++) {
    if (!trilha_handlers_has_routes(d, part->spec.source)) continue;
    add_handlers(&all, d);
    add_others(&all, part, d, true);
  }
  const trilha_declaration how = {.routes = TRILHA_ROUTES_CHANGE, .only_enqueues = true, .dry_run = dry_run};
  const trilha_status status = declare(part, outbox, &all, how, ret_result, error);
  trilha_buffer_done(&all.list);
  return status;
}

trilha_status trilha_handlers_check(const trilha_part *part, trilha_outbox *outbox, trilha_error *error) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_declared_result result = {0};
  return declare_source(part, outbox, true, &arena, &result, error);
}

static void log_added(const trilha_part *part, const trilha_route_name *route) {
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "change", "added");
  trilha_fields_text(&fields, "pattern", route->type_pattern);
  trilha_fields_text(&fields, "destination", route->destination);
  trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.route_changed", "a route was added to match the file", &fields);
}

trilha_status trilha_handlers_add_routes(const trilha_part *part, trilha_outbox *outbox, trilha_error *error) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_declared_result before = {0}, after = {0};
  trilha_status status = declare_source(part, outbox, true, &arena, &before, error);
  if (status != TRILHA_OK || before.missing_count == 0) return status;
  status = declare_source(part, outbox, false, &arena, &after, error);
  for (size_t i = 0; status == TRILHA_OK && i < before.missing_count; i++) log_added(part, &before.missing[i]);
  return status;
}

/* --- one destination -------------------------------------------------------------------------------------------- */

static void add_name(trilha_handlers_relay *relay, trilha_text name) {
  for (size_t i = 0; i < relay->count; i++)
    if (trilha_text_equal(relay->names[i], name)) return;
  if (relay->count < TRILHA_OUTBOX_DESTINATIONS_MAX) relay->names[relay->count++] = name;
}

/* The destination owns the routes of all the names in `relay`, to which this adds those that the outbox returns. */
static trilha_status declare_names(const trilha_part *part, trilha_outbox *outbox,
                                   const trilha_config_destination *destination, trilha_arena *arena,
                                   trilha_handlers_relay *relay, trilha_error *error) {
  items all = {.arena = arena};
  add_handlers(&all, destination);
  for (size_t i = 0; i < relay->count; i++)
    add_item(&all, (trilha_declared){.role = TRILHA_ROLE_OWNER, .name = relay->names[i]});
  add_others(&all, part, destination, false);
  trilha_declared_result result = {0};
  trilha_error own = {0};
  trilha_status status =
      declare(part, outbox, &all, (trilha_declaration){.routes = TRILHA_ROUTES_CHANGE}, &result, &own);
  if (status == TRILHA_DENIED) /* the routes that exist are still delivered, and health names the others */
    status = declare(part, outbox, &all, (trilha_declaration){.routes = TRILHA_ROUTES_KEEP}, &result, &own);
  trilha_buffer_done(&all.list);
  if (status != TRILHA_OK) return trilha_error_copy(error, &own);
  relay->build = result.build;
  relay->lacks_routes = result.missing_count > 0;
  for (size_t i = 0; i < destination->type_count; i++)
    for (size_t k = 0; k < result.placements[i].count; k++) add_name(relay, result.placements[i].runs_at[k]);
  return TRILHA_OK;
}

trilha_status trilha_handlers_declare(const trilha_part *part, trilha_outbox *outbox,
                                      const trilha_config_destination *destination, trilha_arena *arena,
                                      trilha_handlers_relay *ret_relay, trilha_error *error) {
  *ret_relay = (trilha_handlers_relay){.names = {trilha_text_of(destination->name)}, .count = 1};
  /* The former name may have messages of types that the file has dropped. A new outbox has never had it. */
  const trilha_outbox_options where = trilha_part_outbox(part);
  const trilha_text former = trilha_text_of(destination->formerly);
  if (former.size > 0 && trilha_cli_check_destination(&where, former, NULL) == TRILHA_OK) add_name(ret_relay, former);
  const size_t named = ret_relay->count;
  const trilha_status status = declare_names(part, outbox, destination, arena, ret_relay, error);
  /* A file that is rolled back learns the newer name only now, and must drop the types that were added there. */
  return status == TRILHA_OK && ret_relay->count > named
             ? declare_names(part, outbox, destination, arena, ret_relay, error)
             : status;
}
