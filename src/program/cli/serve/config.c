/* cli/serve/config: `trilha config check|show`. */
#include <stdlib.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/serve/serve_internal.h"
#include "cli/serve/serve_messages.h"
#include "cli/service/check.h"
#include "cli/service/connections.h"
#include "yaml/yaml.h"

void trilha_cli_come_to_rest(void) {
  trilha_yaml_unload();
#ifdef __GLIBC__
  malloc_trim(0);
#endif
}

static void on_checked(void *user, const char *subject, const char *path, const trilha_error *problem) {
  trilha_cli *cli = user;
  if (problem == NULL) return;
  TRILHA_BUFFER_SCOPED where = {0};
  trilha_buffer_add_format(&where, "%s:", subject);
  const trilha_config_problem p = {cli->config_path == NULL ? "environment" : cli->config_path, 0, 0,
                                   cli->json ? trilha_text_of(subject) : trilha_buffer_text(&where),
                                   trilha_text_of(problem->text)};
  trilha_cli_config_problem(cli, &p);
}

static void put_warning(void *user, const trilha_diagnostic *diagnostic) {
  if (diagnostic->level != TRILHA_WARNING || diagnostic->field_count == 0) return;
  const trilha_text part = diagnostic->fields[0].text;
  trilha_cli_hint(user, "warning: %.*s: %s", "aviso: %.*s: %s", (int)part.size, part.data, diagnostic->message);
}

static void put_connections_json(trilha_cli *cli, const trilha_connection_budget *budget) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_number(&json, "connections", budget->total);
  trilha_json_open_array(&json, "pools");
  for (size_t i = 0; i < budget->count; i++) {
    trilha_json_open(&json);
    trilha_json_put_string(&json, "setting", budget->pools[i].setting);
    trilha_json_put_number(&json, "connections", budget->pools[i].connections);
    trilha_json_close(&json);
  }
  trilha_json_close_array(&json);
  trilha_cli_put_members(cli, &json);
}

static void put_result(trilha_cli *cli, const trilha_config *config) {
  trilha_connection_budget budget;
  trilha_count_connections(cli, config, &budget);
  const bool has_connections = budget.serves && budget.count > 0;
  if (cli->json) {
    if (has_connections) put_connections_json(cli, &budget);
    return;
  }
  trilha_cli_tell(cli, SAY_CONFIG_FINE);
  if (cli->config_path == NULL)
    trilha_cli_tell(cli, ", but no file was read: there is no trilha.yaml here; name one with --config",
                    ", mas nenhum arquivo foi lido: não há trilha.yaml aqui; indique um com --config");
  trilha_cli_puts(&cli->out, "\n");
  if (!has_connections) return;
  trilha_cli_tell(cli, "each instance opens at most %lld PostgreSQL connections\n",
                  "cada instância abre no máximo %lld conexões com o PostgreSQL\n", (long long)budget.total);
  for (size_t i = 0; budget.count > 1 && i < budget.count; i++)
    trilha_cli_putf(&cli->out, "  %s: %lld\n", budget.pools[i].setting, (long long)budget.pools[i].connections);
}

static int trilha_cli_run_config_check(trilha_cli *cli, const trilha_cli_args *args) {
  trilha_config *config = NULL;
  int status = trilha_cli_load_config(cli, args, &config);
  const trilha_diagnostics warnings = {put_warning, cli};
  /* A part would only repeat the problem of a file that it names. */
  if (status == TRILHA_EXIT_OK && !trilha_cli_has(args, "no-files") &&
      (trilha_check_files(config, on_checked, cli) > 0 ||
       trilha_check_parts(cli, config, warnings, on_checked, cli) > 0))
    status = TRILHA_EXIT_REFUSED;
  if (status == TRILHA_EXIT_OK) put_result(cli, config);
  trilha_config_free(config);
  return status;
}

static const char *origin_name(trilha_setting_origin origin) {
  static const char *const names[] = {"default", "file", "environment", "flag"};
  return names[origin];
}

static void show_json(trilha_cli *cli, trilha_setting s, trilha_text value, const char *origin) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_string(&json, "setting", trilha_setting_name(s));
  trilha_json_put_text(&json, "value", value);
  trilha_json_put_string(&json, "origin", origin);
  trilha_json_put_string(&json, "variable", trilha_setting_variable(s));
  trilha_cli_put_members(cli, &json);
}

static int trilha_cli_run_config_show(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const headings[] = {"SETTING", "VALUE", "ORIGIN", "VARIABLE"};
  trilha_config *config = NULL;
  int status = trilha_cli_load_config(cli, args, &config);
  if (status != TRILHA_EXIT_OK) return status;
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, 4);
  table.firm[0] = true;
  table.spare[3] = true;
  for (trilha_setting s = 0; s < TRILHA_SETTING_COUNT; s++) {
    TRILHA_BUFFER_SCOPED value;
    trilha_buffer_init(&value, 0);
    trilha_config_show(config, s, &value);
    const char *origin = origin_name(trilha_config_origin(config, s));
    if (cli->json) {
      show_json(cli, s, trilha_buffer_text(&value), origin);
      continue;
    }
    trilha_cli_table_add(&table, trilha_text_of(trilha_setting_name(s)));
    trilha_cli_table_add(&table, trilha_buffer_text(&value));
    trilha_cli_table_add(&table, trilha_text_of(origin));
    trilha_cli_table_add(&table, trilha_text_of(trilha_setting_variable(s)));
  }
  if (!cli->json) trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
  trilha_config_free(config);
  return TRILHA_EXIT_OK;
}

/* clang-format off */
static const trilha_cli_option config_options[] = {
    CONFIG_OPTION,
    TRILHA_CLI_OPTIONS_END,
};

static const trilha_cli_option check_options[] = {
    CONFIG_OPTION,
    {"no-files", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"check only the text, for a machine without the secrets and programs", "verificar só o texto, numa máquina sem os segredos e programas"}},
    TRILHA_CLI_OPTIONS_END,
};

const trilha_cli_verb trilha_cli_verb_config_check =
  {.noun = "config",
   .name = "check",
   .summary = {"validate the configuration", "validar a configuração"},
   .explains = {"Reads the configuration as 'trilha serve' would and lists everything that is wrong, with line and column. It then opens the files that the configuration names, looks up its programs and validates the listeners, the keys and each part. Secrets are never quoted. Exit status 3 when something is wrong. Otherwise it prints how many PostgreSQL connections one instance may open. It connects to nothing: 'trilha source check' tests the outboxes.",
                "Lê a configuração como 'trilha serve' leria e lista tudo o que está errado, com linha e coluna. Depois abre os arquivos que ela nomeia, procura seus programas e valida os endereços, as chaves e cada parte. Segredos nunca são citados. Código de saída 3 quando algo está errado. Caso contrário, mostra quantas conexões com o PostgreSQL uma instância pode abrir. Não se conecta a nada: 'trilha source check' testa os outboxes."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_WHOLE_CONFIG,
   .options = check_options,
   .examples = {{"trilha config check --config /etc/trilha/trilha.yaml", {"before a restart", "antes de reiniciar"}}},
   .run = trilha_cli_run_config_check};

const trilha_cli_verb trilha_cli_verb_config_show =
  {.noun = "config",
   .name = "show",
   .summary = {"show every setting, its value and its source", "mostrar cada ajuste, seu valor e sua origem"},
   .explains = {"Lists every setting with its value, where that came from (default, file, environment, flag) and the "
                "environment variable that sets it. Passwords are not shown.",
                "Lista cada ajuste com seu valor, de onde ele veio (padrão, arquivo, ambiente, opção) e a variável de "
                "ambiente que o define. Senhas não são mostradas."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_WHOLE_CONFIG,
   .options = config_options,
   .examples = {{"trilha config show --json | jq -r 'select(.origin != \"default\")'",
                 {"what was changed", "o que foi mudado"}}},
   .run = trilha_cli_run_config_show};
/* clang-format on */
