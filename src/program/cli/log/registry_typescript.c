/* `trilha registry typescript`. */
#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/log/registry_files.h"
#include "trilha/registry.h"

static trilha_status generate_registered(trilha_cli *cli, trilha *handle, char **ret_text, trilha_error *error) {
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_registered_types *types = NULL;
  trilha_status status = trilha_registry_list(handle, (trilha_text){NULL, 0}, &types, error);
  if (status != TRILHA_OK) return status;
  trilha_type_version *versions = trilha_arena_array(&arena, types->count, sizeof *versions);
  for (size_t i = 0; versions != NULL && i < types->count; i++) {
    const trilha_registered_type *type = &types->items[i];
    versions[i] = (trilha_type_version){.tipo = trilha_text_of(type->tipo),
                                        .versao = trilha_text_of(type->versao),
                                        .descricao = trilha_text_of(type->descricao),
                                        .status = trilha_text_of(type->status)};
  }
  if (types->count == 0) trilha_cli_hint(cli, SAY_NO_TYPES);
  status = versions == NULL ? trilha_error_no_memory(error)
                            : trilha_registry_typescript(handle, versions, types->count, ret_text, error);
  trilha_registered_types_free(types);
  return status;
}

/* Type files are enough, unless they refer to a version that only the store has. */
static bool needs_store(const trilha_type_files *files, const trilha_error *error) {
  if (strcmp(error->code, "SCHEMA_REF_UNRESOLVED") != 0) return strcmp(error->code, "EVENT_TYPE_NOT_FOUND") == 0;
  for (size_t i = 0; i < files->count; i++) {
    const trilha_text schema = files->versions[i].schema;
    if (schema.data != NULL && memmem(schema.data, schema.size, "urn:trilha:", strlen("urn:trilha:")) != NULL)
      return true;
  }
  return false;
}

static int generate_with_store(trilha_cli *cli, const trilha_type_files *files, char **ret_text) {
  trilha *handle = NULL;
  trilha_error error = {0};
  const int code = trilha_cli_open(cli, &handle);
  if (code != TRILHA_EXIT_OK) return code;
  const trilha_status status =
      files == NULL ? generate_registered(cli, handle, ret_text, &error)
                    : trilha_registry_typescript(handle, files->versions, files->count, ret_text, &error);
  trilha_close(handle);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : trilha_cli_fail(cli, &error);
}

static int generate_from_files(trilha_cli *cli, const trilha_cli_args *args, char **ret_text) {
  trilha_type_files files = {0};
  trilha_error error = {0};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; i < args->operand_count && status == TRILHA_OK; i++)
    status = trilha_cli_read_types(cli, args->operands[i], &files, &error);
  if (status == TRILHA_OK) status = trilha_registry_typescript(NULL, files.versions, files.count, ret_text, &error);
  int code = TRILHA_EXIT_OK;
  if (status != TRILHA_OK)
    code = needs_store(&files, &error) ? generate_with_store(cli, &files, ret_text) : trilha_cli_fail(cli, &error);
  trilha_type_files_done(&files);
  return code;
}

static int run(trilha_cli *cli, const trilha_cli_args *args) {
  char *text = NULL;
  const int code =
      args->operand_count == 0 ? generate_with_store(cli, NULL, &text) : generate_from_files(cli, args, &text);
  if (code == TRILHA_EXIT_OK) trilha_cli_puts(&cli->out, text);
  trilha_free(text);
  return code;
}

/* clang-format off */
const trilha_cli_verb trilha_cli_verb_registry_typescript =
  {.noun = "registry",
   .name = "typescript",
   .summary = {"payload types for TypeScript", "tipos de payload para TypeScript"},
   .explains = {"Prints a TypeScript module with the payload of each version in the type files, or without PATH of "
                "each registered version, as published and as stored. In a project that has this module, the npm "
                "package trilha refuses a wrong payload at compile time.",
                "Imprime um módulo TypeScript com o payload de cada versão dos arquivos de tipos ou, sem PATH, de "
                "cada versão registrada, como é publicado e como é gravado. Num projeto com esse módulo, o pacote "
                "npm trilha recusa um payload errado na compilação."},
   .manual = "Files need no store, unless they refer to a version that only the store has.",
   .operands = "[PATH…]",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_max = TRILHA_CLI_OPERANDS_ANY,
   .shared = TRILHA_CLI_STORE,
   .examples = {{"trilha registry typescript types/ > event-types.ts",
                 {"from type files, without a store", "a partir de arquivos de tipos, sem banco"}}},
   .run = run};
/* clang-format on */
