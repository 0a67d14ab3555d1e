/* cli/log/index: `trilha log index`. */
#include "cli/core/cli_internal.h"
#include "cli/core/record.h"
#include "view/search.h"

/* clang-format off */
static const struct { const char *name; trilha_cli_words words; } steps[] = {
  {"build", {"building the index of", "criando o índice de"}},
  {"discard", {"removing the unfinished index of", "removendo o índice inacabado de"}},
  {"prepare", {"creating the partitioned index of", "criando o índice particionado de"}},
  {"attach", {"attaching the index of", "anexando o índice de"}},
  {"drop", {"dropping the index of", "removendo o índice de"}},
  {"wait", {"waiting for another build or transaction on", "aguardando outra criação ou transação em"}}};

static const trilha_cli_words states[] = {
  [TRILHA_SEARCH_INDEX_UNSUPPORTED] = {"SQLite has no payload index", "o SQLite não tem índice de payloads"},
  [TRILHA_SEARCH_INDEX_MISSING] = {"the log has no payload index", "o log não tem índice de payloads"},
  [TRILHA_SEARCH_INDEX_UNFINISHED] = {"the payload index is unfinished; `trilha log index` completes it", "o índice de payloads está inacabado; `trilha log index` o conclui"},
  [TRILHA_SEARCH_INDEX_READY] = {"the payload index is ready", "o índice de payloads está pronto"}};
/* clang-format on */

typedef struct progress {
  trilha_cli *cli;
  bool waiting;
} progress;

static trilha_status show_step(void *user, const char *step, const char *table) {
  progress *p = user;
  const bool waited = p->waiting;
  p->waiting = strcmp(step, "wait") == 0;
  if (waited && p->waiting) return TRILHA_OK;
  if (p->cli->json) TRILHA_CLI_PUT_RECORD(p->cli, trilha_view_search_index_step, step, table);
  for (size_t i = 0; !p->cli->json && i < sizeof steps / sizeof *steps; i++) {
    if (strcmp(steps[i].name, step) != 0) continue;
    trilha_cli_putf(&p->cli->out, "%s ", trilha_cli_choose(p->cli, steps[i].words));
    trilha_cli_put_safe(&p->cli->out, trilha_text_of(table));
    trilha_cli_puts(&p->cli->out, "\n");
  }
  trilha_cli_flush(&p->cli->out);
  return TRILHA_OK;
}

static int run_index(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_search_index index = TRILHA_SEARCH_INDEX_UNSUPPORTED;
  progress p = {.cli = cli};
  const trilha_search_index_job job = {
      .drop = trilha_cli_has(args, "drop"), .dry_run = cli->dry_run, .visit = show_step, .user = &p};
  const int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_status status = trilha_log_index(handle, &job, &index, &error);
  trilha_close(handle);
  if (status != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (cli->json)
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_search_index, index);
  else
    trilha_cli_putf(&cli->out, "%s\n", trilha_cli_choose(cli, states[index]));
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option options[] = {
    {"drop", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"remove the index", "remover o índice"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_log_index =
  {.noun = "log",
   .name = "index",
   .summary = {"index a PostgreSQL log's payloads for events list --where", "indexar os payloads (PostgreSQL) para events list --where"},
   .explains = {"Builds a GIN index while publishers keep running. It needs the log's owner and a connection without a pooler. "
                "After an interruption, run it again. With --dry-run it only shows whether the index exists.",
                "Cria um índice GIN enquanto os publicadores continuam rodando. Exige o dono do log e uma conexão sem pooler. "
                "Após uma interrupção, execute-o de novo. Com --dry-run, só mostra se o índice existe."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = options,
   .examples = {{"trilha log index --store postgresql://app@localhost/app", {"build the index, or complete it", "criar o índice, ou concluí-lo"}}},
   .run = run_index};
/* clang-format on */
