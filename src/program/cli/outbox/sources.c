/* cli/outbox/sources: which registered outboxes a verb works on. */
#include "cli/outbox/sources.h"

#include <stdlib.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/outbox.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/serve/serve_internal.h"

int trilha_cli_source_unknown(trilha_cli *cli, const char *name) {
  trilha_error error = {0};
  trilha_error_set(&error, TRILHA_NOT_FOUND, "SOURCE_NOT_FOUND",
                   "the configuration registers no source %s; `trilha source list` names them", name);
  return trilha_cli_fail(cli, &error);
}

static bool is_named(const trilha_config_source *source, const trilha_text *names, size_t count) {
  for (size_t i = 0; i < count; i++)
    if (trilha_text_equal(source->name, names[i])) return true;
  return count == 0;
}

/* The exit status; no name at all means every source. */
static int choose(trilha_cli *cli, trilha_cli_sources *sources, const trilha_text *names, size_t name_count) {
  size_t count = 0;
  const trilha_config_source *all = trilha_config_outboxes(sources->config, &count);
  for (size_t i = 0; i < name_count; i++)
    if (trilha_config_outbox(sources->config, names[i]) == NULL) return trilha_cli_source_unknown(cli, names[i].data);
  for (size_t i = 0; i < count; i++)
    if (is_named(&all[i], names, name_count)) sources->list[sources->count++] = &all[i];
  return sources->count > 0 ? TRILHA_EXIT_OK : trilha_cli_usage(cli, SAY_NO_SOURCES);
}

int trilha_cli_sources_take(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_sources *sources) {
  bool some = trilha_cli_has(args, "source"), all = trilha_cli_has(args, "all-sources");
  *sources = (trilha_cli_sources){.count = 0};
  if (!some && !all)
    return trilha_cli_has(args, "config") ? trilha_cli_usage(cli, SAY_CONFIG_WITHOUT_SOURCE) : TRILHA_EXIT_OK;
  if (some && all) return trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, "all-sources");
  static const char *const where[] = {"store", "schema"};
  for (size_t i = 0; i < sizeof where / sizeof where[0]; i++)
    if (trilha_cli_has(args, where[i])) return trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, where[i]);
  size_t count = 0;
  trilha_text *names = trilha_cli_values(args, "source", &count);
  int status = trilha_cli_load_config(cli, args, &sources->config);
  if (status == TRILHA_EXIT_OK) status = choose(cli, sources, names, count);
  free(names);
  return status;
}

void trilha_cli_sources_done(trilha_cli_sources *sources) {
  trilha_config_free(sources->config);
  *sources = (trilha_cli_sources){.count = 0};
}

bool trilha_cli_source_serves(const trilha_config_source *source, trilha_text destination) {
  for (size_t i = 0; i < source->destination_count; i++)
    if (trilha_text_equal(source->destinations[i], destination)) return true;
  return source->destination_count == 0;
}

/* A command that names its outbox with --store must work although the configuration is unreadable. */
trilha_config *trilha_cli_load_sources_quietly(const trilha_cli *cli) {
  enum { FILE_MAX = 1 << 20 };
  TRILHA_BUFFER_SCOPED yaml = {0};
  trilha_config *config = NULL;
  if (cli->config_path == NULL || trilha_cli_read_file(cli->config_path, FILE_MAX, &yaml, NULL) != TRILHA_OK)
    return NULL;
  const trilha_config_sources from = {
      .yaml = trilha_buffer_text(&yaml), .path = cli->config_path, .environment = getenv, .part = "sources"};
  return trilha_config_load(&from, &config, NULL) == TRILHA_OK ? config : NULL;
}

int64_t trilha_cli_retry_ms(trilha_cli *cli, trilha_outbox_options where) {
  trilha_config *config = trilha_cli_load_sources_quietly(cli);
  size_t count = 0;
  const trilha_config_source *all = config == NULL ? NULL : trilha_config_outboxes(config, &count), *found = NULL;
  /* An operator's URL often has another role than the source's, so the schema alone matches too. */
  for (size_t i = 0; i < count; i++)
    if (trilha_text_equal(all[i].schema, trilha_text_of(where.schema)) &&
        (found == NULL || trilha_text_is(all[i].store, where.url)))
      found = &all[i];
  const int64_t retry_ms = trilha_config_retry_ms(found);
  trilha_config_free(config);
  return retry_ms;
}
