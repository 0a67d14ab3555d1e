/* cli/doctor/installation: turns the command line into the doctor's options, and prints a finding. */
#include "cli/doctor/installation.h"

#include <unistd.h>

#include "cli/core/absent.h"
#include "cli/core/advice.h"
#include "cli/outbox/sources.h"
#include "cli/serve/serve_internal.h"
#include "view/words.h"

enum { LEVEL_COLUMNS = 9 };

int trilha_cli_installation_init(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_installation *in) {
  *in = (trilha_cli_installation){.config = NULL};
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
  in->needs_store_variable = cli->advice.needs_store_variable;
  cli->advice.needs_store_variable = false; /* a report says so once, at its end */
  in->options.advice = cli->advice;
  in->options.advice.host = trilha_cli_host(cli);
  if (!in->options.declared.names_store) trilha_cli_add_nearby_store(&in->nearby_store);
  if (in->nearby_store.size > 0) in->options.nearby_store = trilha_buffer_text(&in->nearby_store).data;
  /* `init --nestjs` writes the file, and a module that names it. */
  in->options.application_has_keyring =
      cli->config_path == NULL && access("package.json", F_OK) == 0 && access("trilha.keyring", F_OK) == 0;
  return TRILHA_EXIT_OK;
}

void trilha_cli_installation_done(trilha_cli_installation *in) {
  trilha_declaration_done(&in->declaration);
  trilha_buffer_done(&in->nearby_store);
  trilha_config_free(in->config);
}

void trilha_cli_hint_at_store_variable(trilha_cli *cli, const trilha_cli_installation *in) {
  trilha_cli_flush(&cli->out);
  if (in->needs_store_variable)
    trilha_cli_hint(cli, "for these commands, set TRILHA_STORE to your --store, which may hold a password",
                    "para estes comandos, defina TRILHA_STORE como o seu --store, que pode conter uma senha");
}

void trilha_cli_hint_at_checked_store(trilha_cli *cli) {
  trilha_cli_flush(&cli->out);
  if (!trilha_cli_uses_default_store(cli)) return;
  if (access("trilha.db", F_OK) != 0)
    trilha_cli_hint_at_service(cli);
  else if (!cli->json)
    trilha_cli_hint(cli, "this report is about trilha.db; for another database, pass --store",
                    "este relatório é sobre trilha.db; para outro banco, use --store");
}

static trilha_advice advice_for(const trilha_cli *cli, const trilha_finding_about *about) {
  trilha_advice advice = cli->advice;
  advice.message_id = about->message_id;
  advice.source = about->is_declared ? about->source.data : NULL;
  advice.schema = about->schema.data;
  advice.outboxes_elsewhere &= about->source.data == NULL;
  return advice;
}

static bool text_quotes_cause(const trilha_finding *finding, const trilha_advice *advice) {
  TRILHA_BUFFER_SCOPED cause = {0};
  trilha_advice_add_text(&cause, advice, finding->about.cause);
  return strstr(finding->text, trilha_buffer_text(&cause).data) != NULL;
}

static void put_cause(trilha_cli *cli, const trilha_finding *finding) {
  const trilha_advice advice = advice_for(cli, &finding->about);
  TRILHA_BUFFER_SCOPED text = {0}, translated = {0}, completed = {0};
  if (finding->about.cause.size == 0 || text_quotes_cause(finding, &advice)) return;
  trilha_buffer_add_string(&text, trilha_cli_choose(cli, (trilha_cli_words){"cause: ", "causa: "}));
  trilha_words_translate(&translated, finding->about.cause, cli->portuguese);
  trilha_advice_add_text(&completed, &advice, trilha_buffer_text(&translated));
  trilha_cli_escape(&text, trilha_buffer_text(&completed));
  trilha_cli_putf(&cli->out, "%*s", LEVEL_COLUMNS, "");
  trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
}

/* Names what only the reader can add to a fix. */
static void put_missing_values(trilha_cli *cli, const char *fix) {
  static const char *const placeholders[] = {"BROKER",  "FILE",        "LOCATION", "LOGIN",   "NAME",
                                             "PATTERN", "PRIMARY_URL", "PRODUCER", "PROGRAM", "REASON",
                                             "ROLE",    "TYPE",        "URL"};
  if (strncmp(fix, "psql ", strlen("psql ")) == 0) {
    trilha_cli_tell(cli, "%*sSet PGHOST, PGDATABASE and PGUSER first.\n",
                    "%*sDefina antes PGHOST, PGDATABASE e PGUSER.\n", LEVEL_COLUMNS, "");
    return;
  }
  for (const char *word = fix; *word != '\0'; word += strcspn(word, " "), word += strspn(word, " "))
    for (size_t i = 0; i < sizeof placeholders / sizeof placeholders[0]; i++)
      if (trilha_text_is((trilha_text){word, strcspn(word, " ")}, placeholders[i]))
        trilha_cli_tell(cli, "%*sReplace %s with your own value.\n", "%*sTroque %s pelo seu valor.\n", LEVEL_COLUMNS,
                        "", placeholders[i]);
}

void trilha_cli_put_finding(trilha_cli *cli, const trilha_finding *finding, bool with_fix) {
  static const trilha_cli_words names[] = {
      {"note", "nota"}, {"skipped", "omitido"}, {"warning", "aviso"}, {"problem", "problema"}};
  static const trilha_cli_style styles[] = {TRILHA_STYLE_DIM, TRILHA_STYLE_WARN, TRILHA_STYLE_WARN, TRILHA_STYLE_BAD};
  TRILHA_BUFFER_SCOPED text;
  trilha_buffer_init(&text, 0);
  TRILHA_BUFFER_SCOPED headline = {0}, whole = {0};
  const trilha_finding_style style = {.causes = TRILHA_CAUSES_ALL};
  trilha_finding_add_headline(&headline, finding, style);
  trilha_finding_add_text(&whole, finding, style);
  if (finding->about.destination.data != NULL)
    trilha_buffer_add_format(&text, "%s: ", finding->subject);
  else
    trilha_buffer_add_format(&text, "%s, %s: ", finding->subject, finding->check);
  const size_t rest = headline.size + strlen(". ");
  trilha_cli_escape(&text, trilha_buffer_text(&headline));
  trilha_cli_style_set(&cli->out, styles[finding->level]);
  trilha_cli_putf(&cli->out, "%-*s", LEVEL_COLUMNS, trilha_cli_choose(cli, names[finding->level]));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
  put_cause(cli, finding);
  if (whole.size > rest) {
    trilha_buffer_clear(&text);
    trilha_cli_escape(&text, trilha_text_of(trilha_buffer_text(&whole).data + rest));
    trilha_cli_putf(&cli->out, "%*s", LEVEL_COLUMNS, "");
    trilha_cli_wrap(cli, &cli->out, trilha_buffer_text(&text).data, LEVEL_COLUMNS);
  }
  if (!with_fix || finding->fix == NULL) return;
  trilha_cli_putf(&cli->out, "%*s$ ", LEVEL_COLUMNS, "");
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_BOLD);
  trilha_cli_put_safe(&cli->out, trilha_text_of(finding->fix));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_puts(&cli->out, "\n");
  put_missing_values(cli, finding->fix);
}
