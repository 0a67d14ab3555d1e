/* cli/core/outbox: see outbox.h. */
#include "cli/core/outbox.h"

#include "trilha/restore.h"

enum { OUTBOXES_NAMED = 8 };

trilha_outbox_options trilha_cli_outbox_options(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_options shared = trilha_cli_options(cli);
  cli->of_outbox = true;
  return (trilha_outbox_options){.url = cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url,
                                 .schema = trilha_cli_value(args, "schema"),
                                 .diagnostics = shared.diagnostics};
}

int trilha_cli_with_outbox(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_outbox_work work) {
  trilha_outbox_options options = trilha_cli_outbox_options(cli, args);
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_outbox_open(&options, &outbox, &error);
  if (status == TRILHA_OK) status = work(cli, args, outbox, &error);
  trilha_outbox_close(outbox);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

typedef struct outbox_choices {
  const char *wanted; /* empty: the one without a prefix */
  const char *without_prefix;
  bool has_wanted;
  size_t count;
  trilha_buffer text;
} outbox_choices;

static trilha_status add_choice(void *user, bool is_log, const char *schema) {
  outbox_choices *choices = user;
  if (is_log) return TRILHA_OK;
  choices->has_wanted |= strcmp(schema == NULL ? "" : schema, choices->wanted) == 0;
  if (++choices->count > OUTBOXES_NAMED) return TRILHA_OK;
  if (choices->count > 1) trilha_buffer_add_string(&choices->text, ", ");
  if (schema == NULL)
    trilha_buffer_add_string(&choices->text, choices->without_prefix);
  else
    trilha_buffer_add_format(&choices->text, "--schema %s", schema);
  return choices->text.failed;
}

void trilha_cli_hint_at_outboxes(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_has(args, "source") || trilha_cli_has(args, "all-sources")) return;
  const trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
  outbox_choices choices = {
      .wanted = where.schema == NULL ? "" : where.schema,
      .without_prefix = trilha_cli_choose(cli, (trilha_cli_words){"no --schema", "nenhum --schema"})};
  trilha_error ignored = {0};
  if (trilha_restore_parts(where.url, add_choice, &choices, &ignored) == TRILHA_OK && choices.count > 0 &&
      !choices.has_wanted)
    trilha_cli_hint(cli, "for an outbox that this database already has, pass %s%s",
                    "para um outbox que este banco já tem, use %s%s", trilha_buffer_text(&choices.text).data,
                    choices.count > OUTBOXES_NAMED ? ", …" : "");
  trilha_buffer_done(&choices.text);
}
