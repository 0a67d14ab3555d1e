/* cli/serve/errors_verbs: `trilha errors list|explain`: which HTTP status a code has, and by which rule. */
#include "cli/core/record.h"
#include "cli/serve/error_page.h"
#include "cli/serve/serve_internal.h"
#include "cli/serve/serve_messages.h"
#include "trilha/errors.h"
#include "view/log.h"

static void row_members(trilha_buffer *out, const char *code, unsigned status, const char *rule, const char *because) {
  trilha_view_error_code(out, code, status, rule);
  trilha_json_put_string(out, "because", because);
}

static void row(trilha_cli *cli, trilha_cli_table *table, const char *code, unsigned status, const char *rule,
                const char *because) {
  char number[16];
  trilha_buffer text = {0};
  trilha_buffer_add_u64(&text, status);
  memcpy(number, text.data, text.size + 1);
  trilha_buffer_done(&text);
  if (!cli->json) {
    const char *const cells[] = {code, number, rule, because};
    for (size_t i = 0; i < 4; i++) trilha_cli_table_add(table, trilha_text_of(cells[i]));
    return;
  }
  TRILHA_CLI_PUT_RECORD(cli, row_members, code, status, rule, because);
}

static int with_map(trilha_cli *cli,
                    void (*show)(trilha_cli *, trilha_cli_table *, const trilha_error_map *, const char *),
                    const char *operand) {
  static const char *const headings[] = {"CODE", "STATUS", "RULE", "BECAUSE"};
  trilha_error_map *map = NULL;
  trilha_error error = {0};
  if (trilha_error_map_new(&map, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, 4);
  table.firm[0] = table.right[1] = true;
  show(cli, &table, map, operand);
  if (!cli->json && operand == NULL) trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  trilha_error_map_free(map);
  return TRILHA_EXIT_OK;
}

static void show_all(trilha_cli *cli, trilha_cli_table *table, const trilha_error_map *map, const char *operand) {
  (void)operand;
  unsigned status = 0;
  for (size_t i = 0; trilha_error_map_at(map, i) != NULL; i++) {
    const trilha_error_mapping *m = trilha_error_map_at(map, i);
    row(cli, table, m->code, m->status, "exact", m->because);
  }
  for (size_t i = 0; trilha_error_suffix_at(i, &status) != NULL; i++)
    row(cli, table, trilha_error_suffix_at(i, &status), status, "suffix", NULL);
  row(cli, table, "*", 400, "otherwise", NULL);
}

static void show_one(trilha_cli *cli, trilha_cli_table *table, const trilha_error_map *map, const char *operand) {
  const trilha_error_mapping *mapping = NULL;
  const char *suffix = NULL;
  unsigned status = trilha_error_map_status(map, trilha_text_of(operand), &mapping, &suffix);
  if (!cli->json)
    trilha_cli_tell(cli, "HTTP status: %u\n", "status HTTP: %u\n", status);
  else if (mapping != NULL)
    row(cli, table, operand, status, "exact", mapping->because);
  else
    row(cli, table, operand, status, suffix == NULL ? "otherwise" : suffix, NULL);
}

int trilha_cli_show_error_codes(trilha_cli *cli) {
  return with_map(cli, show_all, NULL);
}

static int trilha_cli_run_errors_list(trilha_cli *cli, const trilha_cli_args *args) {
  (void)args;
  return trilha_cli_show_error_codes(cli);
}

static int trilha_cli_run_errors_explain(trilha_cli *cli, const trilha_cli_args *args) {
  int status = with_map(cli, show_one, args->operands[0]);
  if (status == TRILHA_EXIT_OK && !cli->json && !trilha_cli_put_error_advice(cli, args->operands[0]))
    trilha_cli_hint(
        cli, "Trilha has no such code: check its spelling, or look in the handler or transport that set it",
        "a Trilha não tem esse código: confira a grafia, ou procure no handler ou transporte que o definiu");
  trilha_error known = {0};
  memcpy(known.code, args->operands[0], strnlen(args->operands[0], sizeof known.code - 1));
  if (!trilha_advice_lacks_log(&known)) trilha_cli_hint_remedy(cli, &known); /* the reader may not want a log */
  return status;
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_errors_list =
  {.noun = "errors",
   .name = "list",
   .summary = {"list the HTTP statuses of error codes", "listar os status HTTP dos códigos de erro"},
   .explains = {"Lists the rules that map an error code to an HTTP status, in the order in which they apply: "
                "exact codes with their reason, then ten suffixes, then the default 400. API responses never "
                "include the reason.",
                "Lista as regras que associam um código de erro a um status HTTP, na ordem em que valem: "
                "códigos exatos com o motivo, depois dez sufixos, depois o padrão 400. As respostas da API "
                "nunca incluem o motivo."},
   .manual = "With --json, each line has code, status, rule and because.",
   .operands = "",
   .shared = TRILHA_CLI_JSON,
   .examples = {{"trilha errors list", {"the whole table", "a tabela inteira"}}},
   .run = trilha_cli_run_errors_list};

const trilha_cli_verb trilha_cli_verb_errors_explain =
  {.noun = "errors",
   .name = "explain",
   .summary = {"explain one error code", "explicar um código de erro"},
   .explains = {"Shows what an error code means, what to do about it, and its HTTP status. --json gives only the status.",
                "Mostra o status HTTP de um código de erro e, em inglês, o significado e o que fazer. --json dá só o status."},
   .operands = "CODE",
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_JSON,
   .examples = {{"trilha errors explain STORE_URL_INVALID", {"what to do?", "o que fazer?"}}},
   .run = trilha_cli_run_errors_explain};
/* clang-format on */
