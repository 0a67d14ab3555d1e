/* cli/outbox/delayed: `trilha outbox delayed` and `trilha outbox cancel`. */
#include "cli/outbox/delayed.h"

#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/operation.h"
#include "cli/outbox/outbox_options.h"
#include "view/delayed.h"

/* clang-format off */
#define SAY_NONE      "No delayed message is waiting.", "Nenhuma mensagem adiada está à espera."
#define SAY_COUNTS    "delayed messages: %lld waiting, %lld overdue; `trilha outbox delayed` lists them", \
                      "mensagens adiadas: %lld à espera, %lld atrasadas; `trilha outbox delayed` as lista"
#define SAY_OVERDUE   "overdue: due for over a minute. Run a worker, finish the restore, or end the transaction that holds the aggregate", \
                      "atrasada: vencida há mais de um minuto. Execute um worker, conclua a restauração ou encerre a transação que retém o agregado"
#define SAY_ID_TAKEN  "id_taken: another message got its id, so it is never sent. Enqueue it again if it is needed, then use `trilha outbox cancel ID --reason TEXT`", \
                      "id em uso: outra mensagem ficou com o id, e esta nunca será enviada. Enfileire-a de novo se for necessária e use `trilha outbox cancel ID --reason TEXT`"
#define SAY_NO_SCHEDULE "No schedule is declared.", "Nenhum agendamento está declarado."
#define SAY_MISSED    "overdue: the next time passed over a minute ago. Start the application that declares the schedule, or find schedule.failed in its log", \
                      "atrasado: o próximo horário passou há mais de um minuto. Inicie a aplicação que declara o agendamento ou procure schedule.failed no log dela"
#define SAY_STUCK     "%s: `trilha outbox show %s` shows the occurrence that has not finished", \
                      "%s: `trilha outbox show %s` mostra a ocorrência que não terminou"
#define SAY_NEXT      "there may be more: add --after %s", "pode haver mais: acrescente --after %s"
#define SAY_CANCELLED ": cancelled; it will never be sent\n", ": cancelada; nunca será enviada\n"
/* clang-format on */

typedef struct listing {
  trilha_cli_rows rows;
  bool overdue, id_taken;
} listing;

static trilha_status put_message(void *user, const trilha_delayed_message *m) {
  listing *l = user;
  const trilha_text texts[] = {trilha_text_of(trilha_view_delayed_state(m)),
                               m->due_at,
                               m->tenant_id,
                               m->key,
                               m->message_type,
                               m->aggregate_key,
                               m->message_id};
  l->rows.count++;
  l->overdue |= m->overdue && !m->id_taken;
  l->id_taken |= m->id_taken;
  if (l->rows.cli->json) {
    TRILHA_CLI_PUT_RECORD(l->rows.cli, trilha_view_delayed, m);
    return TRILHA_OK;
  }
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) trilha_cli_table_add(&l->rows.table, texts[i]);
  return TRILHA_OK;
}

static void begin_listing(listing *l, trilha_cli *cli) {
  static const char *const headings[] = {"STATE", "DUE_AT", "TENANT", "KEY", "TYPE", "AGGREGATE", "MESSAGE_ID"};
  *l = (listing){0};
  trilha_cli_rows_begin(&l->rows, cli, headings, sizeof headings / sizeof headings[0]);
  l->rows.table.firm[1] = l->rows.table.firm[6] = true;
}

static void end_listing(listing *l, trilha_status status) {
  trilha_cli *cli = l->rows.cli;
  trilha_cli_rows_end(&l->rows, status, (trilha_cli_words){SAY_NONE});
  if (l->overdue && !cli->json) trilha_cli_hint(cli, SAY_OVERDUE);
  if (l->id_taken && !cli->json) trilha_cli_hint(cli, SAY_ID_TAKEN);
}

bool trilha_cli_show_delayed(trilha_cli *cli, trilha_outbox *outbox, trilha_text message_id) {
  const trilha_delayed_filter filter = {.message_id = message_id};
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  trilha_error ignored = {0};
  listing l;
  begin_listing(&l, cli);
  const bool found =
      trilha_outbox_delayed_list(outbox, &filter, put_message, &l, next, &ignored) == TRILHA_OK && l.rows.count > 0;
  end_listing(&l, found ? TRILHA_OK : TRILHA_NOT_FOUND);
  return found;
}

void trilha_cli_hint_delayed(trilha_cli *cli, trilha_outbox *outbox) {
  trilha_delayed_counts counts = {0};
  trilha_error ignored = {0};
  if (trilha_outbox_delayed_count(outbox, &counts, &ignored) == TRILHA_OK && counts.waiting > 0)
    trilha_cli_hint(cli, SAY_COUNTS, (long long)counts.waiting, (long long)counts.overdue);
}

static trilha_status count(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  static const char *const headings[] = {"WAITING", "OVERDUE", "DUE_AT"};
  trilha_delayed_counts counts = {0};
  const trilha_status status = trilha_outbox_delayed_count(outbox, &counts, error);
  if (status != TRILHA_OK) return status;
  if (cli->json) {
    TRILHA_CLI_PUT_RECORD(cli, trilha_view_delayed_counts, &counts);
    return TRILHA_OK;
  }
  trilha_cli_rows rows;
  trilha_cli_rows_begin(&rows, cli, headings, sizeof headings / sizeof headings[0]);
  rows.count = 1;
  trilha_cli_table_add_number(&rows.table, counts.waiting);
  trilha_cli_table_add_number(&rows.table, counts.overdue);
  trilha_cli_table_add(&rows.table, trilha_text_of(counts.next_due_at[0] == '\0' ? NULL : counts.next_due_at));
  trilha_cli_rows_end(&rows, status, (trilha_cli_words){SAY_NONE});
  return TRILHA_OK;
}

typedef struct schedules {
  trilha_cli_rows rows;
  bool overdue;
  trilha_buffer stuck; /* names and message ids, each terminated */
} schedules;

static trilha_status put_schedule(void *user, const trilha_outbox_schedule *schedule) {
  schedules *s = user;
  const trilha_text texts[] = {trilha_text_of(trilha_view_schedule_state(schedule)),
                               schedule->name,
                               schedule->cron,
                               schedule->time_zone,
                               schedule->last_at,
                               schedule->succeeded_at,
                               schedule->next_at};
  s->rows.count++;
  s->overdue |= schedule->overdue;
  if (s->rows.cli->json) {
    TRILHA_CLI_PUT_RECORD(s->rows.cli, trilha_view_schedule, schedule);
    return TRILHA_OK;
  }
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) trilha_cli_table_add(&s->rows.table, texts[i]);
  if (schedule->stuck_message_id.data == NULL) return TRILHA_OK;
  trilha_buffer_append(&s->stuck, schedule->name.data, schedule->name.size + 1);
  trilha_buffer_append(&s->stuck, schedule->stuck_message_id.data, schedule->stuck_message_id.size + 1);
  return s->stuck.failed;
}

/* Without --schedules they follow the messages, and only if there are any. */
static trilha_status list_schedules(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                                    trilha_error *error) {
  static const char *const headings[] = {"STATE",   "SCHEDULE",     "CRON",   "TIME_ZONE",
                                         "LAST_AT", "SUCCEEDED_AT", "NEXT_AT"};
  const bool alone = trilha_cli_has(args, "schedules");
  schedules s = {0};
  trilha_cli_rows_begin(&s.rows, cli, headings, sizeof headings / sizeof headings[0]);
  s.rows.table.firm[4] = s.rows.table.firm[5] = s.rows.table.firm[6] = true;
  const trilha_status status = trilha_outbox_schedules(outbox, put_schedule, &s, error);
  if (!alone && s.rows.count > 0) trilha_cli_puts(&cli->out, "\n");
  trilha_cli_rows_end(&s.rows, alone || s.rows.count > 0 ? status : TRILHA_NOT_FOUND,
                      (trilha_cli_words){SAY_NO_SCHEDULE});
  if (s.overdue && !cli->json) trilha_cli_hint(cli, SAY_MISSED);
  for (size_t at = 0; status == TRILHA_OK && at < s.stuck.size;) {
    const char *name = s.stuck.data + at, *id = name + strlen(name) + 1;
    trilha_cli_hint(cli, SAY_STUCK, name, id);
    at += strlen(name) + strlen(id) + 2;
  }
  trilha_buffer_done(&s.stuck);
  return status;
}

/* The first of them that was given, or NULL. */
static const char *find_filter(const trilha_cli_args *args) {
  static const char *const filters[] = {"tenant", "key", "type", "aggregate-key", "overdue", "after", "limit"};
  for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++)
    if (trilha_cli_has(args, filters[i])) return filters[i];
  return NULL;
}

static trilha_status list(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox, trilha_error *error) {
  const trilha_delayed_filter filter = {.tenant_id = trilha_cli_text(args, "tenant"),
                                        .key = trilha_cli_text(args, "key"),
                                        .message_type = trilha_cli_text(args, "type"),
                                        .aggregate_key = trilha_cli_text(args, "aggregate-key"),
                                        .overdue = trilha_cli_has(args, "overdue"),
                                        .after = trilha_cli_text(args, "after"),
                                        .limit = trilha_cli_number(args, "limit", 0)};
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  listing l;
  begin_listing(&l, cli);
  const trilha_status status = trilha_outbox_delayed_list(outbox, &filter, put_message, &l, next, error);
  end_listing(&l, status);
  if (status == TRILHA_OK && next[0] != '\0') trilha_cli_hint(cli, SAY_NEXT, next);
  if (status != TRILHA_OK || cli->json || find_filter(args) != NULL) return status;
  return list_schedules(cli, args, outbox, error);
}

static int run_delayed(trilha_cli *cli, const trilha_cli_args *args) {
  const bool counts = trilha_cli_has(args, "count"), only_schedules = trilha_cli_has(args, "schedules");
  if (!counts && !only_schedules) return trilha_cli_with_outbox(cli, args, list);
  const char *surplus = counts && only_schedules ? "schedules" : find_filter(args);
  if (surplus != NULL)
    return trilha_cli_usage(cli, "--%s is for the whole outbox: leave out --%s",
                            "--%s vale para o outbox inteiro: omita --%s", counts ? "count" : "schedules", surplus);
  return trilha_cli_with_outbox(cli, args, counts ? count : list_schedules);
}

static void print_cancelled(trilha_cli_operation *o) {
  trilha_cli_put_safe(&o->cli->out, o->call.in.message_id);
  trilha_cli_puts(&o->cli->out, trilha_cli_choose(o->cli, (trilha_cli_words){SAY_CANCELLED}));
}

static int run_cancel(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_operate(&(trilha_cli_operation){cli, print_cancelled}, args, "cancelDelayed");
}

/* clang-format off */
static const trilha_cli_option delayed_options[] = {
    SCHEMA,
    {"tenant", 't', TRILHA_CLI_TEXT, false, 0, "TENANT", {"only of this tenant", "só deste tenant"}},
    {"key", 0, TRILHA_CLI_TEXT, false, 0, "KEY", {"only with this key, by which the producer cancels it", "só com esta chave, pela qual o produtor a cancela"}},
    {"type", 0, TRILHA_CLI_TEXT, false, 0, "TYPE", {"only of this message type", "só deste tipo de mensagem"}},
    {"aggregate-key", 0, TRILHA_CLI_TEXT, false, 0, "KEY", {"only of aggregates with this key", "só de agregados com esta chave"}},
    {"overdue", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"only those that have been due for over a minute", "só as vencidas há mais de um minuto"}},
    {"count", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"count all of them instead", "contar todas, em vez de listar"}},
    {"schedules", 0, TRILHA_CLI_FLAG, false, 0, NULL, {"list only the schedules of recurring messages", "listar só os agendamentos de mensagens recorrentes"}},
    {"after", 0, TRILHA_CLI_TEXT, false, 0, "CURSOR", {"continue where the previous page ended", "continuar de onde a página anterior terminou"}},
    {"limit", 'l', TRILHA_CLI_NUMBER, false, 1, "N", {"maximum number of rows; default 100, at most 500", "máximo de linhas; padrão 100, no máximo 500"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_delayed =
  {.noun = "outbox",
   .name = "delayed",
   .summary = {"list the delayed messages that are waiting", "listar as mensagens adiadas que estão à espera"},
   .explains = {"Lists delayed messages by due time, without their payloads. When one is due, a worker moves it into its aggregate's lanes, and it "
                "leaves this list. One that is still here a minute later is overdue. Without filters and --json, the schedules of recurring messages follow, with their last and next times.",
                "Lista as mensagens adiadas por vencimento, sem os payloads. Quando uma vence, um worker a move para as faixas do seu agregado, e "
                "ela sai desta lista. A que ainda está aqui um minuto depois está atrasada. Sem filtros nem --json, seguem os agendamentos de mensagens recorrentes, com o último e o próximo horário."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = delayed_options,
   .examples = {{"trilha outbox delayed --schema billing --tenant acme", {"what will be sent for one tenant", "o que será enviado para um tenant"}},
                {"trilha outbox delayed --schema billing --overdue", {"what should have been sent", "o que já deveria ter sido enviado"}}},
   .run = run_delayed};

static const trilha_cli_option cancel_options[] = {SCHEMA, REASON, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_outbox_cancel =
  {.noun = "outbox",
   .name = "cancel",
   .summary = {"cancel a delayed message", "cancelar uma mensagem adiada"},
   .explains = {"Deletes a delayed message that is still waiting, with its payload. It is audited. For a message that has entered its lanes, use "
                "`trilha outbox discard`.",
                "Remove uma mensagem adiada que ainda está à espera, com o payload. É auditado. Para uma mensagem que já entrou nas faixas, use "
                "`trilha outbox discard`."},
   .operands = "MESSAGE-ID",
   .operand_kind = TRILHA_CLI_TEXT,
   .operands_min = 1,
   .operands_max = 1,
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = cancel_options,
   .examples = {{"trilha outbox cancel 01a2b0fb-c47d-7276-9c1e-52f01bdad6a5 --schema billing --reason 'paid by phone'",
                 {"a reminder that must not be sent", "um lembrete que não deve ser enviado"}}},
   .run = run_cancel};
/* clang-format on */
