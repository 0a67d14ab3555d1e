/* cli/restore/reconcile: `trilha restore reconcile`: compares an outbox with one of its destinations, both ways. */
#include "base/error.h"
#include "base/uuid.h"
#include "cli/core/messages.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_options.h"
#include "cli/restore/receiver.h"
#include "trilha/delayed.h"

/* clang-format off */
#define SAY_ONE_WAY   "give exactly one of --inbox, --log, --received and --exec", "indique exatamente uma de --inbox, --log, --received e --exec"
#define SAY_BAD_SINCE "--since must be an ISO-8601 time with Z or an offset", "--since deve ser um horário ISO-8601 com Z ou deslocamento"
#define SAY_UNSETTLED "%lld unsettled", "%lld pendentes"
#define SAY_MISSING   "%lld missing from the outbox", "%lld ausentes do outbox"
#define SAY_LOST      "%lld lost by the destination", "%lld perdidas pelo destino"
#define SAY_PURGED    ", %lld aggregates with purged messages", ", %lld agregados com mensagens removidas"
#define SAY_NO_LIST   "; messages missing from the outbox cannot be listed this way", "; mensagens ausentes do outbox não podem ser listadas deste modo"
#define SAY_NOT_BEGUN "unsettled messages were not compared. If this outbox went back in time, run `trilha restore begin` and reconcile again", \
                      "mensagens pendentes não foram comparadas. Se este outbox voltou no tempo, execute `trilha restore begin` e concilie de novo"
#define SAY_START     "comparing from %s; --since sets another start", "comparando a partir de %s; --since define outro início"
#define SAY_UNNOTICED "this database did not notice its restore. If anything was enqueued between the restore and `trilha restore begin`, that start " \
                      "is too late and messages are overlooked: pass the time of the backup as --since", \
                      "este banco não percebeu sua restauração. Se algo foi enfileirado entre a restauração e `trilha restore begin`, esse início " \
                      "é tardio e mensagens passam despercebidas: indique o horário do backup em --since"
#define SAY_FORGOTTEN "the inbox was purged up to %s, so earlier deliveries are not compared", \
                      "o inbox foi limpo até %s, então entregas anteriores não são comparadas"
#define SAY_DELETED   "the outbox's aggregates were purged up to %s, so earlier deliveries may be lost without being listed", \
                      "os agregados do outbox foram removidos até %s, então entregas anteriores podem estar perdidas sem constar da lista"
#define SAY_RESEND    "send the lost messages again with `trilha outbox resend --lost --destination %s`", \
                      "reenvie as mensagens perdidas com `trilha outbox resend --lost --destination %s`"
#define SAY_ABANDON   "Purged names a tenant, an aggregate and its last purged sequence. The destination may lack those messages, and they cannot be " \
                      "sent again: repair their effects there, then run `trilha outbox resend --lost --abandon-purged --destination %s`", \
                      "Purged indica um tenant, um agregado e sua última sequência removida. O destino pode não ter essas mensagens, e elas não podem " \
                      "ser reenviadas: repare seus efeitos lá e execute `trilha outbox resend --lost --abandon-purged --destination %s`"
/* clang-format on */

static const int64_t NEVER = INT64_MAX;

typedef struct reconciler {
  trilha_cli_receiver receiver;
  trilha_restore_reconciliation found;
  int64_t aggregates_purged_us; /* the outbox cannot tell what it delivered before this; 0: it can */
  bool restoring;               /* the producer's restore takes the answers about its unsettled messages */
  int64_t missing_since_us;     /* NEVER: the producer did not go back in time */
  int64_t lost_since_us;
  int64_t lost, purged;
} reconciler;

static trilha_status check_interrupt(trilha_error *error) {
  return *trilha_cli_interrupted() ? trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "interrupted") : TRILHA_OK;
}

static void print_line(reconciler *r, trilha_text id, const char *word) {
  trilha_cli_put_safe(&r->receiver.cli->out, id);
  trilha_cli_putf(&r->receiver.cli->out, " %s\n", word);
}

/* --- where to start ------------------------------------------------------------------------------------------- */

static trilha_status choose_start(reconciler *r, const trilha_restore_state *producer, trilha_error *error) {
  const trilha_cli_receiver *receiver = &r->receiver;
  char text[TRILHA_TIMESTAMP_SIZE];
  int64_t us = 0;
  trilha_receiver_history own = {0};
  trilha_status status = trilha_receiver_history_read(NULL, receiver->outbox, &own, error);
  if (status != TRILHA_OK) return status;
  if (trilha_timestamp_parse(trilha_text_of(own.aggregates_purged_before), &us)) r->aggregates_purged_us = us;
  if (trilha_timestamp_parse(trilha_cli_text(receiver->args, "since"), &us)) {
    r->lost_since_us = us;
    /* Otherwise purged messages, and those of other producers, would be reported as undone transactions. */
    r->missing_since_us = own.went_back_at[0] != '\0' ? us : NEVER;
    return TRILHA_OK;
  }
  r->missing_since_us = r->lost_since_us = NEVER;
  if (trilha_timestamp_parse(trilha_text_of(producer->newest_at), &us)) {
    r->missing_since_us = us - TRILHA_CLI_CLOCK_SKEW_US;
    /* An exported list may begin right there, and what it leaves out would look lost. */
    r->lost_since_us = trilha_cli_has(receiver->args, "received") ? us : r->missing_since_us;
  } else if (producer->in_progress) { /* it went back to before its first message */
    r->missing_since_us = r->lost_since_us = 0;
  }
  /* The last write is read from the aggregates, and a purge may have deleted the one that had it. */
  if (r->missing_since_us < r->aggregates_purged_us) r->missing_since_us = r->aggregates_purged_us;
  if (r->lost_since_us < r->aggregates_purged_us) r->lost_since_us = r->aggregates_purged_us;
  if (trilha_timestamp_parse(trilha_text_of(receiver->history.went_back_at), &us) &&
      us - TRILHA_CLI_CLOCK_SKEW_US < r->lost_since_us)
    r->lost_since_us = us > TRILHA_CLI_CLOCK_SKEW_US ? us - TRILHA_CLI_CLOCK_SKEW_US : 0;
  if (r->lost_since_us == NEVER)
    return trilha_error_set(
        error, TRILHA_CONFLICT, "RECONCILE_START_UNKNOWN",
        "neither side has a restore or failover to start from: run `trilha restore begin --store URL` on the database "
        "that was restored, or pass a time before its backup or failover as --since");
  trilha_timestamp_format(r->lost_since_us < r->missing_since_us ? r->lost_since_us : r->missing_since_us, text);
  trilha_cli_hint(receiver->cli, SAY_START, text);
  if (producer->in_progress && !producer->identity_changed) trilha_cli_hint(receiver->cli, SAY_UNNOTICED);
  return TRILHA_OK;
}

/* --- the three comparisons ------------------------------------------------------------------------------------ */

static trilha_status ask_unsettled(void *user, trilha_text id, trilha_error *error) {
  reconciler *r = user;
  trilha_cli_receiver *receiver = &r->receiver;
  trilha_cli_answer answer;
  trilha_status status = check_interrupt(error);
  if (status != TRILHA_OK) return status;
  r->found.unsettled++;
  if (trilha_cli_has(receiver->args, "exec")) { /* a program's answer has more to record */
    trilha_cli_args one = *receiver->args;
    one.operands = &id.data;
    one.operand_count = 1;
    return trilha_cli_outbox_ask(receiver->cli, &one, receiver->outbox, error);
  }
  status = receiver->strategy->ask(receiver, id, &answer, error);
  if (status != TRILHA_OK) return status;
  const trilha_outbox_receipt receipt = {.message_id = id,
                                         .destination = r->found.destination,
                                         .fact = trilha_text_of(answer.fact),
                                         .stated_at = trilha_text_of(answer.at[0] == '\0' ? NULL : answer.at),
                                         .source = TRILHA_TEXT("query"),
                                         .user = r->found.user,
                                         .note = TRILHA_TEXT("restore")};
  status = trilha_outbox_record(receiver->outbox, &receipt, NULL, error);
  if (status == TRILHA_OK) print_line(r, id, answer.fact);
  return status;
}

/* When only the destination went back in time, the producer's workers settle these by themselves. */
static trilha_status compare_unsettled(reconciler *r, trilha_restore *restore, trilha_error *error) {
  trilha_error own = {0};
  trilha_status status = trilha_restore_unsettled(restore, r->found.destination, ask_unsettled, r, &own);
  r->restoring = strcmp(own.code, "RESTORE_NOT_BEGUN") != 0;
  return status == TRILHA_OK || !r->restoring ? TRILHA_OK : trilha_error_copy(error, &own);
}

static trilha_status ask_delivered(void *user, const trilha_outbox_delivered *m, bool *ret_has, trilha_error *error) {
  reconciler *r = user;
  trilha_cli_output *out = &r->receiver.cli->out;
  trilha_status status = check_interrupt(error);
  if (status == TRILHA_OK) status = trilha_cli_receiver_has(&r->receiver, m, ret_has, error);
  if (status != TRILHA_OK || *ret_has) return status;
  if (m->message_id.data != NULL) {
    r->lost++;
    print_line(r, m->message_id, "Lost");
    return TRILHA_OK;
  }
  r->purged++;
  const trilha_text names[] = {m->tenant_id, m->aggregate_type, m->aggregate_key};
  for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
    trilha_cli_put_safe(out, names[i]);
    trilha_cli_puts(out, "/");
  }
  trilha_cli_putf(out, "%lld Purged\n", (long long)m->aggregate_sequence);
  return TRILHA_OK;
}

static trilha_status compare_delivered(reconciler *r, trilha_error *error) {
  char since[TRILHA_TIMESTAMP_SIZE];
  int64_t purged_us = 0;
  const bool forgotten = trilha_timestamp_parse(trilha_text_of(r->receiver.history.purged_before), &purged_us) &&
                         purged_us > r->lost_since_us;
  trilha_timestamp_format(r->aggregates_purged_us, since);
  if (r->aggregates_purged_us > (forgotten ? purged_us : r->lost_since_us))
    trilha_cli_hint(r->receiver.cli, SAY_DELETED, since);
  trilha_timestamp_format(forgotten ? purged_us : r->lost_since_us, since);
  if (forgotten) trilha_cli_hint(r->receiver.cli, SAY_FORGOTTEN, since);
  return trilha_outbox_find_lost(r->receiver.outbox, r->found.destination, trilha_text_of(since), r->found.user,
                                 ask_delivered, r, error);
}

static trilha_status ignore_entry(void *user, const trilha_outbox_entry *entry) {
  return TRILHA_OK;
}

static trilha_status note_delayed(void *user, const trilha_delayed_message *message) {
  *(bool *)user = true;
  return TRILHA_OK;
}

/* Whether the restore undid only the message's promotion, and not its business transaction. */
static trilha_status is_delayed(reconciler *r, trilha_text id, bool *ret_delayed, trilha_error *error) {
  const trilha_delayed_filter filter = {.message_id = id};
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  return trilha_outbox_delayed_list(r->receiver.outbox, &filter, note_delayed, ret_delayed, next, error);
}

static trilha_status compare_received(reconciler *r, trilha_error *error) {
  if (!r->receiver.listed || r->missing_since_us == NEVER) return TRILHA_OK;
  r->found.missing = 0;
  for (size_t i = 0; i < r->receiver.count; i++) {
    const trilha_cli_received *m = &r->receiver.received[i];
    char id[TRILHA_UUID_TEXT_SIZE];
    trilha_error own = {0};
    if (m->in_outbox) continue;
    trilha_uuid_format(m->id, id);
    bool delayed = false;
    trilha_status status = check_interrupt(&own);
    if (status == TRILHA_OK) status = is_delayed(r, trilha_text_of(id), &delayed, &own);
    if (delayed) print_line(r, trilha_text_of(id), "Delayed");
    if (status == TRILHA_OK && !delayed)
      status = trilha_outbox_message(r->receiver.outbox, trilha_text_of(id), ignore_entry, NULL, &own);
    if (status == TRILHA_OK) continue;
    if (strcmp(own.code, "MESSAGE_NOT_FOUND") != 0) return trilha_error_copy(error, &own);
    r->found.missing++;
    if (m->sequence > r->found.highest_sequence) r->found.highest_sequence = m->sequence;
    print_line(r, trilha_text_of(id), "Missing");
  }
  return TRILHA_OK;
}

/* --- the subcommand ------------------------------------------------------------------------------------------- */

static void print_summary(const reconciler *r) {
  trilha_cli *cli = r->receiver.cli;
  const bool missing = r->found.missing >= 0, lost = r->lost + r->purged > 0 || !r->restoring;
  if (r->restoring) trilha_cli_tell(cli, SAY_UNSETTLED, (long long)r->found.unsettled);
  if (r->restoring && missing) trilha_cli_puts(&cli->out, ", ");
  if (missing) trilha_cli_tell(cli, SAY_MISSING, (long long)r->found.missing);
  if (lost && (r->restoring || missing)) trilha_cli_puts(&cli->out, ", ");
  if (lost) trilha_cli_tell(cli, SAY_LOST, (long long)r->lost);
  if (r->purged > 0) trilha_cli_tell(cli, SAY_PURGED, (long long)r->purged);
  if (r->restoring && !missing) trilha_cli_tell(cli, SAY_NO_LIST);
  trilha_cli_puts(&cli->out, "\n");
  trilha_cli_flush(&cli->out); /* before the hints */
  if (!r->restoring) trilha_cli_hint(cli, SAY_NOT_BEGUN);
  if (r->lost > 0) trilha_cli_hint(cli, SAY_RESEND, r->found.destination.data);
  if (r->purged > 0) trilha_cli_hint(cli, SAY_ABANDON, r->found.destination.data);
}

/* A failed export leaves an empty file. That is plausible only if nothing was delivered in the period. */
static trilha_status check_empty_list(const reconciler *r, trilha_error *error) {
  const char *path = trilha_cli_value(r->receiver.args, "received");
  char since[TRILHA_TIMESTAMP_SIZE];
  if (path == NULL || r->receiver.count != 0 || trilha_cli_has(r->receiver.args, "allow-empty")) return TRILHA_OK;
  trilha_timestamp_format(r->lost_since_us, since);
  const trilha_outbox_resend_options delivered = {
      .destination = r->found.destination, .since = trilha_text_of(since), .dry_run = true};
  trilha_outbox_resend_counts counts = {0};
  trilha_error own = {0};
  const trilha_status status = trilha_outbox_resend(r->receiver.outbox, &delivered, &counts, &own);
  const bool went_to_former_name = strcmp(own.code, "RESEND_FORMER_NAME") == 0;
  if (status != TRILHA_OK && !went_to_former_name) return trilha_error_copy(error, &own);
  if (went_to_former_name || counts.selected + counts.purged != 0)
    return trilha_error_set(error, TRILHA_INVALID, "RECEIVED_EMPTY",
                            "%s lists no message, so everything that was delivered since %s would count as lost. Check "
                            "the export; if the destination really has none of them, add --allow-empty",
                            path, since);
  trilha_cli_hint(r->receiver.cli, "%s lists no message: check that the export worked",
                  "%s não lista mensagem alguma: confira se a exportação funcionou", path);
  return TRILHA_OK;
}

static trilha_status compare(reconciler *r, trilha_restore *restore, trilha_error *error) {
  trilha_restore_state state = {0};
  trilha_status status = trilha_restore_status(restore, &state, error);
  if (status == TRILHA_OK && r->receiver.strategy->open != NULL)
    status = r->receiver.strategy->open(&r->receiver, error);
  if (status == TRILHA_OK) status = choose_start(r, &state, error);
  if (status != TRILHA_OK) return status;
  status = trilha_cli_receiver_list(&r->receiver, r->missing_since_us != NEVER ? r->missing_since_us : r->lost_since_us,
                                    error);
  if (status == TRILHA_OK) status = check_empty_list(r, error);
  if (status == TRILHA_OK) status = compare_unsettled(r, restore, error);
  if (status == TRILHA_OK) status = compare_delivered(r, error);
  if (status == TRILHA_OK) status = compare_received(r, error);
  if (status == TRILHA_OK && r->restoring) status = trilha_restore_reconciled(restore, &r->found, error);
  if (status == TRILHA_OK) print_summary(r);
  return status;
}

static trilha_status reconcile(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                               trilha_error *error) {
  char user[256];
  trilha_restore *restore = NULL;
  reconciler r = {
      .receiver = {.cli = cli, .args = args, .outbox = outbox, .strategy = trilha_cli_receiver_strategy_of(args)},
      .found = {.destination = trilha_cli_text(args, "destination"),
                .user = trilha_cli_user(user, sizeof user),
                .missing = -1}};
  trilha_status status = trilha_restore_of_outbox(outbox, &restore, error);
  if (status == TRILHA_OK) status = compare(&r, restore, error);
  trilha_restore_free(restore);
  trilha_cli_receiver_done(&r.receiver);
  return status;
}

static int run_reconcile(trilha_cli *cli, const trilha_cli_args *args) {
  int64_t since_us = 0;
  if (!trilha_cli_has(args, "destination")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  if (trilha_cli_receiver_strategy_of(args) == NULL) return trilha_cli_usage(cli, SAY_ONE_WAY);
  if (trilha_cli_has(args, "since") && !trilha_timestamp_parse(trilha_cli_text(args, "since"), &since_us))
    return trilha_cli_usage(cli, SAY_BAD_SINCE);
  trilha_cli_interrupt_install();
  return trilha_cli_with_outbox(cli, args, reconcile);
}

/* clang-format off */
static const trilha_cli_option reconcile_options[] = {
    SCHEMA,
    DESTINATION("the destination to compare with (required)", "o destino a comparar (obrigatório)"),
    {"inbox", 0, TRILHA_CLI_TEXT, false, 0, "URL", {"read the destination's Trilha inbox in this database", "ler o inbox Trilha do destino neste banco"}},
    {"inbox-schema", 0, TRILHA_CLI_TEXT, false, 0, "NAME", {"with --inbox: its schema", "com --inbox: seu schema"}},
    {"consumer", 0, TRILHA_CLI_TEXT, false, 0, "NAME",
     {"with --inbox: the consumer's name there; default: the destination's", "com --inbox: o nome do consumidor ali; padrão: o do destino"}},
    {"log", 0, TRILHA_CLI_TEXT, false, 0, "URL", {"the destination is the event log in this store", "o destino é o log de eventos neste armazenamento"}},
    {"origin", 0, TRILHA_CLI_TEXT, false, 0, "NAME",
     {"with --log: the producer's origin; required to list missing messages", "com --log: a origem do produtor; necessária para listar mensagens ausentes"}},
    {"since", 0, TRILHA_CLI_TEXT, false, 0, "TIME",
     {"compare from this time on; default: 5 minutes before the last write of the side that went back in time",
      "comparar a partir deste horário; padrão: 5 minutos antes da última escrita do lado que voltou no tempo"}},
    {"received", 0, TRILHA_CLI_FILE, false, 0, "FILE",
     {"what the destination received: a message id a line, optionally with its aggregate sequence",
      "o que o destino recebeu: um id de mensagem por linha, opcionalmente com sua sequência no agregado"}},
    {"allow-empty", 0, TRILHA_CLI_FLAG, false, 0, NULL,
     {"with --received: confirm that an empty list is right", "com --received: confirmar que a lista vazia está certa"}},
    {"exec", 'x', TRILHA_CLI_COMMAND, false, 0, "CMD ARG…",
     {"ask a program about each message, as 'trilha outbox reconcile' does", "perguntar a um programa sobre cada mensagem, como faz 'trilha outbox reconcile'"}},
    {"timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", {"with --exec: timeout of one answer; default 10", "com --exec: tempo limite de uma resposta; padrão 10"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_reconcile =
  {.noun = "restore",
   .name = "reconcile",
   .summary = {"compare an outbox with a destination after either was restored", "comparar um outbox com um destino após restaurar um deles"},
   .explains = {"Prints as Lost the delivered messages that the destination lacks, for 'trilha outbox resend --lost', and as Purged those that can no longer "
                "be sent. If the outbox went back in time, it also records the destination's answer about every unsettled message, and prints as Missing "
                "the messages that only the destination has. It changes nothing at the destination and can be repeated.",
                "Mostra como Lost as mensagens entregues que o destino não tem, para 'trilha outbox resend --lost', e como Purged as que não podem mais "
                "ser enviadas. Se o outbox voltou no tempo, também anota a resposta do destino sobre cada mensagem pendente, e mostra como Missing as "
                "mensagens que só o destino tem. Nada muda no destino, e pode ser repetido."},
   .manual = "--since is required if neither side knows the time of its last write. With --log, missing messages are "
             "selected by the events' timestamps. --received also reads CSV with a heading, and - is standard input.",
   .operands = "",
   .shared = TRILHA_CLI_STORE,
   .options = reconcile_options,
   .examples = {{"trilha restore reconcile --schema billing --destination erp --inbox sqlite:erp.db", {"a receiver with a Trilha inbox", "um receptor com inbox Trilha"}},
                {"trilha restore reconcile --schema billing --destination shop --received shop-ids.txt --since 6h", {"any other receiver", "qualquer outro receptor"}}},
   .run = run_reconcile};
/* clang-format on */
