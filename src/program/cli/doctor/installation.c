/* cli/doctor/installation: turns the command line into the doctor's options, and prints a finding. */
#include "cli/doctor/installation.h"

#include "cli/outbox/sources.h"
#include "cli/serve/serve_internal.h"
#include "os/shell.h"
#include "view/words.h"

enum { LEVEL_COLUMNS = 9 };

/* A URL that may hold a secret is never printed: the fix then names the variable. */
static void note_store_flag(trilha_cli_installation *in, const char *url) {
  TRILHA_BUFFER_SCOPED shown;
  trilha_buffer_init(&shown, 0);
  trilha_config_show(in->config, TRILHA_SETTING_STORE, &shown);
  trilha_buffer_add_string(&in->store_flag, " --store");
  if (trilha_text_is(trilha_buffer_text(&shown), url))
    trilha_doctor_add_word(&in->store_flag, trilha_text_of(url));
  else
    trilha_buffer_add_string(&in->store_flag, " " TRILHA_OS_VARIABLE("TRILHA_STORE"));
  in->options.store_flag = trilha_buffer_text(&in->store_flag).data;
}

static void note_config_variable(trilha_cli_installation *in, const char *path) {
  TRILHA_BUFFER_SCOPED word;
  trilha_buffer_init(&word, 0);
  trilha_doctor_add_word(&word, trilha_text_of(path));
  if (word.size > 0) {
    const char *value = trilha_buffer_text(&word).data + 1,
               *quote = TRILHA_OS_QUOTE_VALUES && *value != '\'' ? "'" : "";
    trilha_buffer_add_format(&in->config_variable, TRILHA_OS_SET_BEFORE("TRILHA_CONFIG", "%s%s%s"), quote, value,
                             quote);
  }
  in->options.config_variable = trilha_buffer_text(&in->config_variable).data;
}

int trilha_cli_installation_init(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_installation *in) {
  *in = (trilha_cli_installation){.config = NULL};
  trilha_buffer_init(&in->store_flag, 0);
  trilha_buffer_init(&in->config_variable, 0);
  int status = trilha_cli_load_config(cli, args, &in->config);
  if (status != TRILHA_EXIT_OK) return status;
  const char *source = trilha_cli_value(args, "source");
  if (source != NULL && trilha_config_outbox(in->config, trilha_text_of(source)) == NULL)
    return trilha_cli_source_unknown(cli, source);
  trilha_error error = {0};
  if (trilha_declaration_init(&in->declaration, in->config, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  in->options = in->declaration.options;
  if (cli->keyring != NULL) in->options.keyring = cli->keyring;
  in->options.only_source = source;
  in->options.old_transaction_s = trilha_cli_number(args, "old-transaction", -1);
  in->options.portuguese = cli->portuguese;
  in->options.may_name_places = true;
  if (trilha_cli_has(args, "store")) note_store_flag(in, in->options.store_url);
  if (trilha_cli_has(args, "config")) note_config_variable(in, cli->config_path);
  return TRILHA_EXIT_OK;
}

void trilha_cli_installation_done(trilha_cli_installation *in) {
  trilha_declaration_done(&in->declaration);
  trilha_config_free(in->config);
  trilha_buffer_done(&in->store_flag);
  trilha_buffer_done(&in->config_variable);
}

void trilha_cli_hint_at_checked_store(trilha_cli *cli) {
  trilha_cli_flush(&cli->out);
  if (trilha_cli_hint_at_store(cli) || cli->json || cli->store_url != NULL || cli->config_path != NULL) return;
  trilha_cli_hint(cli, "this report is about trilha.db; for another database, pass --store",
                  "este relatório é sobre trilha.db; para outro banco, use --store");
}

static void put_cause(trilha_cli *cli, const trilha_finding *finding) {
  const trilha_text cause = finding->about.cause;
  TRILHA_BUFFER_SCOPED text = {0};
  if (cause.size == 0 || memmem(finding->text, strlen(finding->text), cause.data, cause.size) != NULL) return;
  trilha_buffer_add_string(&text, trilha_cli_choose(cli, (trilha_cli_words){"cause: ", "causa: "}));
  TRILHA_BUFFER_SCOPED translated = {0};
  trilha_words_translate(&translated, cause, cli->portuguese);
  trilha_cli_escape(&text, trilha_buffer_text(&translated));
  trilha_cli_putf(&cli->out, "%*s", LEVEL_COLUMNS, "");
  trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
}

void trilha_cli_put_finding(trilha_cli *cli, const trilha_finding *finding, bool with_fix) {
  static const trilha_cli_words names[] = {
      {"note", "nota"}, {"skipped", "omitido"}, {"warning", "aviso"}, {"problem", "problema"}};
  static const trilha_cli_style styles[] = {TRILHA_STYLE_DIM, TRILHA_STYLE_WARN, TRILHA_STYLE_WARN, TRILHA_STYLE_BAD};
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  trilha_buffer_add_format(&text, "%s, %s: ", finding->subject, finding->check);
  const char *headline = finding->headline == NULL ? finding->text : finding->headline;
  const size_t rest = strlen(headline) + strlen(". ");
  trilha_cli_escape(&text, trilha_text_of(headline));
  trilha_cli_style_set(&cli->out, styles[finding->level]);
  trilha_cli_putf(&cli->out, "%-*s", LEVEL_COLUMNS, trilha_cli_choose(cli, names[finding->level]));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
  put_cause(cli, finding);
  if (strlen(finding->text) > rest) {
    trilha_buffer_clear(&text);
    trilha_cli_escape(&text, trilha_text_of(finding->text + rest));
    trilha_cli_putf(&cli->out, "%*s", LEVEL_COLUMNS, "");
    trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
  }
  if (!with_fix || finding->fix == NULL) return;
  trilha_cli_putf(&cli->out, "%*s$ ", LEVEL_COLUMNS, "");
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_BOLD);
  trilha_cli_put_safe(&cli->out, trilha_text_of(finding->fix));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_puts(&cli->out, "\n");
}
