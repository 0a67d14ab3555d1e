/* cli/service/setup_part: installs a source's outbox and makes its routes match the file. */
#include <stdlib.h>

#include "base/arena.h"
#include "base/diagnostics.h"
#include "base/error.h"
#include "cli/service/plan.h"

typedef struct route {
  struct route *next;
  const char *pattern, *destination;
} route;

typedef struct routes {
  trilha_arena arena;
  route *first;
} routes;

static bool migrates(const trilha_config *config) {
  return trilha_text_is(trilha_config_text(config, TRILHA_SETTING_SERVE_MIGRATE), "true");
}

static bool declares_routes(const trilha_config_destination *d, const trilha_config_source *source) {
  return d->type_count > 0 && trilha_config_destination_serves(d, source);
}

static bool has_declared_routes(const trilha_config *config, const trilha_config_source *source) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  for (size_t i = 0; i < count; i++)
    if (declares_routes(&all[i], source)) return true;
  return false;
}

static trilha_status plan_setup(trilha_plan *plan, const trilha_config *config, trilha_error *error) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < count; i++) {
    const trilha_part_spec spec = {
        .name = sources[i].name.data, .settings = trilha_config_section(config, "destinations"), .source = &sources[i]};
    if (migrates(config) || has_declared_routes(config, &sources[i])) status = trilha_plan_add(plan, &spec, error);
  }
  return status;
}

/* Refuses a pattern here, because a reload must not accept a file whose routes cannot be added. */
static trilha_status check_patterns(trilha_part *part, trilha_error *error) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(part->config, &count);
  for (size_t i = 0; i < count; i++)
    for (size_t k = 0; declares_routes(&all[i], part->spec.source) && k < all[i].type_count; k++) {
      const char *star = strchr(all[i].types[k], '*');
      if (star != NULL && star[1] != '\0')
        return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                                "the type %s of destination %s may have a * only at its end", all[i].types[k],
                                all[i].name);
    }
  return TRILHA_OK;
}

static trilha_status keep_route(void *user, trilha_text pattern, trilha_text destination) {
  routes *all = user;
  route *kept = trilha_arena_alloc(&all->arena, sizeof *kept);
  if (kept == NULL) return TRILHA_NO_MEMORY;
  *kept = (route){all->first, trilha_arena_copy(&all->arena, pattern), trilha_arena_copy(&all->arena, destination)};
  all->first = kept;
  return kept->pattern == NULL || kept->destination == NULL ? TRILHA_NO_MEMORY : TRILHA_OK;
}

static trilha_status change_route(const trilha_part *part, trilha_outbox *outbox, const route *r, bool add,
                                  trilha_error *error) {
  trilha_text pattern = trilha_text_of(r->pattern), destination = trilha_text_of(r->destination);
  trilha_error own = {0};
  trilha_status status = add ? trilha_outbox_route_add(outbox, pattern, destination, &own)
                             : trilha_outbox_route_remove(outbox, pattern, destination, &own);
  if (status != TRILHA_OK && strcmp(own.code, "ROUTE_NOT_FOUND") == 0) return TRILHA_OK; /* another instance did it */
  if (status != TRILHA_OK) {
    trilha_error_while(&own, "changing a route; the outbox's owner can run `trilha outbox route%s '%s' %s`",
                       add ? "" : " --remove", r->pattern, r->destination);
    return trilha_error_copy(error, &own);
  }
  trilha_fields fields = {0};
  trilha_fields_string(&fields, "change", add ? "added" : "removed");
  trilha_fields_text(&fields, "pattern", pattern);
  trilha_fields_text(&fields, "destination", destination);
  trilha_emit(&part->diagnostics, TRILHA_INFO, "serve.route_changed", "a route was changed to match the file", &fields);
  return TRILHA_OK;
}

static trilha_status add_missing(const trilha_part *part, trilha_outbox *outbox, const trilha_config_destination *d,
                                 const routes *stored, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < d->type_count; i++) {
    const route *r = stored->first;
    while (r != NULL && (strcmp(r->destination, d->name) != 0 || strcmp(r->pattern, d->types[i]) != 0)) r = r->next;
    if (r == NULL) status = change_route(part, outbox, &(route){NULL, d->types[i], d->name}, true, error);
  }
  return status;
}

static trilha_status remove_undeclared(const trilha_part *part, trilha_outbox *outbox,
                                       const trilha_config_destination *d, const routes *stored, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  for (const route *r = stored->first; status == TRILHA_OK && r != NULL; r = r->next) {
    bool stays = strcmp(r->destination, d->name) != 0;
    for (size_t i = 0; !stays && i < d->type_count; i++) stays = strcmp(r->pattern, d->types[i]) == 0;
    if (!stays) status = change_route(part, outbox, r, false, error);
  }
  return status;
}

/* All additions come first, so that a type that moves to another pattern or destination always has a route. */
static trilha_status apply_routes(const trilha_part *part, trilha_outbox *outbox, trilha_error *error) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(part->config, &count);
  routes stored = {0};
  trilha_status status = trilha_outbox_routes(outbox, keep_route, &stored, error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (declares_routes(&all[i], part->spec.source)) status = add_missing(part, outbox, &all[i], &stored, error);
  for (size_t i = 0; status == TRILHA_OK && i < count; i++)
    if (declares_routes(&all[i], part->spec.source)) status = remove_undeclared(part, outbox, &all[i], &stored, error);
  trilha_arena_done(&stored.arena);
  return status;
}

static trilha_status run_setup(trilha_part *part, trilha_error *error) {
  trilha_outbox_options where = trilha_part_outbox(part);
  where.lock_timeout_ms = TRILHA_PART_MIGRATION_WAIT_MS;
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  if (status == TRILHA_OK && migrates(part->config)) status = trilha_outbox_install(outbox, false, NULL, NULL, error);
  if (status == TRILHA_OK && has_declared_routes(part->config, part->spec.source))
    status = apply_routes(part, outbox, error);
  trilha_outbox_close(outbox);
  return status;
}

const trilha_part_kind trilha_part_kind_setup = {
    .name = "setup", .plan = plan_setup, .open = check_patterns, .run = run_setup};
