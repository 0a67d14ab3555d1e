/* cli/service/setup_part: installs a source's outbox, and adds the routes of the file. */
#include "base/error.h"
#include "cli/service/handlers.h"
#include "cli/service/plan.h"

static bool migrates(const trilha_config *config) {
  return trilha_text_is(trilha_config_text(config, TRILHA_SETTING_SERVE_MIGRATE), "true");
}

static bool has_declared_routes(const trilha_config *config, const trilha_config_source *source) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(config, &count);
  for (size_t i = 0; i < count; i++)
    if (trilha_handlers_has_routes(&all[i], source)) return true;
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
    for (size_t k = 0; trilha_handlers_has_routes(&all[i], part->spec.source) && k < all[i].type_count; k++) {
      const char *star = strchr(all[i].types[k], '*');
      if (star != NULL && star[1] != '\0')
        return trilha_error_set(error, TRILHA_INVALID, "CONFIG_INVALID",
                                "the type %s of destination %s may have a * only at its end", all[i].types[k],
                                all[i].name);
    }
  return TRILHA_OK;
}

/* A worker declares its own destination. For the others this stands in for half a minute, which lets the routes go that
 * the file has dropped, even if only `trilha worker run` delivers. */
static trilha_status declare_skipped(const trilha_part *part, trilha_outbox *outbox, trilha_error *error) {
  size_t count = 0;
  const trilha_config_destination *all = trilha_config_destinations(part->config, &count);
  trilha_status status = TRILHA_OK;
  for (const trilha_config_destination *d = all; status == TRILHA_OK && d < all + count; d++) {
    if (!trilha_handlers_has_routes(d, part->spec.source) ||
        trilha_plan_selects(part->config, &trilha_part_kind_worker, part->spec.name, d->name))
      continue;
    TRILHA_ARENA_SCOPED arena = {0};
    trilha_handlers_relay unused;
    trilha_error own = {0};
    status = trilha_handlers_declare(part, outbox, d, &arena, &unused, &own);
    if (status == TRILHA_DENIED) return TRILHA_OK; /* such a login can remove no route either */
    if (status != TRILHA_OK) status = trilha_error_copy(error, &own);
  }
  return status;
}

static trilha_status announce_setup(trilha_part *part, bool dry_run, trilha_error *error) {
  if (!has_declared_routes(part->config, part->spec.source)) return TRILHA_OK;
  const trilha_outbox_options where = trilha_part_outbox(part);
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  if (status == TRILHA_OK) status = (dry_run ? trilha_handlers_check : trilha_handlers_add_routes)(part, outbox, error);
  trilha_outbox_close(outbox);
  return status;
}

static trilha_status run_setup(trilha_part *part, trilha_error *error) {
  trilha_outbox_options where = trilha_part_outbox(part);
  where.lock_timeout_ms = TRILHA_PART_MIGRATION_WAIT_MS;
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&where, &outbox, error);
  if (status == TRILHA_OK && migrates(part->config)) status = trilha_outbox_install(outbox, false, NULL, NULL, error);
  if (status == TRILHA_OK && has_declared_routes(part->config, part->spec.source))
    status = trilha_handlers_add_routes(part, outbox, error);
  if (status == TRILHA_OK) status = declare_skipped(part, outbox, error);
  trilha_outbox_close(outbox);
  return status;
}

const trilha_part_kind trilha_part_kind_setup = {
    .name = "setup", .plan = plan_setup, .open = check_patterns, .run = run_setup, .announce = announce_setup};
