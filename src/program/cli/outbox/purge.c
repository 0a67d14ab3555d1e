/* cli/outbox/purge: deletes settled messages, old inbox rows and what they leave behind. */
#include "base/clock.h"
#include "base/error.h"
#include "base/moment.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/outbox/sources.h"
#include "sources/source_check.h"
#include "trilha/restore.h"

/* clang-format off */
#define SAY_RECOGNISED "the inbox recognises a repeated message id only if it accepted the message after %s", \
                       "o inbox reconhece um id de mensagem repetido apenas se aceitou a mensagem após %s"
#define SAY_MARKS      "an ordered inbox also recognises a repeated sequence, if the aggregate had a message after %s. It holds the next message of " \
                       "other aggregates, unless their producer has purged them with --aggregates", \
                       "um inbox ordenado também reconhece uma sequência repetida, se o agregado teve mensagem após %s. Ele retém a próxima " \
                       "mensagem dos outros agregados, a menos que seu produtor os tenha removido com --aggregates"
/* clang-format on */

/* The windows of the source (NULL: none), under what the command line says. */
static int take_windows(trilha_cli *cli, const trilha_cli_args *args, const trilha_config_source *source,
                        trilha_purge_options *r) {
  *r = (trilha_purge_options){.messages_ms = -1, .inbox_ms = -1, .batch = trilha_cli_number(args, "batch", 0)};
  const struct {
    const char *name;
    int64_t *ms;
    int64_t least_ms; /* where the library reads 0 as "keep" */
  } ages[] = {
      {"messages", &r->messages_ms, 0},      {"inbox", &r->inbox_ms, 0},       {"retry", &r->retry_ms, 0},
      {"restore", &r->restore_ms, 0},        {"receipts", &r->receipts_ms, 1}, {"aggregates", &r->aggregates_ms, 1},
      {"inbox-marks", &r->inbox_marks_ms, 1}};
  if (source != NULL) {
    trilha_source_purge(source, r);
  } else if (!trilha_cli_has(args, "messages") && !trilha_cli_has(args, "inbox")) {
    return trilha_cli_usage(cli, SAY_PURGE_NOTHING);
  } else if (!trilha_cli_has(args, "restore")) {
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "restore");
  } else if (trilha_cli_has(args, "inbox") && !trilha_cli_has(args, "retry")) {
    return trilha_cli_usage(cli, SAY_OPTION_MISSING, "retry");
  }
  for (size_t i = 0; i < sizeof ages / sizeof ages[0]; i++) {
    if (!trilha_cli_has(args, ages[i].name)) continue;
    if (!trilha_duration_parse(trilha_cli_text(args, ages[i].name), ages[i].ms))
      return trilha_cli_usage(cli, SAY_AGE_INVALID, ages[i].name);
    if (*ages[i].ms == 0) *ages[i].ms = ages[i].least_ms;
  }
  return TRILHA_EXIT_OK;
}

/* --- what went --------------------------------------------------------------------------------------------------- */

typedef struct purging {
  trilha_cli *cli;
  const trilha_cli_args *args;
  trilha_cli_rows rows;
  bool named; /* the rows say which source they are of */
  bool dry_run;
  int64_t gone_before;              /* of earlier sources, for the line of progress */
  int64_t inbox_ms, inbox_marks_ms; /* the shortest of the sources that were purged; INT64_MAX: none */
} purging;

/* recognised_ms: how far back a repeat is still recognised; -1: this part has no bearing on that. */
static void put_part(purging *p, const trilha_config_source *source, const char *what, const trilha_purge_part *part,
                     int64_t recognised_ms) {
  trilha_cli_rows *r = &p->rows;
  trilha_text oldest = part->rows > 0 ? trilha_text_of(part->oldest) : (trilha_text){0};
  trilha_text newest = part->rows > 0 ? trilha_text_of(part->newest) : (trilha_text){0};
  r->count++;
  if (!r->cli->json) {
    if (p->named) trilha_cli_table_add(&r->table, source->name);
    trilha_cli_table_add(&r->table, trilha_text_of(what));
    trilha_cli_table_add_number(&r->table, part->rows);
    trilha_cli_table_add(&r->table, oldest);
    trilha_cli_table_add(&r->table, newest);
    return;
  }
  TRILHA_BUFFER_SCOPED json = {0};
  if (p->named) trilha_json_put_text(&json, "source", source->name);
  trilha_json_put_string(&json, "what", what);
  trilha_json_put_number(&json, "rows", part->rows);
  trilha_json_put_text(&json, "oldest", oldest);
  trilha_json_put_text(&json, "newest", newest);
  if (recognised_ms >= 0) trilha_json_put_number(&json, "recognised_ms", recognised_ms);
  trilha_cli_put_members(r->cli, &json);
}

static int64_t rows_of(const trilha_purged *r) {
  return r->messages.rows + r->inbox.rows + r->receipts.rows + r->aggregates.rows + r->inbox_marks.rows;
}

static void put_result(purging *p, const trilha_config_source *source, const trilha_purge_options *r,
                       const trilha_purged *result) {
  if (r->messages_ms >= 0) put_part(p, source, "messages", &result->messages, -1);
  if (r->inbox_ms >= 0) put_part(p, source, "inbox", &result->inbox, r->inbox_ms);
  if (r->receipts_ms > 0) put_part(p, source, "receipts", &result->receipts, -1);
  if (r->aggregates_ms > 0) put_part(p, source, "aggregates", &result->aggregates, -1);
  if (r->inbox_marks_ms > 0) put_part(p, source, "inbox-marks", &result->inbox_marks, r->inbox_marks_ms);
  if (r->inbox_ms >= 0 && r->inbox_ms < p->inbox_ms) p->inbox_ms = r->inbox_ms;
  if (r->inbox_marks_ms > 0 && r->inbox_marks_ms < p->inbox_marks_ms) p->inbox_marks_ms = r->inbox_marks_ms;
}

static void report_recognised(const purging *p) {
  char since[TRILHA_TIMESTAMP_SIZE];
  if (p->inbox_ms == INT64_MAX || p->cli->json) return;
  trilha_cli_flush(&p->cli->out);
  trilha_timestamp_format(trilha_clock_wall_us() - p->inbox_ms * 1000, since);
  trilha_cli_hint(p->cli, SAY_RECOGNISED, since);
  if (p->inbox_marks_ms == INT64_MAX) return;
  trilha_timestamp_format(trilha_clock_wall_us() - p->inbox_marks_ms * 1000, since);
  trilha_cli_hint(p->cli, SAY_MARKS, since);
}

static bool show_progress(void *user, const trilha_purged *so_far) {
  purging *p = user;
  trilha_cli_progress_show(p->cli, p->gone_before + rows_of(so_far), (trilha_cli_words){SAY_PURGE_ROWS});
  return !*trilha_cli_interrupted();
}

/* --- one outbox after the other ------------------------------------------------------------------------------------
 */

static bool stop_at_once(void *user, const trilha_purged *so_far) {
  return false;
}

/* Plans one batch, which checks the periods, the connection, the schema and the role. */
static int check_source(purging *p, const trilha_config_source *source) {
  trilha_purge_options r = {0};
  trilha_purged result = {0};
  trilha_restore_state state = {0};
  trilha_outbox_options where = trilha_cli_outbox_options(p->cli, p->args);
  trilha_outbox *outbox = NULL;
  trilha_restore *restore = NULL;
  trilha_error error = {0};
  const int taken = take_windows(p->cli, p->args, source, &r);
  if (taken != TRILHA_EXIT_OK) return taken;
  r.dry_run = true;
  where.url = source->store.data;
  where.schema = source->schema.data;
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_purge(outbox, &r, stop_at_once, NULL, &result, &error);
  if (status == TRILHA_OK) status = trilha_restore_of_outbox(outbox, &restore, &error);
  if (status == TRILHA_OK && rows_of(&result) > 0) status = trilha_restore_status(restore, &state, &error);
  if (status == TRILHA_OK && state.in_progress)
    status = trilha_error_set(&error, TRILHA_CONFLICT, "RESTORE_IN_PROGRESS",
                              "a restore is in progress: end it with `trilha restore finish`");
  trilha_restore_free(restore);
  trilha_outbox_close(outbox);
  if (status == TRILHA_OK) return TRILHA_EXIT_OK;
  trilha_error_while(&error, "checking before purging the source %s; no source was purged", source->name.data);
  return trilha_cli_fail(p->cli, &error);
}

/* After a failure too what was purged by then is gone, and is told. */
static int purge_one(purging *p, const trilha_config_source *source) {
  char name[256];
  trilha_purge_options r = {0};
  trilha_outbox_options where = trilha_cli_outbox_options(p->cli, p->args);
  trilha_outbox *outbox = NULL;
  trilha_purged result = {0};
  trilha_error error = {0};
  int taken = take_windows(p->cli, p->args, source, &r);
  if (taken != TRILHA_EXIT_OK) return taken;
  r.dry_run = p->dry_run;
  r.user = trilha_cli_user(name, sizeof name);
  r.reason = trilha_cli_text(p->args, "reason");
  if (source != NULL) where.url = source->store.data;
  if (source != NULL) where.schema = source->schema.data;
  trilha_status status = trilha_outbox_open(&where, &outbox, &error);
  if (status == TRILHA_OK) status = trilha_outbox_purge(outbox, &r, show_progress, p, &result, &error);
  trilha_cli_progress_hide(p->cli);
  trilha_outbox_close(outbox);
  p->gone_before += rows_of(&result);
  if (status == TRILHA_OK || rows_of(&result) > 0) put_result(p, source, &r, &result);
  if (status == TRILHA_OK) return TRILHA_EXIT_OK;
  if (source != NULL) trilha_error_while(&error, "purging the source %s", source->name.data);
  return trilha_cli_fail(p->cli, &error);
}

/* Whoever starts it by a schedule must not take half of it for the whole. */
static int tell_stopped(trilha_cli *cli) {
  trilha_cli_say(cli, SAY_STOPPED);
  trilha_cli_hint(cli, SAY_PURGE_STOPPED);
  return TRILHA_EXIT_FAILED;
}

static int purge(trilha_cli *cli, const trilha_cli_args *args, bool dry_run) {
  static const char *const headings[] = {"SOURCE", "WHAT", "ROWS", "OLDEST", "NEWEST"};
  trilha_cli_sources sources;
  int status = trilha_cli_sources_take(cli, args, &sources);
  if (status != TRILHA_EXIT_OK) {
    trilha_cli_sources_done(&sources);
    return status;
  }
  purging p = {.cli = cli,
               .args = args,
               .named = sources.count > 0,
               .dry_run = dry_run,
               .inbox_ms = INT64_MAX,
               .inbox_marks_ms = INT64_MAX};
  trilha_cli_interrupt_install();
  trilha_cli_progress_begin(cli);
  trilha_cli_rows_begin(&p.rows, cli, p.named ? headings : headings + 1, p.named ? 5 : 4);
  p.rows.table.right[p.named ? 2 : 1] = true;
  for (size_t i = 0; status == TRILHA_EXIT_OK && !dry_run && sources.count > 1 && i < sources.count; i++)
    status = check_source(&p, sources.list[i]);
  if (!p.named) status = purge_one(&p, NULL);
  for (size_t i = 0; status == TRILHA_EXIT_OK && i < sources.count && !*trilha_cli_interrupted(); i++)
    status = purge_one(&p, sources.list[i]);
  trilha_cli_rows_end(&p.rows, p.rows.count > 0 ? TRILHA_OK : TRILHA_INVALID, (trilha_cli_words){SAY_PURGE_ROWS});
  report_recognised(&p);
  trilha_cli_sources_done(&sources);
  return status == TRILHA_EXIT_OK && *trilha_cli_interrupted() ? tell_stopped(cli) : status;
}

static int trilha_cli_run_purge_plan(trilha_cli *cli, const trilha_cli_args *args) {
  return purge(cli, args, true);
}

static int trilha_cli_run_purge_run(trilha_cli *cli, const trilha_cli_args *args) {
  if (trilha_cli_text(args, "reason").size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  return purge(cli, args, false);
}

/* clang-format off */
static const trilha_cli_option purge_plan_options[] = {SCHEMA_ALONE, SOURCES, PURGE_WINDOWS, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_purge_plan =
  {.noun = "purge",
   .name = "plan",
   .summary = {"count what a purge would delete", "contar o que uma limpeza removeria"},
   .explains = {"Counts what 'trilha purge run' would delete, and changes nothing. --inbox must be at least --retry plus --restore, and --messages at least --restore.",
                "Conta o que 'trilha purge run' removeria, sem alterar nada. "
                "--inbox deve ser no mínimo --retry mais --restore, e --messages no mínimo --restore."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = purge_plan_options,
   .examples = {{"trilha purge plan --schema billing --messages 30d --inbox 60d --retry 30d --restore 14d", {"before the first time", "antes da primeira vez"}}},
   .run = trilha_cli_run_purge_plan};

static const trilha_cli_option purge_run_options[] = {SCHEMA_ALONE, SOURCES, PURGE_WINDOWS, REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_purge_run =
  {.noun = "purge",
   .name = "run",
   .summary = {"delete old settled messages and inbox rows", "remover mensagens concluídas e linhas antigas do inbox"},
   .explains = {"Deletes messages that were delivered or discarded longer ago than --messages, and inbox rows older than --inbox. Its short transactions block neither producers nor workers. A message is deleted only with all earlier ones of its aggregate. Receipts, aggregates and inbox marks stay unless they get an age too. The audit trail stays. Retention periods that would let a duplicate pass as new are refused. An interrupted purge can be run again.",
                "Remove as mensagens entregues ou descartadas há mais tempo que --messages e as linhas do "
                "inbox mais antigas que --inbox. Suas transações curtas não bloqueiam produtores nem "
                "workers. Uma mensagem só é removida com todas as anteriores do seu agregado. Recibos, agregados "
                "e marcas do inbox ficam, a menos que também recebam um prazo. A trilha de auditoria fica. Prazos que deixariam uma duplicata "
                "passar por nova são recusados. Uma limpeza interrompida pode ser executada de novo."},
   .manual = "With --source or --all-sources, the ages come from the configuration. An interrupted purge exits "
             "with 1.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = purge_run_options,
   .examples = {{"trilha purge run --schema billing --messages 30d --inbox 60d --retry 30d --restore 14d --reason 'monthly purge'",
                 {"as a scheduled job", "como tarefa agendada"}}},
   .run = trilha_cli_run_purge_run};
/* clang-format on */
