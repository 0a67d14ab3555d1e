/* cli/outbox/story: reads a story from the installation's outboxes and its log. */
#include "cli/outbox/story.h"

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/sources.h"
#include "story/spares.h"

enum { LOCK_TIMEOUT_MS = 5000 };

static bool is_among(const char *name, const char *const *names) {
  while (*names != NULL && strcmp(*names, name) != 0) names++;
  return *names != NULL;
}

int trilha_cli_check_story_options(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const own[] = {"story", "tenant", "aggregate-type", "scan", NULL};
  static const char *const locating[] = {"schema", "source", NULL};
  const bool wants_story = trilha_cli_has(args, "story");
  for (size_t i = 0; i < args->given_count; i++) {
    const char *name = args->given[i].option->name;
    if (trilha_cli_own_option(cli->verb, name) == NULL || is_among(name, locating)) continue;
    if (wants_story && !is_among(name, own)) return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "story", name);
    if (!wants_story && is_among(name, own))
      return trilha_cli_usage(cli, "option --%s needs --story", "a opção --%s exige --story", name);
  }
  if (!wants_story || !trilha_cli_has(args, "source")) return TRILHA_EXIT_OK;
  if (trilha_cli_has(args, "store")) return trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, "store");
  return trilha_cli_has(args, "schema") ? trilha_cli_usage(cli, SAY_SOURCE_NOT_WITH, "schema") : TRILHA_EXIT_OK;
}

typedef struct lender {
  const trilha_cli_outbox_address *addresses;
  trilha_spare_outboxes spares;
} lender;

static trilha_status take(void *user, size_t index, trilha_outbox **ret_outbox, trilha_error *err) {
  lender *l = user;
  const trilha_cli_outbox_address *address = &l->addresses[index];
  const trilha_outbox_options where = {address->url, address->schema, .lock_timeout_ms = LOCK_TIMEOUT_MS};
  return trilha_spares_take(&l->spares, &where, ret_outbox, err);
}

static void give(void *user, size_t index, trilha_outbox *take_outbox) {
  lender *l = user;
  trilha_spares_give(&l->spares, l->addresses[index].url, take_outbox);
}

/* --source and --schema name the outbox in which the story starts. */
static int choose_start(const trilha_cli_targets *t, trilha_text *ret_source) {
  const char *source = trilha_cli_value(t->args, "source"), *schema = trilha_cli_value(t->args, "schema");
  if (source == NULL && schema == NULL) return TRILHA_EXIT_OK;
  size_t count = 0;
  for (size_t i = 0; i < t->outbox_count; i++) {
    const trilha_cli_outbox_address *one = &t->outboxes[i];
    if (source != NULL ? strcmp(one->name, source) == 0 : trilha_text_is(trilha_text_of(one->schema), schema))
      *ret_source = trilha_text_of(count++ == 0 ? one->name : NULL); /* several databases may have the schema */
  }
  if (count > 0) return TRILHA_EXIT_OK;
  if (source != NULL) return trilha_cli_source_unknown(t->cli, source);
  return trilha_cli_usage(t->cli, "no outbox has the schema %s; leave out --schema to search all",
                          "nenhum outbox tem o schema %s; omita --schema para buscar em todos", schema);
}

/* An installation may have only outboxes. */
static bool is_absent(const trilha_error *error) {
  return strcmp(error->code, "STORE_NOT_INITIALIZED") == 0 || error->status == TRILHA_NOT_FOUND;
}

static int report(const trilha_cli_targets *t, const trilha_story *story) {
  trilha_cli *cli = t->cli;
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_story_view, story);
  else
    trilha_cli_print_story(t, story);
  trilha_cli_flush(&cli->out);
  if (story->gaps != NULL && story->gaps->kind == TRILHA_GAP_UNSEARCHED) return TRILHA_EXIT_UNAVAILABLE;
  if (story->count > 0) return TRILHA_EXIT_OK;
  trilha_cli_say(
      cli, "found no message or event with this id or aggregate key; keys are case-sensitive",
      "nenhuma mensagem ou evento encontrado com este id ou esta chave de agregado; as chaves distinguem maiúsculas");
  return TRILHA_EXIT_FAILED;
}

static int read_story(trilha_cli_targets *t) {
  const trilha_text text = trilha_text_of(t->args->operands[0]);
  trilha_story_query query = {.id = text,
                              .aggregate_key = text,
                              .tenant_id = trilha_cli_text(t->args, "tenant"),
                              .aggregate_type = trilha_cli_text(t->args, "aggregate-type"),
                              .scan = trilha_cli_number(t->args, "scan", 0)};
  trilha_error error = {0}, of_log = {0};
  trilha_text *names = trilha_arena_array(&t->arena, t->outbox_count, sizeof *names);
  if (names == NULL) {
    trilha_cli_say(t->cli, SAY_NO_MEMORY);
    return TRILHA_EXIT_FAILED;
  }
  for (size_t i = 0; i < t->outbox_count; i++) names[i] = trilha_text_of(t->outboxes[i].name);
  trilha_options options = trilha_cli_options(t->cli);
  options.keyring = NULL;
  const bool has_log = trilha_open(&options, &t->log, &of_log) == TRILHA_OK;
  if (!has_log && t->outbox_count == 0) {
    if (!is_absent(&of_log)) return trilha_cli_fail(t->cli, &of_log);
    trilha_cli_say(t->cli, "found no outbox: name your database with --store, and apply your migrations",
                   "nenhum outbox encontrado: indique seu banco com --store e aplique suas migrações");
    return TRILHA_EXIT_FAILED;
  }
  int code = choose_start(t, &query.source);
  if (code != TRILHA_EXIT_OK) return code;
  lender outboxes = {.addresses = t->outboxes};
  trilha_spares_init(&outboxes.spares);
  const trilha_story_stores stores = {.names = names,
                                      .count = t->outbox_count,
                                      .take = take,
                                      .give = give,
                                      .user = &outboxes,
                                      .concurrent = true,
                                      .log = t->log,
                                      .log_failure = has_log || is_absent(&of_log) ? NULL : &of_log};
  trilha_story story;
  code = trilha_story_read(&stores, &query, &story, &error) == TRILHA_OK ? report(t, &story)
                                                                         : trilha_cli_fail(t->cli, &error);
  trilha_story_done(&story);
  trilha_spares_done(&outboxes.spares);
  return code;
}

int trilha_cli_run_story(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_cli_targets targets = {.cli = cli, .args = args, .all_outboxes = true};
  int code = trilha_cli_targets_list_outboxes(&targets);
  if (code == TRILHA_EXIT_OK) code = read_story(&targets);
  trilha_cli_targets_done(&targets);
  return code;
}
