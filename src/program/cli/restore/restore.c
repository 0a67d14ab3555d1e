/* cli/restore/restore: `trilha restore status`, `begin`, `finish` and `acknowledge`. */
#include "view/restore.h"

#include "base/copy_question.h"
#include "base/error.h"
#include "cli/archive/newer.h"
#include "cli/core/messages.h"
#include "cli/core/record.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_messages.h"
#include "cli/outbox/outbox_options.h"
#include "cli/restore/parts.h"
#include "cli/restore/receiver.h"
#include "cli/subject/records.h"
#include "cli/subject/subject.h"
#include "trilha/delivery.h"
#include "trilha/inspect.h"

/* clang-format off */
#define SAY_IDLE        "no restore in progress\n", "nenhuma restauração em andamento\n"
#define SAY_IN_PROGRESS "restore in progress since %s\n", "restauração em andamento desde %s\n"
#define SAY_NEWEST      "  newest data is from %s\n", "  os dados mais novos são de %s\n"
#define SAY_NEXT        "  new sequence numbers start at %lld\n", "  novos números de sequência começam em %lld\n"
#define SAY_GRANTS      "  service grants to confirm or revoke: %lld\n", "  concessões de serviço a confirmar ou revogar: %lld\n"
#define SAY_IDENTITY    "  the database's identity changed\n    was %s\n    now %s\n", "  a identidade do banco mudou\n    era %s\n    agora %s\n"
#define SAY_BEHIND      "  sequences behind their tables: %lld\n", "  sequências atrás de suas tabelas: %lld\n"
#define SAY_ANSWER      "  if data was lost, run `trilha restore begin --reason TEXT`; otherwise `trilha restore acknowledge --reason TEXT`\n", \
                        "  se dados foram perdidos, execute `trilha restore begin --reason TEXT`; senão, `trilha restore acknowledge --reason TEXT`\n"
#define SAY_COPY        "  this database looks like a copy. " TRILHA_COPY_QUESTION "\n", "  este banco parece uma cópia. " TRILHA_COPY_QUESTION_PT "\n"
#define SAY_UNSETTLED   "  destination %.*s: %lld unsettled, ", "  destino %.*s: %lld pendentes, "
#define SAY_UNASKED     "not reconciled\n", "não conciliado\n"
#define SAY_RECONCILED  "reconciled\n", "conciliado\n"
#define SAY_MISSING     "reconciled, %lld missing from the outbox\n", "conciliado, %lld ausentes do outbox\n"
#define SAY_CURSOR      "; see `trilha consumers repair`\n", "; veja `trilha consumers repair`\n"
#define SAY_NOT_ASKED   "destination %.*s was not reconciled; that does not hold up its delivery. " \
                        "`trilha restore reconcile --since %s` can still list what only it has, for seven days", \
                        "o destino %.*s não foi conciliado; isso não retém sua entrega. " \
                        "`trilha restore reconcile --since %s` ainda pode listar o que só ele tem, por sete dias"
#define SAY_REAPPLIED   "erasures applied again: %lld", "apagamentos reaplicados: %lld"
#define SAY_NOT_ERASED  "the erasures are not applied, so do not start the application. Repeat this command with the ledger or, if it is lost, with --accept-ledger-loss", \
                        "os apagamentos não foram aplicados; não inicie a aplicação. Repita este comando com o livro ou, se ele se perdeu, com --accept-ledger-loss"
#define SAY_PARTS_LEFT  "this database also holds the log or other outboxes, and they went back in time too: leave out --schema and --log-only", \
                        "este banco também contém o log ou outros outboxes, que também voltaram no tempo: omita --schema e --log-only"
#define SAY_GRANTS_WORD "--grants must be confirm or revoke", "--grants deve ser confirm ou revoke"
/* clang-format on */

/* --- showing a part ------------------------------------------------------------------------------------------- */

static trilha_status print_destination(void *user, const trilha_restore_destination *d) {
  trilha_cli *cli = user;
  trilha_cli_tell(cli, SAY_UNSETTLED, (int)d->name.size, d->name.data, (long long)d->unsettled);
  if (d->reconciled_at.data == NULL)
    trilha_cli_tell(cli, SAY_UNASKED);
  else if (d->missing < 0)
    trilha_cli_tell(cli, SAY_RECONCILED);
  else
    trilha_cli_tell(cli, SAY_MISSING, (long long)d->missing);
  return TRILHA_OK;
}

static trilha_status add_destination(void *user, const trilha_restore_destination *d) {
  TRILHA_JSON_PUT_OBJECT((trilha_buffer *)user, trilha_view_restore_destination, d);
  return TRILHA_OK;
}

/* Prints the consumers whose cursors do not fit the log, or adds them to `json` if that is not NULL. */
static trilha_status list_cursors(trilha_cli *cli, trilha *log, trilha_buffer *json, trilha_error *error) {
  if (log == NULL) return TRILHA_OK;
  trilha_consumer_states *states = NULL;
  trilha_status status = trilha_consumers_list(log, (trilha_text){0}, &states, error);
  for (size_t i = 0; status == TRILHA_OK && i < states->count; i++) {
    const trilha_consumer_state *c = &states->items[i];
    if (strncmp(c->state, "cursor-", strlen("cursor-")) != 0) continue;
    if (json != NULL) {
      trilha_json_open(json);
      trilha_json_put_string(json, "colonia", c->colonia);
      trilha_json_put_string(json, "tipo", c->tipo);
      trilha_json_put_string(json, "state", c->state);
      trilha_json_close(json);
      continue;
    }
    const char *const words[] = {"  ", c->colonia, " ", c->tipo, ": ", c->state};
    for (size_t k = 0; k < sizeof words / sizeof words[0]; k++)
      trilha_cli_put_safe(&cli->out, trilha_text_of(words[k]));
    trilha_cli_tell(cli, SAY_CURSOR);
  }
  trilha_consumer_states_free(states);
  return status;
}

static trilha_status print_json(trilha_cli *cli, const trilha_cli_part *part, const trilha_restore_state *state,
                                trilha_error *error) {
  TRILHA_BUFFER_SCOPED json;
  trilha_buffer_init(&json, 0);
  trilha_json_open(&json);
  trilha_json_put_string(&json, "part", part->outbox == NULL ? "log" : "outbox");
  trilha_json_put_string(&json, "schema", part->schema);
  trilha_view_restore_state(&json, state);
  trilha_json_open_array(&json, part->outbox == NULL ? "invalid_cursors" : "destinations");
  trilha_status status = part->outbox == NULL
                             ? list_cursors(cli, part->log, &json, error)
                             : trilha_restore_destinations(part->restore, add_destination, &json, error);
  trilha_json_close_array(&json);
  if (part->log != NULL) trilha_cli_archive_report_newer(cli, part->log, false, &json);
  trilha_json_close(&json);
  if (status == TRILHA_OK) trilha_cli_put_record(cli, &json);
  return status;
}

static trilha_status show(trilha_cli *cli, const trilha_cli_part *part, void *unused, trilha_error *error) {
  trilha_restore_state s = {0};
  trilha_status status = trilha_restore_status(part->restore, &s, error);
  if (status != TRILHA_OK) return status;
  if (s.erasures_applied != 0) trilha_cli_say(cli, SAY_REAPPLIED, (long long)s.erasures_applied);
  if (cli->json) return print_json(cli, part, &s, error);
  trilha_cli_putf(&cli->out, "%s: ", part->name);
  if (s.in_progress)
    trilha_cli_tell(cli, SAY_IN_PROGRESS, s.started_at);
  else
    trilha_cli_tell(cli, SAY_IDLE);
  if (s.newest_at[0] != '\0') trilha_cli_tell(cli, SAY_NEWEST, s.newest_at);
  if (s.next_sequence > 0) trilha_cli_tell(cli, SAY_NEXT, (long long)s.next_sequence);
  if (s.restored_grants > 0) trilha_cli_tell(cli, SAY_GRANTS, (long long)s.restored_grants);
  if (strcmp(s.recorded_identity, s.current_identity) != 0)
    trilha_cli_tell(cli, SAY_IDENTITY, s.recorded_identity, s.current_identity);
  if (s.sequences_behind > 0) trilha_cli_tell(cli, SAY_BEHIND, (long long)s.sequences_behind);
  if (s.is_copy) trilha_cli_tell(cli, SAY_COPY);
  if (!s.in_progress && !s.is_copy && (s.identity_changed || s.sequences_behind > 0)) trilha_cli_tell(cli, SAY_ANSWER);
  if (part->log != NULL) trilha_cli_archive_report_newer(cli, part->log, s.in_progress, NULL);
  if (s.in_progress || s.identity_changed) trilha_cli_hint_receiver(cli, part->log, part->outbox);
  if (part->outbox == NULL) return list_cursors(cli, part->log, NULL, error);
  return s.in_progress ? trilha_restore_destinations(part->restore, print_destination, cli, error) : TRILHA_OK;
}

/* --- steps ---------------------------------------------------------------------------------------------------- */

typedef struct request {
  trilha_restore_options options;
  char user[256];
  size_t in_progress;       /* parts that finish found in a restore */
  bool has_log, covers_log; /* it is one of the parts; the step applies to it */
  trilha_status (*call)(trilha_restore *restore, const trilha_restore_options *options, trilha_error *error);
} request;

static trilha_status after_step(trilha_cli *cli, const trilha_cli_part *part, trilha_status status,
                                trilha_error *error) {
  if (status == TRILHA_OK) return show(cli, part, NULL, error);
  if (strncmp(error->code, "ERASURE_LEDGER_", strlen("ERASURE_LEDGER_")) == 0) trilha_cli_say(cli, SAY_NOT_ERASED);
  return status;
}

static trilha_status erase_payloads(trilha_cli *cli, const trilha_cli_part *part, bool warn_without_log,
                                    trilha_error *error) {
  const trilha_subject_source outbox = {part->schema == NULL ? "default" : part->schema,
                                        cli->store_url == NULL ? "sqlite:trilha.db" : cli->store_url, part->schema};
  return trilha_cli_subject_sweep_restored(cli, part->log != NULL ? NULL : &outbox, warn_without_log, error);
}

/* Operators can read an outbox's payloads long before `finish`. A failure is printed, and ends only `finish`. */
static trilha_status erase_payloads_early(trilha_cli *cli, const trilha_cli_part *part, trilha_status step) {
  if (step == TRILHA_OK && part->outbox != NULL) (void)!erase_payloads(cli, part, false, &(trilha_error){0});
  return step;
}

static trilha_status begin(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const trilha_status status = trilha_restore_begin(part->restore, &((request *)user)->options, error);
  if (part->others_left_out) trilha_cli_say(cli, SAY_PARTS_LEFT);
  return after_step(cli, part, erase_payloads_early(cli, part, status), error);
}

/* The step itself reports an outbox that cannot be read. */
static bool awaits_ledger(const trilha_cli_part *part) {
  trilha_outbox_holds holds = {0};
  return part->outbox != NULL && trilha_inspect_holds(part->outbox, &holds, NULL) == TRILHA_OK && holds.awaits_ledger;
}

/* Refuses as the outbox's step would, before any part is released. */
static trilha_status require_swept(const trilha_cli_part *part, const request *r, trilha_error *error) {
  if (r->options.accept_ledger_loss || !awaits_ledger(part)) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_CONFLICT, "ERASURE_NOT_APPLIED",
                          "%s may have lost an erasure: repeat this with the event log, the keyring and the erasure "
                          "ledger, or run `trilha subject reapply` first. If the ledger is lost, or nobody was ever "
                          "erased, pass --accept-ledger-loss",
                          part->name);
}

/* A failure leaves the outbox waiting for the ledger, which refuses the step. */
static void reapply(trilha_cli *cli, const request *r) {
  trilha *log = NULL;
  int64_t count = 0;
  if (trilha_cli_open_log_of_outbox(cli, &log, &(trilha_error){0}) == TRILHA_OK &&
      trilha_erasures_reapply(log, r->options.user, &count, &(trilha_error){0}) == TRILHA_OK && count != 0)
    trilha_cli_say(cli, SAY_REAPPLIED, (long long)count);
  trilha_close(log);
}

static trilha_status prepare_acknowledge(trilha_cli *cli, const trilha_cli_part *part, void *user,
                                         trilha_error *error) {
  const request *r = user;
  if (!awaits_ledger(part)) return TRILHA_OK;
  reapply(cli, r);
  (void)!erase_payloads(cli, part, false, &(trilha_error){0});
  return require_swept(part, r, error);
}

static trilha_status acknowledge(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  /* Before the step, which ends the relays' wait. */
  (void)!erase_payloads_early(cli, part, TRILHA_OK);
  return after_step(cli, part, trilha_restore_acknowledge(part->restore, &((request *)user)->options, error), error);
}

typedef struct warning {
  trilha_cli *cli;
  char since[TRILHA_TIMESTAMP_SIZE];
} warning;

static trilha_status warn_unreconciled(void *user, const trilha_restore_destination *d) {
  const warning *w = user;
  if (d->reconciled_at.data == NULL) trilha_cli_say(w->cli, SAY_NOT_ASKED, (int)d->name.size, d->name.data, w->since);
  return TRILHA_OK;
}

static trilha_status warn_of_destinations(trilha_cli *cli, const trilha_cli_part *part, const char *newest_at,
                                          trilha_error *error) {
  warning w = {.cli = cli};
  int64_t us = 0;
  const bool known = trilha_timestamp_parse(trilha_text_of(newest_at), &us) && us > TRILHA_CLI_CLOCK_SKEW_US;
  trilha_timestamp_format(known ? us - TRILHA_CLI_CLOCK_SKEW_US : 0, w.since);
  return trilha_restore_destinations(part->restore, warn_unreconciled, &w, error);
}

/* Skips a part that is not in a restore, so that the command can be repeated after one part has failed. */
static trilha_status finish(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  request *r = user;
  trilha_restore_state state = {0};
  trilha_status status = trilha_restore_status(part->restore, &state, error);
  if (status != TRILHA_OK || !state.in_progress) return status;
  if (part->outbox != NULL) status = warn_of_destinations(cli, part, state.newest_at, error);
  if (part->log != NULL)
    status = trilha_cli_review_sealed_grants(cli, part->log, r->options.reason,
                                             r->options.grants == TRILHA_RESTORE_GRANTS_REVOKE, error);
  /* Dispatch is still held, so no payload of an erased person is sent. */
  if (status == TRILHA_OK) status = erase_payloads(cli, part, true, error);
  if (status == TRILHA_OK) status = trilha_restore_finish(part->restore, &r->options, error);
  return after_step(cli, part, status, error);
}

static trilha_status check(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  request *r = user;
  trilha_restore_options options = r->options;
  trilha_error own = {0};
  options.dry_run = true;
  const trilha_status status = r->call(part->restore, &options, &own);
  r->has_log |= part->log != NULL;
  if (strcmp(own.code, "RESTORE_NOT_BEGUN") == 0) return TRILHA_OK; /* finish skips this part */
  r->covers_log |= part->log != NULL;
  r->in_progress++;
  return status == TRILHA_OK ? TRILHA_OK : after_step(cli, part, trilha_error_copy(error, &own), error);
}

/* An outbox whose payloads cannot be erased refuses the finish, so this runs before any part is released. */
static trilha_status prepare_finish(trilha_cli *cli, const trilha_cli_part *part, void *user, trilha_error *error) {
  const request *r = user;
  trilha_restore_state state = {0};
  if (part->outbox == NULL) return TRILHA_OK;
  trilha_status status = trilha_restore_status(part->restore, &state, error);
  if (status != TRILHA_OK || !state.in_progress) return status;
  if (!r->covers_log)
    status = trilha_cli_subject_require_ledger(cli, &r->options, r->has_log || part->others_left_out, error);
  if (status != TRILHA_OK) return after_step(cli, part, status, error);
  /* The log's own step comes later, and an outbox is compared only with a log that has the ledger's erasures. */
  if (r->covers_log && awaits_ledger(part)) reapply(cli, r);
  status = erase_payloads(cli, part, false, error);
  return status == TRILHA_OK ? require_swept(part, r, error) : status;
}

/* Holding a part is always safe, so begin goes on after a failure. The other steps leave the remaining parts as they
 * are. */
static int check_and_run(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work step, request *r) {
  r->call = step == begin ? trilha_restore_begin : step == finish ? trilha_restore_finish : trilha_restore_acknowledge;
  int exit_status = trilha_cli_check_parts(cli, args, check, r);
  if (exit_status == TRILHA_EXIT_OK && step == finish) exit_status = trilha_cli_each_part(cli, args, prepare_finish, r);
  if (exit_status == TRILHA_EXIT_OK && step == acknowledge)
    exit_status = trilha_cli_each_part(cli, args, prepare_acknowledge, r);
  if (exit_status != TRILHA_EXIT_OK) return exit_status;
  exit_status =
      step == begin ? trilha_cli_each_part(cli, args, step, r) : trilha_cli_each_part_until_failure(cli, args, step, r);
  if (exit_status == TRILHA_EXIT_OK && r->covers_log) trilha_cli_subject_report_pending(cli);
  return exit_status;
}

static int run_step(trilha_cli *cli, const trilha_cli_args *args, trilha_cli_part_work step) {
  request r = {.options = {.reason = trilha_cli_text(args, "reason"),
                           .next_sequence = trilha_cli_number(args, "next-sequence", 0),
                           .accept_ledger_loss = trilha_cli_has(args, "accept-ledger-loss")}};
  trilha_text grants = trilha_cli_text(args, "grants");
  r.options.user = trilha_cli_user(r.user, sizeof r.user);
  if (trilha_text_is(grants, "confirm")) r.options.grants = TRILHA_RESTORE_GRANTS_CONFIRM;
  if (trilha_text_is(grants, "revoke")) r.options.grants = TRILHA_RESTORE_GRANTS_REVOKE;
  if (r.options.reason.size == 0) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "reason");
  if (grants.data != NULL && r.options.grants == TRILHA_RESTORE_GRANTS_UNDECIDED)
    return trilha_cli_usage(cli, SAY_GRANTS_WORD);
  if (trilha_cli_has(args, "log-only") && trilha_cli_has(args, "schema"))
    return trilha_cli_usage(cli, SAY_NOT_TOGETHER, "log-only", "schema");
  int exit_status = check_and_run(cli, args, step, &r);
  if (exit_status != TRILHA_EXIT_OK || step != finish || r.in_progress > 0) return exit_status;
  trilha_error error = {0};
  trilha_error_set(
      &error, TRILHA_CONFLICT, "RESTORE_NOT_BEGUN",
      "no restore is in progress: it was finished already, or never begun. `trilha restore status` shows what remains");
  return trilha_cli_fail(cli, &error);
}

static int run_status(trilha_cli *cli, const trilha_cli_args *args) {
  return trilha_cli_each_part(cli, args, show, NULL);
}

static int run_begin(trilha_cli *cli, const trilha_cli_args *args) {
  return run_step(cli, args, begin);
}

static int run_finish(trilha_cli *cli, const trilha_cli_args *args) {
  return run_step(cli, args, finish);
}

static int run_acknowledge(trilha_cli *cli, const trilha_cli_args *args) {
  return run_step(cli, args, acknowledge);
}

/* clang-format off */
#define LEDGER_LOSS {"accept-ledger-loss", 0, TRILHA_CLI_FLAG, false, 0, NULL, \
    {"go on without the erasure ledger: people erased after the backup are readable again", \
     "seguir sem o livro de apagamentos: pessoas apagadas após o backup voltam a ser legíveis"}}

static const trilha_cli_option status_options[] = {ONE_OUTBOX, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_status =
  {.noun = "restore",
   .name = "status",
   .summary = {"show whether the database was restored or moved", "mostrar se o banco foi restaurado ou movido"},
   .explains = {"Shows, for the log and each outbox, the restore in progress and what remains to be done. On PostgreSQL it also reports another server, "
                "timeline, database or address than the recorded one, and sequences that are behind their tables. On SQLite it reports a file that "
                "'trilha backup' made; no other copy can be recognised.",
                "Mostra, para o log e cada outbox, a restauração em andamento e o que falta fazer. No "
                "PostgreSQL também informa um servidor, timeline, banco ou endereço diferente do anotado, e sequências "
                "atrás de suas tabelas. No SQLite informa um arquivo feito por 'trilha backup'; nenhuma outra cópia pode ser reconhecida."},
   .manual = "With --json it prints one object for the log and one for each outbox, as do begin, finish and "
             "acknowledge.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_JSON,
   .options = status_options,
   .examples = {{"trilha restore status", {"after a restore or a failover", "após uma restauração ou um failover"}}},
   .run = run_status};

static const trilha_cli_option begin_options[] = {
    ONE_OUTBOX,
    REASON,
    {"next-sequence", 0, TRILHA_CLI_NUMBER, false, 1, "N",
     {"continue from N, which must be above every number ever given out; default: the time in microseconds",
      "continuar de N, que deve superar todo número já emitido; padrão: o horário em microssegundos"}},
    LEDGER_LOSS,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_begin =
  {.noun = "restore",
   .name = "begin",
   .summary = {"make a restored database safe to write to", "tornar seguro escrever num banco restaurado"},
   .explains = {"Run it on the restored database before the application starts. It raises sequence numbers above all that were given out, voids every "
                "lease, and holds dispatch, durable consumers and purging until 'trilha restore finish'. Meanwhile /readyz answers 503. "
                "It also applies the erasure ledger, and fails if fields were sealed and the ledger is missing.",
                "Execute no banco restaurado antes de iniciar a aplicação. Eleva os números de sequência acima de todos os já emitidos, anula todos os "
                "leases e suspende envio, consumidores duráveis e limpeza até 'trilha restore finish'. Enquanto isso /readyz responde 503. "
                "Também aplica o livro de apagamentos, e falha se há campos selados e o livro falta."},
   .manual = "After a backup was restored or an asynchronous replica promoted, run begin, then reconcile for each "
             "destination, then finish. If only a receiver went back in time, its producers run reconcile alone. All "
             "steps but reconcile work on the log and every outbox in the database, unless --schema names one outbox. "
             "On PostgreSQL, all but status need the role that owns them. Once begin has succeeded, publishing and "
             "enqueueing are safe.",
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = begin_options,
   .examples = {{"trilha restore begin --reason 'disk failure'", {"the log and every outbox", "o log e todos os outboxes"}}},
   .run = run_begin};

static const trilha_cli_option finish_options[] = {
    ONE_OUTBOX,
    REASON,
    {"grants", 0, TRILHA_CLI_TEXT, false, 0, "WHAT",
     {"confirm or revoke the service grants that came back with the backup", "confirm ou revoke para as concessões de serviço que voltaram com o backup"}},
    {"next-sequence", 0, TRILHA_CLI_NUMBER, false, 1, "N", {"raise sequence numbers to at least N", "elevar os números de sequência ao menos até N"}},
    LEDGER_LOSS,
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_finish =
  {.noun = "restore",
   .name = "finish",
   .summary = {"end a restore and resume delivery", "encerrar uma restauração e retomar a entrega"},
   .explains = {"Raises sequence numbers above all that destinations reported, records the database's identity, and resumes dispatch, consumers and "
                "purging. Unsettled messages are sent again under their ids. If the backup brought service grants, --grants is required.",
                "Eleva os números de sequência acima de todos os informados pelos destinos, anota a identidade do banco e retoma envio, consumidores e "
                "limpeza. Mensagens pendentes são reenviadas com seus ids. Se o backup trouxe concessões de serviço, --grants é obrigatória."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = finish_options,
   .examples = {{"trilha restore finish --grants confirm --reason 'destinations reconciled'", {"keep the grants", "manter as concessões"}}},
   .run = run_finish};

static const trilha_cli_option acknowledge_options[] = {ONE_OUTBOX, REASON, LEDGER_LOSS, TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_acknowledge =
  {.noun = "restore",
   .name = "acknowledge",
   .summary = {"confirm that a move of the database lost nothing", "confirmar que uma mudança do banco nada perdeu"},
   .explains = {"For a clean failover, a new address, pg_upgrade, a dump and reload, or logical replication. Records the new identity and address, which ends the alert, and moves "
                "sequences that are behind their tables. Before the first write, it also keeps sequence numbers from jumping. "
                "The messages that a copy inherited are then sent. If people are erased, it needs the keyring and the erasure ledger. "
                "If committed data may have been lost, run 'trilha restore begin' instead.",
                "Para failover limpo, novo endereço, pg_upgrade, dump e recarga, ou replicação lógica. Anota a nova identidade e o endereço, o que encerra o alerta, e avança "
                "sequências atrás de suas tabelas. Antes da primeira escrita, também evita o salto dos números de sequência. "
                "As mensagens que uma cópia herdou são então enviadas. Se há apagamento de pessoas, exige o arquivo de chaves e o livro de apagamentos. "
                "Se dados confirmados podem ter sido perdidos, execute 'trilha restore begin'."},
   .operands = "",
   .shared = TRILHA_CLI_STORE | TRILHA_CLI_KEYRING | TRILHA_CLI_JSON,
   .options = acknowledge_options,
   .examples = {{"trilha restore acknowledge --reason 'planned switchover'", {"nothing was lost", "nada foi perdido"}}},
   .run = run_acknowledge};
/* clang-format on */
