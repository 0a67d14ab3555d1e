/* cli/outbox/source_option: finds a command's outbox, from a source's name or as the only one. */
#include "cli/outbox/source_option.h"

#include <stdlib.h>

#include "base/store_url.h"
#include "cli/core/groups.h"
#include "cli/core/messages.h"
#include "cli/log/scripts.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/sources.h"
#include "cli/serve/serve_internal.h"
#include "doctor/doctor.h"
#include "trilha/outbox.h"

#define SAY_WHICH_SOURCE                                             \
  "%s registers several sources; choose one with --source NAME: %s", \
      "%s registra várias fontes; escolha uma com --source NOME: %s"

static void add_option(trilha_cli *cli, trilha_cli_args *args, const char *name, trilha_text value) {
  memcpy(args->from_source, value.data, value.size + 1);
  /* The subcommand's own words left room in `given`. */
  args->given[args->given_count++] =
      (trilha_cli_given){.option = trilha_cli_own_option(cli->verb, name), .value = args->from_source};
}

static int use(trilha_cli *cli, trilha_cli_args *args, const trilha_config_source *source) {
  trilha_buffer_add_text(&cli->source_name, source->name);
  cli->advice.source = trilha_buffer_text(&cli->source_name).data;
  if (trilha_cli_own_option(cli->verb, "source")->repeats) {
    add_option(cli, args, "source", source->name);
    return TRILHA_EXIT_OK;
  }
  free(cli->configured_store);
  cli->store_url = cli->configured_store = strdup(source->store.data);
  cli->store_applied = true;
  if (source->schema.data != NULL) add_option(cli, args, "schema", source->schema);
  if (cli->store_url != NULL) return TRILHA_EXIT_OK;
  trilha_cli_say(cli, SAY_NO_MEMORY);
  return TRILHA_EXIT_FAILED;
}

static trilha_status skip_route(void *user, trilha_text pattern, trilha_text destination) {
  return TRILHA_OK;
}

/* On SQLite, a command without --schema may mean an outbox without a prefix in the store itself. */
static bool means_the_store(const trilha_cli *cli) {
  const trilha_outbox_options where = {.url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url};
  if (trilha_store_url_kind(trilha_text_of(where.url)) == TRILHA_STORE_KIND_POSTGRES) return false;
  bool from_environment = cli->store_url != NULL && cli->store_url != cli->configured_store;
  if (from_environment && strcmp(cli->verb->name, "install") == 0) return true;
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_routes(outbox, skip_route, NULL, &error);
  trilha_outbox_close(outbox);
  return status != TRILHA_NOT_FOUND;
}

static bool wants_default(const trilha_cli *cli, const trilha_cli_args *args) {
  const trilha_cli_verb *verb = cli->verb;
  /* Most steps of a restore apply to the whole database unless an outbox is named. */
  if (verb->noun != NULL && strcmp(verb->noun, "restore") == 0 && strcmp(verb->name, "reconcile") != 0) return false;
  return cli->config_path != NULL && !trilha_cli_has(args, "store") && !trilha_cli_has(args, "schema") &&
         !trilha_cli_has(args, "all-sources") && !means_the_store(cli);
}

static int use_the_only_source(trilha_cli *cli, trilha_cli_args *args, const trilha_config *config) {
  size_t count = 0;
  const trilha_config_source *sources = trilha_config_outboxes(config, &count);
  if (count <= 1) return count == 0 ? TRILHA_EXIT_OK : use(cli, args, sources);
  TRILHA_BUFFER_SCOPED names = {0};
  for (size_t i = 0; i < count; i++) trilha_buffer_add_format(&names, "%s%s", i == 0 ? "" : ", ", sources[i].name.data);
  return trilha_cli_usage(cli, SAY_WHICH_SOURCE, cli->config_path, trilha_buffer_text(&names).data);
}

int trilha_cli_apply_source(trilha_cli *cli, trilha_cli_args *args) {
  const trilha_cli_option *option = trilha_cli_own_option(cli->verb, "source");
  const char *name = trilha_cli_value(args, "source");
  if (option == NULL || trilha_cli_own_option(cli->verb, "schema") == NULL) return TRILHA_EXIT_OK;
  if (cli->verb->noun == NULL) return TRILHA_EXIT_OK; /* guarantees and retry keep the log's store */
  if (name == NULL ? !wants_default(cli, args) : option->repeats) return TRILHA_EXIT_OK;
  if (trilha_cli_has(args, "store")) return trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, "store");
  if (trilha_cli_has(args, "schema")) return trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, "schema");
  trilha_config *config = NULL;
  int status = trilha_cli_load_config(cli, args, &config);
  if (status != TRILHA_EXIT_OK) return status;
  const trilha_config_source *source = name == NULL ? NULL : trilha_config_outbox(config, trilha_text_of(name));
  if (name == NULL)
    status = use_the_only_source(cli, args, config);
  else
    status = source == NULL ? trilha_cli_source_unknown(cli, name) : use(cli, args, source);
  trilha_config_free(config);
  return status;
}

/* --- the only outbox of a database -------------------------------------------------------------------------------- */

typedef struct found_outboxes {
  size_t count;
  trilha_buffer schema; /* of the first; empty: it has no prefix */
} found_outboxes;

static void note_outbox(void *user, const trilha_doctor_outbox *outbox) {
  found_outboxes *found = user;
  if (found->count++ == 0 && outbox->schema != NULL) trilha_buffer_add_string(&found->schema, outbox->schema);
}

/* On SQLite, no --schema also names the outbox without a prefix, which may not be installed yet. These run unattended,
 * and would then deliver, stop or delete the messages of another module. */
static bool must_not_guess_on_sqlite(const char *title) {
  static const char *const titles[] = {"outbox install", "worker run", "worker drain", "purge run"};
  for (size_t i = 0; i < sizeof titles / sizeof titles[0]; i++)
    if (strcmp(title, titles[i]) == 0) return true;
  return false;
}

static bool lacks_schema(const trilha_cli *cli, const trilha_cli_args *args, const char *url) {
  char title[TRILHA_CLI_TITLE_SIZE];
  if (trilha_advice_scope_of(trilha_text_of(trilha_cli_title(cli->verb, title))) != TRILHA_SCOPE_OUTBOX) return false;
  if (trilha_cli_has(args, "schema") || trilha_cli_has(args, "source") || trilha_cli_has(args, "all-sources"))
    return false;
  if (cli->advice.source != NULL) return false; /* the configuration's only source, which has no prefix */
  if (trilha_store_url_kind(trilha_text_of(url)) != TRILHA_STORE_KIND_POSTGRES) return !must_not_guess_on_sqlite(title);
  if (strcmp(cli->verb->name, "install") != 0) return true;
  return !trilha_cli_has(args, "print-sql") && !trilha_cli_wants_scripts(args); /* to write SQL, it must not connect */
}

void trilha_cli_apply_only_outbox(trilha_cli *cli, trilha_cli_args *args) {
  const char *url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url;
  if (!lacks_schema(cli, args, url)) return;
  found_outboxes found = {0};
  trilha_doctor_each_outbox(&(trilha_doctor_options){.store_url = url}, note_outbox, &found);
  if (found.count == 1 && found.schema.size > 0 && found.schema.size < sizeof args->from_source) {
    add_option(cli, args, "schema", trilha_buffer_text(&found.schema));
    cli->advice.schema = args->from_source; /* an advised `outbox install` would not find it again */
    /* The user may have meant an outbox that is not installed yet. */
    trilha_cli_hint(cli, "using the database's only outbox, %s", "usando o único outbox do banco, %s",
                    args->from_source);
  }
  trilha_buffer_done(&found.schema);
}
