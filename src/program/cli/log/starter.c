/* cli/log/starter: the first files of a NestJS application. docs/guide/nestjs.md shows the module of --nestjs-outbox,
 * and docs/event-log/nestjs-bus.md that of --nestjs. */
#include "cli/log/starter.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "cli/log/scripts.h"
#include "input/input.h"
#include "json/json.h"
#include "redaction/redaction.h"
#include "starter_files.h"

#define SAY_ALONE \
  "--%s only writes files, and cannot be combined with --%s", "--%s só escreve arquivos, e não aceita --%s"
#define SAY_NO_APPLICATION                                                \
  "there is no package.json here: run this in your application's folder", \
      "não há package.json aqui: execute na pasta da sua aplicação"
#define SAY_UNREADABLE                                                                              \
  "\npackage.json cannot be read: %s\nIf its \"type\" is \"module\", add .js to the path below.\n", \
      "\nNão foi possível ler package.json: %s\nSe o seu \"type\" for \"module\", acrescente .js ao caminho abaixo.\n"
#define LINES_TO_PASTE "  import { OrdersModule } from './orders.module%s';\n  imports: [OrdersModule],\n\n"
#define SAY_NEXT                                                      \
  "\nAdd to src/app.module.ts:\n\n" LINES_TO_PASTE                    \
  "In src/main.ts, call app.enableShutdownHooks().\n"                 \
  "Add %strilha.db* to .gitignore.\n"                                 \
  "Start with NODE_ENV=development to see the errors of handlers.\n", \
      "\nAcrescente a src/app.module.ts:\n\n" LINES_TO_PASTE          \
      "Em src/main.ts, chame app.enableShutdownHooks().\n"            \
      "Acrescente %strilha.db* ao .gitignore.\n"                      \
      "Inicie com NODE_ENV=development para ver os erros dos handlers.\n"

/* In the order of meson.build. */
enum { FIRST_TYPE, BUS_MODULE, OUTBOX_MODULE };

/* `content` NULL: a keyring with a new key. */
static trilha_status write_missing(trilha_cli *cli, const char *name, const char *content, trilha_error *error) {
  if (access(name, F_OK) == 0) {
    trilha_cli_tell(cli, "%s: already there\n", "%s: já existe\n", name);
    return TRILHA_OK;
  }
  if (cli->dry_run) {
    trilha_cli_tell(cli, "%s: would be created\n", "%s: seria criado\n", name);
    return TRILHA_OK;
  }
  char path[64];
  snprintf(path, sizeof path, "%s", name);
  const trilha_status status = content == NULL ? trilha_keyring_add(trilha_text_of(name), TRILHA_TEXT("k1"), error)
                                               : trilha_cli_create_file(path, content, error);
  if (status == TRILHA_OK) trilha_cli_tell(cli, "%s: created\n", "%s: criado\n", name);
  return status;
}

/* An ES module's imports need the suffix ".js", with which Jest finds no TypeScript file in a CommonJS package. */
static const char *import_suffix(trilha_cli *cli) {
  const trilha_json_limits limits = TRILHA_JSON_LIMITS;
  TRILHA_BUFFER_SCOPED text = {0};
  trilha_input_decoder decoder = {0};
  trilha_json_document *package = NULL;
  trilha_error error = {0};
  if (trilha_input_read("package.json", limits.bytes_max, &decoder, NULL, &text, &error) != TRILHA_OK ||
      trilha_json_parse(trilha_buffer_text(&text), &limits, &package, NULL, &error) != TRILHA_OK) {
    trilha_cli_tell(cli, SAY_UNREADABLE, error.text);
    return "";
  }
  const bool is_module = trilha_text_is(trilha_json_member_string(package->values, "type"), "module");
  trilha_json_document_free(package);
  return is_module ? ".js" : "";
}

int trilha_cli_write_starter(trilha_cli *cli, const trilha_cli_args *args) {
  const bool with_bus = trilha_cli_has(args, "nestjs");
  const char *flag = with_bus ? "nestjs" : "nestjs-outbox";
  for (size_t i = 0; i < args->given_count; i++) {
    const trilha_cli_option *option = args->given[i].option;
    const bool is_for_store =
        trilha_cli_own_option(cli->verb, option->name) != NULL || trilha_cli_shared_bit(option) != 0;
    if (is_for_store && strcmp(option->name, flag) != 0 && strcmp(option->name, "dry-run") != 0)
      return trilha_cli_usage(cli, SAY_ALONE, flag, option->name);
  }
  if (access("package.json", F_OK) != 0) return trilha_cli_usage(cli, SAY_NO_APPLICATION);
  trilha_error error = {0};
  if (with_bus &&
      (write_missing(cli, "trilha.keyring", NULL, &error) != TRILHA_OK ||
       write_missing(cli, "types/order.placed.yaml", trilha_starter_files[FIRST_TYPE].data, &error) != TRILHA_OK))
    return trilha_cli_fail(cli, &error);
  const char *module = trilha_starter_files[with_bus ? BUS_MODULE : OUTBOX_MODULE].data;
  if (write_missing(cli, "src/orders.module.ts", module, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  if (cli->dry_run) return TRILHA_EXIT_OK;
  const char *suffix = import_suffix(cli);
  const trilha_cli_words keyring = {"trilha.keyring and ", "trilha.keyring e "};
  trilha_cli_tell(cli, SAY_NEXT, suffix, with_bus ? trilha_cli_choose(cli, keyring) : "");
  return TRILHA_EXIT_OK;
}
