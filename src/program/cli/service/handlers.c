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
  const trilha_part *part;
  trilha_arena *arena;
  trilha_buffer list; /* of trilha_declared */
  bool lacks_memory;
} items;

static const trilha_config_destination *in_file(const trilha_part *part, trilha_text name) {
  size_t count = 0;
  const trilha_config_destination *first = trilha_config_destinations(part->config, &count);
  for (const trilha_config_destination *d = first; d < first + count; d++)
    if (trilha_text_is(name, d->name) && trilha_config_destination_serves(d, part->spec.source)) return d;
  return NULL;
}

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

static bool has_type(const trilha_config_destination *d, const char *type) {
  for (size_t i = 0; d != NULL && i < d->type_count; i++)
    if (strcmp(d->types[i], type) == 0) return true;
  return false;
}

/* A former destination that is still in the file hands over only the types that it no longer lists. Without a place and
 * `from`, another worker's mistake does not stop this one. */
static void add_handlers(items *all, const trilha_config_destination *d, trilha_role role) {
  const trilha_config_destination *former = in_file(all->part, trilha_text_of(d->formerly));
  trilha_declared item = {.role = role, .name = trilha_text_of(d->name)};
  if (role == TRILHA_ROLE_HANDLER) {
    item.place = place_of(all, d);
    item.from = trilha_text_of(d->from);
  }
  for (size_t i = 0; i < d->type_count; i++) {
    item.type_pattern = trilha_text_of(d->types[i]);
    item.formerly = trilha_text_of(has_type(former, d->types[i]) ? NULL : d->formerly);
    add_item(all, item);
  }
}

static void add_others(items *all, const trilha_config_destination *own, trilha_role role) {
  size_t count = 0;
  const trilha_config_destination *first = trilha_config_destinations(all->part->config, &count);
  for (const trilha_config_destination *d = first; d < first + count; d++)
    if (d != own && trilha_config_destination_serves(d, all->part->spec.source)) add_handlers(all, d, role);
}

static trilha_declared *items_of(const items *all, size_t *ret_count) {
  *ret_count = all->list.size / sizeof(trilha_declared);
  return (trilha_declared *)(void *)all->list.data;
}

/* Each name of the file is delivered by its own worker, whatever type a message has. */
static trilha_status check_receivers(const trilha_part *part, const trilha_declaration *declaration,
                                     const trilha_declared_result *result, trilha_error *error) {
  for (size_t i = 0; i < declaration->count; i++) {
    const trilha_declared *item = &declaration->items[i];
    const trilha_config_destination *own = in_file(part, item->name);
    for (size_t k = 0; item->role == TRILHA_ROLE_HANDLER && k < result->placements[i].count; k++) {
      const trilha_config_destination *other = in_file(part, result->placements[i].runs_at[k]);
      if (other != NULL && (other->type_count == 0 || !trilha_config_same_receiver(own, other)))
        return trilha_error_set(error, TRILHA_CONFLICT, "HANDLER_NAME_TAKEN",
                                "%s can still get %.*s under the name %s, so both need `types` and the same receiver. "
                                "Give a new destination another name, or change the receiver an hour after the move",
                                own->name, (int)item->type_pattern.size, item->type_pattern.data, other->name);
    }
  }
  return TRILHA_OK;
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

static trilha_status declare(trilha_outbox *outbox, const items *all, trilha_declaration declaration,
                             trilha_declared_result *ret_result, trilha_error *error) {
  if (all->lacks_memory || all->list.failed != TRILHA_OK) return trilha_error_no_memory(error);
  declaration.items = items_of(all, &declaration.count);
  declaration.former_line = "formerly: {}";
  const trilha_status status = trilha_outbox_declare(outbox, &declaration, all->arena, ret_result, error);
  if (status != TRILHA_OK) return status;
  if (!declaration.dry_run) log_ignored_start(all->part, &declaration, ret_result);
  return check_receivers(all->part, &declaration, ret_result, error);
}

/* --- every destination of a source ------------------------------------------------------------------------------ */

static trilha_status declare_source(const trilha_part *part, trilha_outbox *outbox, bool dry_run, trilha_arena *arena,
                                    trilha_declared_result *ret_result, trilha_error *error) {
  items all = {.part = part, .arena = arena};
  add_others(&all, NULL, TRILHA_ROLE_HANDLER);
  const trilha_declaration how = {.routes = TRILHA_ROUTES_CHANGE, .only_enqueues = true, .dry_run = dry_run};
  const trilha_status status = declare(outbox, &all, how, ret_result, error);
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

static bool serves(const trilha_handlers_relay *relay, trilha_text name) {
  for (size_t i = 0; i < relay->count; i++)
    if (trilha_text_equal(relay->names[i], name)) return true;
  return false;
}

/* The relay delivers that name, and owns its routes, unless another entry of the file does. */
static void add_name(items *all, trilha_handlers_relay *relay, trilha_text name) {
  if (serves(relay, name) || relay->count == TRILHA_OUTBOX_DESTINATIONS_MAX) return;
  if (relay->count > 0 && in_file(all->part, name) != NULL) return;
  relay->names[relay->count++] = name;
  add_item(all, (trilha_declared){.role = TRILHA_ROLE_OWNER, .name = name});
}

/* Adds what only the outbox knows: the newer name of a destination whose file was rolled back, and the types of other
 * entries that have moved from or to this one. Returns whether there was any. */
static bool follow_moves(items *all, trilha_handlers_relay *relay, const trilha_declared_result *result) {
  size_t count = 0, unused = 0;
  bool has_changed = false;
  (void)items_of(all, &count);
  const size_t names = relay->count;
  for (size_t i = 0; result->placements != NULL && i < count; i++)
    for (size_t k = 0; k < result->placements[i].count; k++) {
      trilha_declared *item = &items_of(all, &unused)[i]; /* add_name() may move them */
      const trilha_text name = result->placements[i].runs_at[k];
      if (trilha_text_equal(item->name, relay->names[0])) {
        add_name(all, relay, name);
      } else if (item->role == TRILHA_ROLE_OTHER && trilha_text_equal(name, relay->names[0])) {
        item->role = TRILHA_ROLE_HANDLER;
        item->place = place_of(all, in_file(all->part, item->name));
        has_changed = true;
      }
    }
  return has_changed || relay->count > names;
}

static trilha_status declare_build(trilha_outbox *outbox, const items *all, bool dry_run,
                                   trilha_declared_result *ret_result, trilha_error *error) {
  trilha_error own = {0};
  trilha_declaration how = {.routes = TRILHA_ROUTES_CHANGE, .dry_run = dry_run};
  trilha_status status = declare(outbox, all, how, ret_result, &own);
  how.routes = TRILHA_ROUTES_KEEP; /* the routes that exist are still delivered, and health names the others */
  if (status == TRILHA_DENIED) status = declare(outbox, all, how, ret_result, &own);
  return status == TRILHA_OK ? status : trilha_error_copy(error, &own);
}

trilha_status trilha_handlers_declare(const trilha_part *part, trilha_outbox *outbox,
                                      const trilha_config_destination *destination, trilha_arena *arena,
                                      trilha_handlers_relay *ret_relay, trilha_error *error) {
  items all = {.part = part, .arena = arena};
  *ret_relay = (trilha_handlers_relay){.count = 0};
  add_handlers(&all, destination, TRILHA_ROLE_HANDLER);
  add_others(&all, destination, TRILHA_ROLE_OTHER);
  add_name(&all, ret_relay, trilha_text_of(destination->name));
  /* The former name may have messages of types that the file has dropped. A new outbox has never had it. */
  const trilha_outbox_options where = trilha_part_outbox(part);
  const trilha_text former = trilha_text_of(destination->formerly);
  if (former.size > 0 && trilha_cli_check_destination(&where, former, NULL) == TRILHA_OK)
    add_name(&all, ret_relay, former);
  /* A stored build keeps its routes for half a minute, so the first call stores none. */
  trilha_declared_result result = {0};
  trilha_status status = declare_build(outbox, &all, true, &result, error);
  if (status == TRILHA_OK) (void)follow_moves(&all, ret_relay, &result);
  for (bool repeats = status == TRILHA_OK; repeats;) {
    status = declare_build(outbox, &all, false, &result, error);
    repeats = status == TRILHA_OK && follow_moves(&all, ret_relay, &result); /* a step has begun in between */
  }
  trilha_buffer_done(&all.list);
  ret_relay->build = result.build;
  ret_relay->lacks_routes = result.missing_count > 0;
  return status;
}
