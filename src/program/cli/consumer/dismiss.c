/* cli/consumer/dismiss: `trilha dlq dismiss`. */
#include "cli/consumer/delivery_messages.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "view/repair.h"

/* clang-format off */
#define SAY_SELECT    "give either dead letter ids, or --colony with an optional --cause or --error", "indique ids de dead letters, ou --colony com um --cause ou --error opcional"
#define SAY_WOULD     "dead letters that would be dismissed: %lld\n", "dead letters que seriam dispensadas: %lld\n"
#define SAY_DISMISSED "dead letters dismissed: %lld\n", "dead letters dispensadas: %lld\n"
#define SAY_CONFIRM   "nothing was changed; add --reason and --yes to dismiss them", "nada mudou; acrescente --reason e --yes para dispensá-las"
#define SAY_NO_GROUP  "--error takes the whole error text, or its first 200 characters; `trilha dlq list --json` shows it", \
                      "--error recebe o texto inteiro do erro, ou seus primeiros 200 caracteres; `trilha dlq list --json` o mostra"
/* clang-format on */

/* A group is named by the first 200 characters of its error text. */
static trilha_text group_of(trilha_text error) {
  enum { GROUP_CHARACTERS = 200 };
  size_t at = 0;
  if (error.size == 0 || !trilha_utf8_valid(error.data, error.size)) return error;
  for (size_t i = 0; i < GROUP_CHARACTERS && at < error.size; i++) trilha_utf8_next(error.data, error.size, &at);
  return (trilha_text){error.data, at};
}

/* Checks every id before it dismisses the first. */
static trilha_status dismiss_ids(const trilha_cli_args *args, trilha *handle, trilha_dismiss_options options,
                                 trilha_dismiss_counts *total, trilha_error *error) {
  const bool dry_run = options.dry_run;
  trilha_status status = TRILHA_OK;
  for (int pass = 0; pass < (dry_run ? 1 : 2); pass++) {
    options.dry_run = pass == 0;
    for (size_t i = 0; status == TRILHA_OK && i < (size_t)args->operand_count; i++) {
      trilha_dismiss_counts counts = {0};
      (void)!trilha_cli_whole_number(args->operands[i], &options.id);
      status = trilha_dead_letters_dismiss(handle, &options, &counts, error);
      if (options.dry_run != dry_run) continue;
      total->dismissed += counts.dismissed;
      if (counts.newest_id > total->newest_id) total->newest_id = counts.newest_id;
    }
  }
  return status;
}

/* Counts first, so that no batch takes a dead letter that came after the command began. */
static trilha_status dismiss_group(trilha_cli *cli, trilha *handle, trilha_dismiss_options options,
                                   trilha_dismiss_counts *total, trilha_error *error) {
  trilha_dismiss_options counting = options;
  counting.dry_run = true;
  trilha_cli_progress_begin(cli);
  trilha_status status = trilha_dead_letters_dismiss(handle, &counting, total, error);
  if (status != TRILHA_OK || options.dry_run) return status;
  options.newest_id = total->newest_id;
  options.limit = TRILHA_DISMISS_BATCH;
  total->dismissed = 0;
  trilha_dismiss_counts batch = {0};
  do {
    status = trilha_dead_letters_dismiss(handle, &options, &batch, error);
    total->dismissed += batch.dismissed;
    trilha_cli_progress_show(cli, total->dismissed, (trilha_cli_words){"dead letters", "dead letters"});
  } while (status == TRILHA_OK && batch.dismissed > 0 && batch.newest_id < options.newest_id);
  trilha_cli_progress_hide(cli);
  return status;
}

static void print_counts(trilha_cli *cli, const trilha_dismiss_options *o, const trilha_dismiss_counts *counts) {
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_dismissed, counts, o->dry_run);
    return;
  }
  if (o->dry_run)
    trilha_cli_tell(cli, SAY_WOULD, (long long)counts->dismissed);
  else
    trilha_cli_tell(cli, SAY_DISMISSED, (long long)counts->dismissed);
  trilha_cli_flush(&cli->out); /* before the hints */
  if (counts->dismissed == 0 && o->error.data != NULL) trilha_cli_hint(cli, SAY_NO_GROUP);
  if (counts->dismissed > 0 && o->dry_run && !cli->dry_run) trilha_cli_hint(cli, SAY_CONFIRM);
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  const bool by_id = args->operand_count > 0;
  const trilha_dismiss_options options = {.colonia = trilha_cli_text(args, "colony"),
                                          .error = group_of(trilha_cli_text(args, "error")),
                                          .cause = trilha_cli_text(args, "cause"),
                                          .reason = trilha_cli_text(args, "reason"),
                                          .dry_run = cli->dry_run || (!by_id && !trilha_cli_has(args, "yes"))};
  if (by_id == (options.colonia.size > 0) || (by_id && (options.error.data != NULL || options.cause.data != NULL)))
    return trilha_cli_usage(cli, SAY_SELECT);
  for (size_t i = 0; i < (size_t)args->operand_count; i++) {
    int64_t id = 0;
    if (!trilha_cli_whole_number(args->operands[i], &id) || id < 1)
      return trilha_cli_usage(cli, SAY_ID_INVALID, args->operands[i]);
  }
  if (!options.dry_run && options.reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_dismiss_counts counts = {0};
  int exit_status = trilha_cli_open(cli, &handle);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  trilha_status status = by_id ? dismiss_ids(args, handle, options, &counts, &error)
                               : dismiss_group(cli, handle, options, &counts, &error);
  trilha_close(handle);
  if (status == TRILHA_OK || (!options.dry_run && counts.dismissed > 0)) print_counts(cli, &options, &counts);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"colony", 'c', TRILHA_CLI_TEXT, false, 0, "COLONY", {"all open dead letters of this colony", "todas as dead letters abertas desta colônia"}},
    {"cause", 0, TRILHA_CLI_TEXT, false, 0, "ID", {"with --colony: only those of this cause, as `trilha dlq list --by-cause` lists it", "com --colony: só as desta causa, como `trilha dlq list --by-cause` a lista"}},
    {"error", 0, TRILHA_CLI_TEXT, false, 0, "TEXT", {"with --colony: only those with this error text", "com --colony: só as que têm este texto de erro"}},
    {"reason", 'r', TRILHA_CLI_TEXT, false, 0, "TEXT", {"the reason, for the audit trail (required to dismiss)", "o motivo, para a trilha de auditoria (obrigatório para dispensar)"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"with --colony: dismiss them; without it, only count", "com --colony: dispensá-las; sem esta opção, só contar"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_dlq_dismiss =
  {.noun = "dlq",
   .name = "dismiss",
   .summary = {"close dead letters without handling them", "fechar dead letters sem tratá-las"},
   .explains = {"Closes dead letters that no handler will ever take. Their events stay in the log, and `trilha retry ID` runs one again. "
                "Those that are being retried right now are left alone. It is audited.",
                "Fecha dead letters que nenhum handler vai aceitar. Seus eventos ficam no log, e `trilha retry ID` executa uma de novo. "
                "As que estão sendo reprocessadas agora não mudam. É auditado."},
   .operands = "[ID...]",
   .operands_max = 1000,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = options,
   .examples = {{"trilha dlq dismiss 17 --reason 'a test order'", {"dismiss one", "dispensar uma"}},
                {"trilha dlq dismiss --colony D-4 --error 'unknown currency'", {"count a group", "contar um grupo"}}},
   .run = run};
/* clang-format on */
