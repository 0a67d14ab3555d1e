/* cli/log/registry: `trilha registry apply|list|show|deprecate`. */
#include <stdlib.h>

#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/log/registry_review.h"
#include "trilha/registry.h"
#include "view/log.h"
#include "view/types.h"

static trilha_cli_words words_of(trilha_registry_change change, bool dry_run) {
  switch (change) {
    case TRILHA_REGISTRY_ADDED:
      return dry_run ? (trilha_cli_words){SAY_TYPE_WOULD_ADD} : (trilha_cli_words){SAY_TYPE_ADDED};
    case TRILHA_REGISTRY_STATUS_CHANGED:
      return dry_run ? (trilha_cli_words){SAY_TYPE_WOULD_CHANGE} : (trilha_cli_words){SAY_TYPE_CHANGED};
    case TRILHA_REGISTRY_UNCHANGED:
      return (trilha_cli_words){SAY_TYPE_UNCHANGED};
    default:
      return (trilha_cli_words){SAY_TYPE_REFUSED};
  }
}

static const char *change_name(trilha_registry_change change) {
  static const char *const names[] = {"unchanged", "added", "status_changed", "refused"};
  size_t i = (size_t)change;
  return i < sizeof names / sizeof names[0] ? names[i] : "refused";
}

static void tell_json(trilha_cli *cli, const char *path, const trilha_type_version *version,
                      const trilha_registry_result *result) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_json_put_text(&json, "tipo", version->tipo);
  trilha_json_put_text(&json, "versao", version->versao);
  trilha_json_put_string(&json, "file", path);
  trilha_json_put_string(&json, "change", change_name(result->change));
  if (result->change == TRILHA_REGISTRY_REFUSED) {
    trilha_json_put_string(&json, "code", result->error.code);
    trilha_json_put_string(&json, "text", result->error.text);
  }
  trilha_cli_put_members(cli, &json);
}

static void tell_people(trilha_cli *cli, const trilha_type_version *version, const trilha_registry_result *result) {
  bool refused = result->change == TRILHA_REGISTRY_REFUSED;
  trilha_cli_put_safe(&cli->out, version->tipo);
  trilha_cli_puts(&cli->out, "@");
  trilha_cli_put_safe(&cli->out, version->versao);
  trilha_cli_puts(&cli->out, ": ");
  if (refused) trilha_cli_style_set(&cli->out, TRILHA_STYLE_BAD);
  trilha_cli_puts(&cli->out, trilha_cli_choose(cli, words_of(result->change, cli->dry_run)));
  if (refused) {
    trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
    trilha_cli_puts(&cli->out, ": ");
    trilha_cli_tell(cli, SAY_ERROR, result->error.text, result->error.code);
  }
  trilha_cli_puts(&cli->out, "\n");
}

/* Applies and tells; `files` may come from anywhere. */
int trilha_cli_apply_types(trilha_cli *cli, trilha *handle, const trilha_type_files *files, bool strict) {
  char user[64];
  trilha_error error = {0};
  trilha_registry_result *results = calloc(files->count + 1, sizeof *results);
  if (results == NULL) {
    trilha_error_no_memory(&error);
    return trilha_cli_fail(cli, &error);
  }
  trilha_status status = (strict ? trilha_registry_apply_strict : trilha_registry_apply)(
      handle, files->versions, files->count, cli->dry_run, trilha_cli_user(user, sizeof user), results, &error);
  bool refused = false;
  for (size_t i = 0; i < files->count; i++) refused = refused || results[i].change == TRILHA_REGISTRY_REFUSED;
  /* It is in every result, but no single version is at fault. */
  if (!cli->json &&
      (strcmp(error.code, "REGISTRY_APPLY_TOO_LARGE") == 0 || strcmp(error.code, "REGISTRY_TOO_LARGE") == 0))
    refused = false;
  for (size_t i = 0; (status == TRILHA_OK || refused) && i < files->count; i++) {
    if (refused && results[i].change != TRILHA_REGISTRY_REFUSED) continue; /* all or none: nothing became of it */
    if (cli->json) {
      tell_json(cli, files->paths[i], &files->versions[i], &results[i]);
    } else {
      tell_people(cli, &files->versions[i], &results[i]);
    }
  }
  free(results);
  if (status == TRILHA_OK) return TRILHA_EXIT_OK;
  if (!refused) return trilha_cli_fail(cli, &error);
  trilha_cli_say(cli, SAY_NOTHING_REGISTERED);
  trilha_cli_hint_remedy(cli, &error);
  return trilha_cli_exit_of(&error);
}

static int trilha_cli_run_registry_apply(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_error error = {0};
  trilha_type_files files = {0};
  int status = TRILHA_EXIT_OK;
  for (size_t i = 0; i < args->operand_count && status == TRILHA_EXIT_OK; i++) {
    if (trilha_cli_read_types(cli, args->operands[i], &files, &error) != TRILHA_OK)
      status = trilha_cli_fail(cli, &error);
  }
  if (status == TRILHA_EXIT_OK) status = trilha_cli_open(cli, &handle);
  if (status == TRILHA_EXIT_OK) status = trilha_cli_warn_of_types(cli, handle, &files, trilha_cli_has(args, "strict"));
  if (status == TRILHA_EXIT_OK) status = trilha_cli_apply_types(cli, handle, &files, trilha_cli_has(args, "strict"));
  trilha_close(handle);
  trilha_type_files_done(&files);
  return status;
}

static void list_table(trilha_cli *cli, const trilha_registered_types *types) {
  static const char *const headings[] = {"TIPO", "VERSAO", "STATUS", "CRIADO_EM", "DESCRICAO"};
  trilha_cli_table table;
  trilha_cli_table_init(&table, headings, sizeof headings / sizeof headings[0]);
  table.firm[1] = table.firm[2] = table.firm[3] = table.spare[3] = table.spare[4] = true;
  for (size_t i = 0; i < types->count; i++) {
    const trilha_registered_type *type = &types->items[i];
    trilha_cli_table_add(&table, trilha_text_of(type->tipo));
    trilha_cli_table_add(&table, trilha_text_of(type->versao));
    trilha_cli_table_add(&table, trilha_text_of(type->status));
    trilha_cli_table_add(&table, trilha_text_of(type->criado_em));
    trilha_cli_table_add(&table, trilha_text_of(type->descricao));
  }
  trilha_cli_table_print(cli, &table);
  trilha_cli_table_done(&table);
}

static trilha_status list_in_order(trilha *handle, trilha_text tipo, trilha_registered_types **ret_types,
                                   trilha_error *error) {
  const trilha_status status = trilha_registry_list(handle, tipo, ret_types, error);
  if (status == TRILHA_OK) trilha_view_sort_types(*ret_types);
  return status;
}

static int trilha_cli_run_registry_list(trilha_cli *cli, const trilha_cli_args *args) {
  (void)args;
  trilha *handle = NULL;
  trilha_registered_types *types = NULL;
  trilha_error error = {0};
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (list_in_order(handle, (trilha_text){NULL, 0}, &types, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (cli->json) {
    for (size_t i = 0; i < types->count; i++) TRILHA_CLI_PUT_RECORD(cli, trilha_view_type, &types->items[i]);
  } else if (types->count == 0) {
    trilha_cli_hint(cli, SAY_NO_TYPES);
  } else {
    list_table(cli, types);
  }
  trilha_registered_types_free(types);
  trilha_close(handle);
  return status;
}

static void show_type(trilha_cli *cli, const trilha_registered_type *type) {
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_BOLD);
  trilha_cli_put_safe(&cli->out, trilha_text_of(type->tipo));
  trilha_cli_puts(&cli->out, "@");
  trilha_cli_put_safe(&cli->out, trilha_text_of(type->versao));
  trilha_cli_style_set(&cli->out, TRILHA_STYLE_PLAIN);
  trilha_cli_putf(&cli->out, "  %s  %s\n", type->status, type->criado_em == NULL ? "" : type->criado_em);
  if (type->descricao != NULL) trilha_cli_put_safe(&cli->out, trilha_text_of(type->descricao));
  if (type->descricao != NULL) trilha_cli_puts(&cli->out, "\n");
  trilha_cli_put_indented(cli, trilha_text_of(type->schema == NULL ? "null" : type->schema), 0);
  trilha_cli_puts(&cli->out, "\n");
}

/* How many versions matched and were shown. */
static size_t show_types(trilha_cli *cli, const trilha_registered_types *types, const char *versao) {
  size_t shown = 0;
  for (size_t i = 0; i < types->count; i++) {
    if (versao != NULL && strcmp(types->items[i].versao, versao) != 0) continue;
    if (cli->json) {
      TRILHA_CLI_PUT_RECORD(cli, trilha_view_type, &types->items[i]);
    } else {
      if (shown > 0) trilha_cli_puts(&cli->out, "\n");
      show_type(cli, &types->items[i]);
    }
    shown++;
  }
  return shown;
}

static int trilha_cli_run_registry_show(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_registered_types *types = NULL;
  trilha_error error = {0};
  const char *tipo = args->operands[0], *versao = args->operand_count > 1 ? args->operands[1] : NULL;
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (list_in_order(handle, trilha_text_of(tipo), &types, &error) != TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (show_types(cli, types, versao) == 0) {
    trilha_cli_say(cli, SAY_NO_SUCH_TYPE, tipo, versao == NULL ? "" : "@", versao == NULL ? "" : versao);
    trilha_cli_hint(cli, REMEDY_REGISTER);
    status = TRILHA_EXIT_FAILED;
  }
  trilha_registered_types_free(types);
  trilha_close(handle);
  return status;
}

static int trilha_cli_run_registry_deprecate(trilha_cli *cli, const trilha_cli_args *args) {
  trilha *handle = NULL;
  trilha_error error = {0};
  char user[64];
  trilha_text tipo = trilha_text_of(args->operands[0]);
  trilha_text versao = trilha_text_of(args->operand_count > 1 ? args->operands[1] : NULL);
  int status = trilha_cli_open(cli, &handle);
  if (status != TRILHA_EXIT_OK) return status;
  if (trilha_registry_deprecate(handle, tipo, versao, cli->dry_run, trilha_cli_user(user, sizeof user), &error) !=
      TRILHA_OK) {
    status = trilha_cli_fail(cli, &error);
  } else if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_text(&json, "tipo", tipo);
    trilha_json_put_text(&json, "versao", versao);
    trilha_json_put_string(&json, "status", "deprecated");
    trilha_cli_put_members(cli, &json);
  } else {
    const char *at = versao.data == NULL ? "" : "@", *which = versao.data == NULL ? "" : versao.data;
    if (cli->dry_run) {
      trilha_cli_tell(cli, SAY_WOULD_DEPRECATE, tipo.data, at, which);
    } else {
      trilha_cli_tell(cli, SAY_DEPRECATED, tipo.data, at, which);
    }
    trilha_cli_puts(&cli->out, "\n");
  }
  trilha_close(handle);
  return status;
}

/* clang-format off */
static const trilha_cli_option apply_options[] = {
  {.name = "strict",
   .help = {"register nothing if a new version has a warning", "não registrar nada se uma versão nova tiver um aviso"}},
  TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_registry_apply =
  {.noun = "registry",
   .name = "apply",
   .summary = {"register types from files", "registrar tipos a partir de arquivos"},
   .explains =
       {"Registers type versions from JSON or YAML files, or from all such files under a folder. A "
        "file holds an object, or a list of objects, with tipo, versao, descricao, status (ativo or "
        "deprecated) and schema (JSON Schema with x-redacao rules). Either all are registered or "
        "none. Applying the same content again changes nothing. Different content under a registered "
        "version is refused: use a new version.",
        "Registra versões de tipos a partir de arquivos JSON ou YAML, ou de todos esses arquivos de "
        "uma pasta. Um arquivo contém um objeto, ou uma lista de objetos, com tipo, versao, "
        "descricao, status (ativo ou deprecated) e schema (JSON Schema com regras x-redacao). Ou "
        "todas são registradas, ou nenhuma. Aplicar o mesmo conteúdo de novo não muda nada. Conteúdo "
        "diferente numa versão já registrada é recusado: use uma versão nova."},
   .manual = "A folder is searched for .json, .yaml and .yml files. A schema is JSON Schema 2020-12 or draft-07. The "
             "keyword x-redacao beside each field sets what is stored of it: \"manter\" (keep), \"hash\", \"remover\", "
             "{\"arredondar\": N} (round to N places), {\"manter\": \"tudo\"} (keep an object or list whole) or selar "
             "(encrypt for the data subject). A field without a rule is not stored.\n"
             "A new version gets a warning for each field without a rule, each rule that cannot apply and each finding "
             "of 'trilha registry check'.",
   .operands = "PATH…",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = apply_options,
   .examples = {{"trilha registry apply types/", {"all types of a folder", "todos os tipos de uma pasta"}},
                {"trilha registry apply --dry-run types/pedido.criado.yaml",
                 {"what would happen", "o que aconteceria"}}},
   .run = trilha_cli_run_registry_apply};

const trilha_cli_verb trilha_cli_verb_registry_list =
  {.noun = "registry",
   .name = "list",
   .summary = {"registered types", "tipos registrados"},
   .explains = {"Lists every registered type version.", "Lista todas as versões de tipos registradas."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha registry list",
                 {"every version, with its status", "todas as versões, com seu estado"}}},
   .run = trilha_cli_run_registry_list};

const trilha_cli_verb trilha_cli_verb_registry_show =
  {.noun = "registry",
   .name = "show",
   .summary = {"show a type with its schema", "mostrar um tipo com seu schema"},
   .explains = {"Shows the versions of a type, or one of them, with the schema.",
                "Mostra as versões de um tipo, ou uma delas, com o schema."},
   .manual = "With --json, each line is a version that 'trilha registry apply' accepts once criado_em is removed.",
   .operands = "TYPE [VERSION]",
   .operands_min = 1,
   .operands_max = 2,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .examples = {{"trilha registry show demanda.recebida 1.1.0", {"one version", "uma versão"}}},
   .run = trilha_cli_run_registry_show};

const trilha_cli_verb trilha_cli_verb_registry_deprecate =
  {.noun = "registry",
   .name = "deprecate",
   .summary = {"stop a type from being published", "impedir que um tipo seja publicado"},
   .explains = {"Marks one version of a type, or all of them, as deprecated. It can no longer be published; "
                "its stored events can still be read and replayed.",
                "Marca uma versão de um tipo, ou todas, como obsoleta (deprecated). Ela não pode mais ser "
                "publicada; seus eventos gravados continuam disponíveis para leitura e replay."},
   .manual = "Messages that were enqueued in an outbox before that, or up to 5 seconds after, still reach the log.",
   .operands = "TYPE [VERSION]",
   .operands_min = 1,
   .operands_max = 2,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .examples = {{"trilha registry deprecate demanda.recebida 1.0.0", {"one version", "uma versão"}}},
   .run = trilha_cli_run_registry_deprecate};
/* clang-format on */
