/* cli/outbox/outbox_moving: moving over from another dispatcher: which types it holds, its backlog, and taking over. */
#include "base/error.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "yaml/yaml.h"

enum { STEP_TIMEOUT_S_MAX = 3600 };

/* Import and take read the whole backlog in one step, which may need more than the default. */
static trilha_status open_for_backlog(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox **ret_outbox,
                                      trilha_error *error) {
  trilha_outbox_options where = trilha_cli_outbox_options(cli, args);
  where.lock_timeout_ms = (unsigned)trilha_cli_number(args, "step-timeout", 0) * 1000;
  return trilha_outbox_open(&where, ret_outbox, error);
}

static int fail_at_backlog(trilha_cli *cli, trilha_error *error) {
  if (error->status == TRILHA_TIMEOUT) trilha_error_while(error, "waiting or reading (--step-timeout gives more time)");
  return trilha_cli_fail(cli, error);
}

/* --- paths ------------------------------------------------------------------------------------------------------- */

static trilha_status hold(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  char user[256];
  bool is_new = false;
  const trilha_outbox_path path = {.type_pattern = trilha_text_of(args->operands[0]),
                                   .holder = trilha_cli_text(args, "holder"),
                                   .user = trilha_cli_user(user, sizeof user),
                                   .reason = trilha_cli_text(args, "reason")};
  trilha_status status = trilha_outbox_path_hold(outbox, &path, &is_new, error);
  if (status != TRILHA_OK) return status;
  if (is_new)
    trilha_cli_tell(cli, SAY_PATH_HELD, args->operands[0], path.holder.data);
  else
    trilha_cli_tell(cli, SAY_PATH_HELD_BEFORE, args->operands[0], path.holder.data);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static int trilha_cli_run_outbox_hold(trilha_cli *cli, const trilha_cli_args *args) {
  static const char *const needed[] = {"holder", "reason"};
  for (size_t i = 0; i < 2; i++)
    if (trilha_cli_text(args, needed[i]).size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, needed[i]);
  return trilha_cli_with_outbox(cli, args, hold);
}

static trilha_status take(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  char user[256];
  int64_t woken = 0;
  trilha_status status =
      trilha_outbox_path_take(outbox, trilha_text_of(args->operands[0]), trilha_cli_has(args, "override"),
                              trilha_cli_user(user, sizeof user), trilha_cli_text(args, "reason"), &woken, error);
  if (status != TRILHA_OK) return status;
  trilha_cli_tell(cli, SAY_PATH_TAKEN, args->operands[0], (long long)woken);
  trilha_cli_puts(&cli->out, "\n");
  return TRILHA_OK;
}

static int trilha_cli_run_outbox_take(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_text(args, "reason").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (trilha_cli_number(args, "step-timeout", 0) > STEP_TIMEOUT_S_MAX)
    return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, "step-timeout", STEP_TIMEOUT_S_MAX);
  trilha_outbox *outbox = NULL;
  trilha_error error = {0};
  trilha_status status = open_for_backlog(cli, args, &outbox, &error);
  if (status == TRILHA_OK) status = take(cli, args, outbox, &error);
  trilha_outbox_close(outbox);
  return status == TRILHA_OK ? TRILHA_EXIT_OK : fail_at_backlog(cli, &error);
}

static trilha_status put_path(void *user, const trilha_outbox_path *path) {
  static const char *const members[] = {"type_pattern", "holder", "held_at", "user", "reason"};
  const trilha_text texts[] = {path->type_pattern, path->holder, path->held_at, path->user, path->reason};
  trilha_cli_rows_put(user, members, texts, sizeof texts / sizeof texts[0]);
  return TRILHA_OK;
}

static trilha_status paths(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"TYPE", "HOLDER", "HELD_AT", "USER", "REASON"};
  trilha_cli_rows r;
  trilha_cli_rows_begin(&r, cli, headings, sizeof headings / sizeof headings[0]);
  trilha_status status = trilha_outbox_paths(outbox, put_path, &r, error);
  trilha_cli_rows_end(&r, status, (trilha_cli_words){SAY_NO_PATHS});
  return status;
}

static int trilha_cli_run_outbox_paths(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_with_outbox(cli, args, paths);
}

/* --- the backlog -------------------------------------------------------------------------------------------------- */

/* YAML, of which JSON is a part. */
static trilha_status read_mapping(const char *path, trilha_buffer *json, trilha_error *error) {
  TRILHA_BUFFER_SCOPED yaml;
  trilha_status status = trilha_cli_read_file(path, TRILHA_IMPORT_MAPPING_MAX, &yaml, error);
  if (status == TRILHA_OK) status = trilha_yaml_to_json(trilha_buffer_text(&yaml), json, NULL, error);
  if (status != TRILHA_OK) trilha_error_while(error, "reading the mapping %s", path);
  return status;
}

static bool show_progress(void *user, const trilha_imported *so_far) {
  trilha_cli *cli = user;
  trilha_cli_progress_show(cli, so_far->rows, (trilha_cli_words){SAY_IMPORT_ROWS});
  return !*trilha_cli_interrupted();
}

static void tell_import(trilha_cli *cli, const trilha_imported *imported, bool dry_run) {
  if (cli->json) {
    TRILHA_BUFFER_SCOPED json = {0};
    trilha_json_put_number(&json, "total", imported->total);
    trilha_json_put_number(&json, "imported", imported->rows);
    trilha_json_put_bool(&json, "finished", imported->finished);
    trilha_json_put_bool(&json, "dry_run", dry_run);
    trilha_cli_put_members(cli, &json);
    return;
  }
  if (dry_run)
    trilha_cli_tell(cli, SAY_IMPORT_WOULD, (long long)(imported->total - imported->rows), (long long)imported->rows);
  else if (imported->finished)
    trilha_cli_tell(cli, SAY_IMPORT_DONE, (long long)imported->rows);
  else
    trilha_cli_tell(cli, SAY_IMPORT_STOPPED, (long long)imported->rows, (long long)imported->total);
  trilha_cli_puts(&cli->out, "\n");
}

static int import(trilha_cli *cli, const trilha_cli_args *args, trilha_text mapping) {
  char user[256];
  const trilha_import_options options = {.mapping = mapping,
                                         .batch = trilha_cli_number(args, "batch", 0),
                                         .dry_run = cli->dry_run || !trilha_cli_has(args, "yes"),
                                         .user = trilha_cli_user(user, sizeof user),
                                         .reason = trilha_cli_text(args, "reason")};
  trilha_outbox *outbox = NULL;
  trilha_imported imported = {0};
  trilha_error error = {0};
  trilha_cli_interrupt_install();
  trilha_cli_progress_begin(cli);
  trilha_status status = open_for_backlog(cli, args, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_import(outbox, &options, show_progress, cli, &imported, &error);
  trilha_cli_progress_hide(cli);
  trilha_outbox_close(outbox);
  if (status == TRILHA_OK || imported.rows > 0) tell_import(cli, &imported, options.dry_run);
  if (status != TRILHA_OK) return fail_at_backlog(cli, &error);
  return options.dry_run || imported.finished ? TRILHA_EXIT_OK : TRILHA_EXIT_FAILED;
}

static int trilha_cli_run_outbox_import(trilha_cli *cli, const trilha_cli_args *args) {
  bool copies = trilha_cli_has(args, "yes") && !cli->dry_run;
  TRILHA_BUFFER_SCOPED json;
  trilha_error error = {0};
  trilha_buffer_init(&json, TRILHA_YAML_JSON_BYTES_MAX);
  if (copies && trilha_cli_text(args, "reason").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (trilha_cli_number(args, "step-timeout", 0) > STEP_TIMEOUT_S_MAX)
    return trilha_cli_usage(cli, SAY_NUMBER_TOO_LARGE, "step-timeout", STEP_TIMEOUT_S_MAX);
  if (read_mapping(args->operands[0], &json, &error) != TRILHA_OK) return trilha_cli_fail(cli, &error);
  return import(cli, args, trilha_buffer_text(&json));
}

/* clang-format off */
static const trilha_cli_option outbox_hold_options[] = {
    SCHEMA,
    {"holder", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"a name for the other dispatcher (required)", "um nome para o outro despachante (obrigatório)"}},
    REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_hold =
  {.noun = "outbox",
   .name = "hold",
   .summary = {"leave types to another dispatcher", "deixar tipos com outro despachante"},
   .explains = {"Records that another dispatcher delivers the types of PATTERN (a type, a prefix followed by "
                "*, or *). This outbox then neither accepts nor sends them, so that no message is delivered "
                "by both. 'trilha outbox take' ends the hold.",
                "Registra que outro despachante entrega os tipos de PATTERN (um tipo, um prefixo seguido de "
                "*, ou *). Este outbox deixa de aceitá-los e de enviá-los, para que nenhuma mensagem seja "
                "entregue pelos dois. 'trilha outbox take' encerra a retenção."},
   .operands = "PATTERN",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_hold_options,
   .examples = {{"trilha outbox hold 'invoice.*' --holder old-relay --schema billing --reason migration", {"before its backlog is imported", "antes de importar seu backlog"}}},
   .run = trilha_cli_run_outbox_hold};

static const trilha_cli_option outbox_schema_options[] = {SCHEMA, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_paths =
  {.noun = "outbox",
   .name = "paths",
   .summary = {"list the types that another dispatcher holds", "listar os tipos que outro despachante detém"},
   .explains = {"Lists the types that this outbox neither accepts nor sends, with who delivers them, since when and why.",
                "Lista os tipos que este outbox não aceita nem envia, com quem os entrega, desde quando e por quê."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = outbox_schema_options,
   .examples = {{"trilha outbox paths --schema billing",
                 {"what the old dispatcher still delivers", "o que o despachante antigo ainda entrega"}}},
   .run = trilha_cli_run_outbox_paths};

static const trilha_cli_option outbox_import_options[] = {
    SCHEMA, REASON, STEP_TIMEOUT,
    {"batch", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"rows per transaction; default 500, at most 10000", "linhas por transação; padrão 500, no máximo 10000"}},
    {"yes", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"apply the change; without it, this is a dry run", "aplicar a mudança; sem esta opção, é só uma simulação"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_import =
  {.noun = "outbox",
   .name = "import",
   .summary = {"copy another dispatcher's backlog, once", "copiar o backlog de outro despachante, uma vez"},
   .explains = {"Copies another dispatcher's undelivered rows into the outbox, in order. FILE maps the columns, in YAML or JSON (see docs/guide/migrating.md). The table must be in the same database, and its types must be held with 'trilha outbox hold'. Without --yes the rows are only counted and checked. An interrupted import resumes when it is run again. Run it as the schema's owner.",
                "Copia para o outbox, em ordem, as linhas não entregues de outro despachante. FILE mapeia as "
                "colunas, em YAML ou JSON (veja docs/guide/migrating.md). A tabela deve estar no mesmo "
                "banco, e seus tipos devem estar retidos com 'trilha outbox hold'. Sem --yes as linhas são "
                "apenas contadas e conferidas. Uma importação interrompida continua quando é executada de "
                "novo. Execute como dono do schema."},
   .operands = "FILE",
   .operand_kind = TRILHA_CLI_FILE,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON | TRILHA_CLI_DRY_RUN,
   .options = outbox_import_options,
   .examples = {{"trilha outbox import old-outbox.yaml --schema billing", {"what would be copied", "o que seria copiado"}},
                {"trilha outbox import old-outbox.yaml --schema billing --yes --reason migration", {"copy it", "copiá-lo"}}},
   .run = trilha_cli_run_outbox_import};

static const trilha_cli_option outbox_take_options[] = {
    SCHEMA, REASON, STEP_TIMEOUT,
    {"override", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"even if the import is unfinished or the old table has changed", "mesmo que a importação esteja inacabada ou a tabela antiga tenha mudado"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_take =
  {.noun = "outbox",
   .name = "take",
   .summary = {"deliver types that another dispatcher held", "entregar tipos que outro despachante detinha"},
   .explains = {"Ends a hold: this outbox accepts and delivers the types of PATTERN again, and nothing more can be imported for them. Refused while an import is unfinished or the old table has changed. Run it as the schema's owner.",
                "Encerra uma retenção: este outbox volta a aceitar e entregar os tipos de PATTERN, e nada "
                "mais pode ser importado para eles. É recusado se houver uma importação inacabada ou se a "
                "tabela antiga tiver mudado. Execute como dono do schema."},
   .operands = "PATTERN",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE,
   .options = outbox_take_options,
   .examples = {{"trilha outbox take 'invoice.*' --schema billing --reason 'old relay is off'", {"after the import", "depois da importação"}}},
   .run = trilha_cli_run_outbox_take};
/* clang-format on */
