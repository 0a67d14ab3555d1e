/* cli/restore/reconcile: `trilha restore reconcile`: compares a restored outbox with one of its destinations. */
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "cli/core/messages.h"
#include "cli/outbox/outbox_internal.h"
#include "cli/outbox/outbox_options.h"
#include "trilha/restore.h"

/* clang-format off */
#define SAY_ONE_WAY   "give exactly one of --inbox, --log, --received and --exec", "indique exatamente uma de --inbox, --log, --received e --exec"
#define SAY_BAD_SINCE "--since must be an ISO-8601 time with Z or an offset", "--since deve ser um horário ISO-8601 com Z ou deslocamento"
#define SAY_SUMMARY   "%lld unsettled, %lld missing from the outbox\n", "%lld pendentes, %lld ausentes do outbox\n"
#define SAY_NO_LIST   "%lld unsettled; messages missing from the outbox cannot be listed this way\n", \
                      "%lld pendentes; mensagens ausentes do outbox não podem ser listadas deste modo\n"
/* clang-format on */

enum { PLACE_SIZE = 2400, RECEIVED_BYTES = 1 << 30, EVENTS_PAGE = 500 };
static const int64_t CLOCK_SKEW_US = INT64_C(300000000); /* between the producer's clock and the destination's */

typedef struct received_message {
  unsigned char id[16]; /* first: sorted and searched by it */
  int64_t sequence;
} received_message;

typedef struct reconciler reconciler;

/* One way to ask a destination. */
typedef struct way {
  const char *option;
  trilha_status (*open)(reconciler *r, trilha_error *error);
  trilha_status (*ask)(reconciler *r, trilha_text id, trilha_error *error);
  trilha_status (*list_missing)(reconciler *r, trilha_error *error); /* leaves found.missing at -1 if it cannot */
} way;

struct reconciler {
  trilha_cli *cli;
  const trilha_cli_args *args;
  const way *way;
  trilha_outbox *outbox;
  trilha_restore_reconciliation found;
  int64_t since_us; /* lost messages reached the destination after this */
  trilha_outbox *inbox;
  trilha *log;
  received_message *received;
  size_t received_count;
};

/* --- what all ways share -------------------------------------------------------------------------------------- */

static trilha_status print_line(reconciler *r, trilha_text id, const char *word, trilha_error *error) {
  trilha_cli_put_safe(&r->cli->out, id);
  trilha_cli_putf(&r->cli->out, " %s\n", word);
  return *trilha_cli_interrupted() ? trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "interrupted") : TRILHA_OK;
}

static trilha_status record(reconciler *r, trilha_text id, const char *fact, const char *since, trilha_error *error) {
  const trilha_outbox_receipt receipt = {.message_id = id,
                                         .destination = r->found.destination,
                                         .fact = trilha_text_of(fact),
                                         .stated_at = trilha_text_of(since),
                                         .source = TRILHA_TEXT("query"),
                                         .user = r->found.user,
                                         .note = TRILHA_TEXT("restore")};
  trilha_status status = trilha_outbox_record(r->outbox, &receipt, NULL, error);
  return status == TRILHA_OK ? print_line(r, id, fact, error) : status;
}

enum { DIGEST_SIZE = 65 };

static trilha_status keep_digest(void *user, const trilha_outbox_entry *entry) {
  (void)snprintf(user, DIGEST_SIZE, "%.*s", (int)entry->payload_sha256.size, entry->payload_sha256.data);
  return TRILHA_OK;
}

/* Reports a message of the destination if the outbox does not have it. */
static trilha_status check_held(reconciler *r, trilha_text id, int64_t sequence, trilha_error *error) {
  char digest[DIGEST_SIZE];
  trilha_error own = {0};
  if (trilha_outbox_message(r->outbox, id, keep_digest, digest, &own) == TRILHA_OK) return TRILHA_OK;
  if (strcmp(own.code, "MESSAGE_NOT_FOUND") != 0) return trilha_error_copy(error, &own);
  r->found.missing++;
  if (sequence > r->found.highest_sequence) r->found.highest_sequence = sequence;
  return print_line(r, id, "Missing", error);
}

/* --- a Trilha inbox ------------------------------------------------------------------------------------------- */

typedef struct inbox_visit {
  reconciler *r;
  trilha_error *error;
  char digest[DIGEST_SIZE], accepted_at[TRILHA_TIMESTAMP_SIZE], place[PLACE_SIZE];
  bool same;
  int64_t rows;
} inbox_visit;

static trilha_inbox_filter filter_of(const reconciler *r) {
  trilha_text consumer = trilha_cli_text(r->args, "consumer");
  return (trilha_inbox_filter){.consumer = consumer.data != NULL ? consumer : r->found.destination,
                               .limit = TRILHA_INBOX_ROWS_MAX};
}

static trilha_status keep_acceptance(void *user, const trilha_inbox_entry *entry) {
  inbox_visit *v = user;
  v->rows++;
  v->same = trilha_text_is(entry->payload_sha256, v->digest);
  (void)snprintf(v->accepted_at, sizeof v->accepted_at, "%.*s", (int)entry->accepted_at.size, entry->accepted_at.data);
  return TRILHA_OK;
}

/* A mistyped consumer would look like a destination that has received nothing. */
static trilha_status open_inbox(reconciler *r, trilha_error *error) {
  trilha_outbox_options where = trilha_cli_outbox_options(r->cli, r->args);
  where.url = trilha_cli_value(r->args, "inbox");
  where.schema = trilha_cli_value(r->args, "inbox-schema");
  const trilha_inbox_filter anybody = {.limit = 1}, named = {.consumer = filter_of(r).consumer, .limit = 1};
  inbox_visit v = {.r = r};
  trilha_status status = trilha_outbox_open(&where, &r->inbox, error);
  if (status == TRILHA_OK) status = trilha_inbox_list(r->inbox, &named, keep_acceptance, &v, error);
  if (status != TRILHA_OK || v.rows > 0) return status;
  status = trilha_inbox_list(r->inbox, &anybody, keep_acceptance, &v, error);
  if (status != TRILHA_OK || v.rows == 0) return status;
  return trilha_error_set(error, TRILHA_NOT_FOUND, "RECONCILE_NO_MATCH",
                          "the inbox holds nothing for the consumer %s: pass a name from `trilha inbox list` as "
                          "--consumer, or skip this destination if it never received a message",
                          named.consumer.data);
}

static trilha_status ask_inbox(reconciler *r, trilha_text id, trilha_error *error) {
  inbox_visit v = {.r = r};
  trilha_inbox_filter filter = filter_of(r);
  filter.message_id = id;
  trilha_status status = trilha_outbox_message(r->outbox, id, keep_digest, v.digest, error);
  if (status == TRILHA_OK) status = trilha_inbox_list(r->inbox, &filter, keep_acceptance, &v, error);
  if (status != TRILHA_OK) return status;
  if (v.rows == 0) return record(r, id, "Unknown", NULL, error);
  return record(r, id, v.same ? "Applied" : "Conflict", v.accepted_at, error);
}

/* Counts only rows since r->since_us. They come newest first, so a page that is not full ends the list. */
static trilha_status check_acceptance(void *user, const trilha_inbox_entry *entry) {
  inbox_visit *v = user;
  int64_t accepted_us = 0;
  if (trilha_timestamp_parse(entry->accepted_at, &accepted_us) && accepted_us < v->r->since_us) return TRILHA_OK;
  v->rows++;
  (void)snprintf(v->place, sizeof v->place, "%.*s", (int)entry->place.size, entry->place.data);
  return check_held(v->r, entry->message_id, 0, v->error);
}

static trilha_status list_inbox(reconciler *r, trilha_error *error) {
  char after[PLACE_SIZE];
  inbox_visit v = {.r = r, .error = error};
  trilha_inbox_filter filter = filter_of(r);
  r->found.missing = 0;
  for (;;) {
    v.rows = 0;
    trilha_status status = trilha_inbox_list(r->inbox, &filter, check_acceptance, &v, error);
    if (status != TRILHA_OK || v.rows < filter.limit) return status;
    memcpy(after, v.place, sizeof after);
    filter.after = trilha_text_of(after);
  }
}

/* --- an event log --------------------------------------------------------------------------------------------- */

static trilha_status open_log(reconciler *r, trilha_error *error) {
  trilha_options options = trilha_cli_options(r->cli);
  options.store_url = trilha_cli_value(r->args, "log");
  options.keyring = NULL;
  const trilha_events_filter any = {.origem = trilha_cli_text(r->args, "origin"), .limite = 1, .without_total = true};
  trilha_events_page *page = NULL;
  trilha_status status = trilha_open(&options, &r->log, error);
  if (status != TRILHA_OK || any.origem.data == NULL) return status;
  status = trilha_events_query(r->log, &any, &page, error);
  if (status == TRILHA_OK && page->count == 0)
    status =
        trilha_error_set(error, TRILHA_NOT_FOUND, "RECONCILE_NO_MATCH",
                         "the log holds no event of the origin %s: correct --origin, or leave it out", any.origem.data);
  trilha_events_page_free(page);
  return status;
}

static trilha_status ask_log(reconciler *r, trilha_text id, trilha_error *error) {
  trilha_event *event = NULL;
  trilha_error own = {0};
  trilha_status status = trilha_event_get(r->log, id, &event, &own);
  if (strcmp(own.code, "EVENT_NOT_FOUND") == 0) return record(r, id, "Unknown", NULL, error);
  if (status != TRILHA_OK) return trilha_error_copy(error, &own);
  status = record(r, id, "Applied", event->criado_em, error);
  trilha_event_free(event);
  return status;
}

/* Without --origin, the events of other producers could not be told from lost messages. */
static trilha_status list_log(reconciler *r, trilha_error *error) {
  char since[TRILHA_TIMESTAMP_SIZE];
  trilha_timestamp_format(r->since_us, since);
  trilha_events_filter filter = {.origem = trilha_cli_text(r->args, "origin"),
                                 .timestamp_inicio = trilha_text_of(since),
                                 .limite = EVENTS_PAGE,
                                 .without_total = true};
  if (filter.origem.data == NULL) return TRILHA_OK;
  r->found.missing = 0;
  trilha_status status = TRILHA_OK;
  for (bool more = true; more && status == TRILHA_OK;) {
    trilha_events_page *page = NULL;
    status = trilha_events_query(r->log, &filter, &page, error);
    for (size_t i = 0; status == TRILHA_OK && i < page->count; i++) {
      const trilha_event *e = &page->linhas[i];
      filter.sequence_inicio = e->sequence_number + 1;
      if (e->aggregate_sequence > 0) status = check_held(r, trilha_text_of(e->event_id), e->aggregate_sequence, error);
    }
    more = status == TRILHA_OK && page->more;
    trilha_events_page_free(page);
  }
  return status;
}

/* --- a list that the destination exported --------------------------------------------------------------------- */

static int by_id(const void *a, const void *b) {
  return memcmp(a, b, 16);
}

/* "ID" or "ID SEQUENCE"; a comma, a tab or a bar may stand for the blank. */
static bool parse_line(const char *line, received_message *message) {
  size_t size = strcspn(line, " ,|\t");
  const char *rest = line + size + strspn(line + size, " ,|\t");
  return trilha_uuid_parse((trilha_text){line, size}, message->id) &&
         (*rest == '\0' || (trilha_cli_whole_number(rest, &message->sequence) && message->sequence >= 0));
}

static trilha_status open_received(reconciler *r, trilha_error *error) {
  const char *path = trilha_cli_value(r->args, "received");
  TRILHA_BUFFER_SCOPED text;
  trilha_status status = trilha_cli_read_file(path, RECEIVED_BYTES, &text, error);
  if (status != TRILHA_OK) return status;
  r->received = calloc(text.size / (TRILHA_UUID_TEXT_SIZE - 1) + 1, sizeof *r->received);
  if (r->received == NULL) return trilha_error_no_memory(error);
  for (size_t at = 0, number = 1; at < text.size; number++) {
    char *line = text.data + at;
    size_t size = strcspn(line, "\n");
    at += size + 1;
    line[size > 0 && line[size - 1] == '\r' ? size - 1 : size] = '\0';
    if (*line != '\0' && !parse_line(line, &r->received[r->received_count++]))
      return trilha_error_set(error, TRILHA_INVALID, "RECEIVED_INVALID",
                              "line %zu of %s must be a message id, optionally followed by its aggregate sequence",
                              number, path);
  }
  qsort(r->received, r->received_count, sizeof *r->received, by_id);
  return TRILHA_OK;
}

static trilha_status ask_received(reconciler *r, trilha_text id, trilha_error *error) {
  unsigned char key[16];
  bool held = trilha_uuid_parse(id, key) && bsearch(key, r->received, r->received_count, sizeof *r->received, by_id);
  return record(r, id, held ? "Received" : "Unknown", NULL, error);
}

static trilha_status list_received(reconciler *r, trilha_error *error) {
  trilha_status status = TRILHA_OK;
  r->found.missing = 0;
  for (size_t i = 0; status == TRILHA_OK && i < r->received_count; i++) {
    char id[TRILHA_UUID_TEXT_SIZE];
    if (i > 0 && by_id(&r->received[i - 1], &r->received[i]) == 0) continue;
    trilha_uuid_format(r->received[i].id, id);
    status = check_held(r, trilha_text_of(id), r->received[i].sequence, error);
  }
  return status;
}

/* --- a program, as for `trilha outbox reconcile --exec` ------------------------------------------------------- */

static trilha_status ask_program(reconciler *r, trilha_text id, trilha_error *error) {
  if (*trilha_cli_interrupted()) return trilha_error_set(error, TRILHA_CANCELLED, "CANCELLED", "interrupted");
  trilha_cli_args one = *r->args;
  one.operands = &id.data;
  one.operand_count = 1;
  return trilha_cli_outbox_ask(r->cli, &one, r->outbox, error);
}

/* --- the subcommand ------------------------------------------------------------------------------------------- */

static const way ways[] = {{"inbox", open_inbox, ask_inbox, list_inbox},
                           {"log", open_log, ask_log, list_log},
                           {"received", open_received, ask_received, list_received},
                           {"exec", NULL, ask_program, NULL}};

/* NULL unless exactly one is given. */
static const way *chosen_way(const trilha_cli_args *args) {
  const way *chosen = NULL;
  for (size_t i = 0; i < sizeof ways / sizeof ways[0]; i++) {
    if (!trilha_cli_has(args, ways[i].option)) continue;
    if (chosen != NULL) return NULL;
    chosen = &ways[i];
  }
  return chosen;
}

static trilha_status ask(void *user, trilha_text id, trilha_error *error) {
  reconciler *r = user;
  r->found.unsettled++;
  return r->way->ask(r, id, error);
}

static trilha_status compare(reconciler *r, trilha_restore *restore, trilha_error *error) {
  trilha_restore_state state = {.size = sizeof state};
  trilha_status status = trilha_restore_status(restore, &state, error);
  if (status != TRILHA_OK) return status;
  if (!trilha_timestamp_parse(trilha_cli_text(r->args, "since"), &r->since_us) &&
      trilha_timestamp_parse(trilha_text_of(state.newest_at), &r->since_us))
    r->since_us -= CLOCK_SKEW_US;
  if (r->way->open != NULL) status = r->way->open(r, error);
  if (status == TRILHA_OK) status = trilha_restore_unsettled(restore, r->found.destination, ask, r, error);
  if (status == TRILHA_OK && r->way->list_missing != NULL) status = r->way->list_missing(r, error);
  if (status == TRILHA_OK) status = trilha_restore_reconciled(restore, &r->found, error);
  if (status != TRILHA_OK) return status;
  if (r->found.missing < 0)
    trilha_cli_tell(r->cli, SAY_NO_LIST, (long long)r->found.unsettled);
  else
    trilha_cli_tell(r->cli, SAY_SUMMARY, (long long)r->found.unsettled, (long long)r->found.missing);
  return TRILHA_OK;
}

static trilha_status reconcile(trilha_cli *cli, const trilha_cli_args *args, trilha_outbox *outbox,
                               trilha_error *error) {
  char user[256];
  trilha_restore *restore = NULL;
  reconciler r = {.cli = cli,
                  .args = args,
                  .way = chosen_way(args),
                  .outbox = outbox,
                  .found = {.size = sizeof r.found,
                            .destination = trilha_cli_text(args, "destination"),
                            .user = trilha_cli_user(user, sizeof user),
                            .missing = -1}};
  trilha_status status = trilha_restore_of_outbox(outbox, &restore, error);
  if (status == TRILHA_OK) status = compare(&r, restore, error);
  trilha_restore_free(restore);
  trilha_outbox_close(r.inbox);
  trilha_close(r.log);
  free(r.received);
  return status;
}

static int run_reconcile(trilha_cli *cli, const trilha_cli_args *args) {
  int64_t since_us = 0;
  if (!trilha_cli_has(args, "destination")) return trilha_cli_usage(cli, SAY_OPTION_MISSING, "destination");
  if (chosen_way(args) == NULL) return trilha_cli_usage(cli, SAY_ONE_WAY);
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
     {"with --inbox or --log: look for missing messages from here on; default: 5 minutes before the outbox's newest message",
      "com --inbox ou --log: procurar mensagens ausentes a partir daqui; padrão: 5 minutos antes da mensagem mais nova do outbox"}},
    {"received", 0, TRILHA_CLI_FILE, false, 0, "FILE",
     {"what the destination received: a message id a line, optionally with its aggregate sequence",
      "o que o destino recebeu: um id de mensagem por linha, opcionalmente com sua sequência no agregado"}},
    {"exec", 'x', TRILHA_CLI_COMMAND, false, 0, "CMD ARG…",
     {"ask a program about each message, as 'trilha outbox reconcile' does", "perguntar a um programa sobre cada mensagem, como faz 'trilha outbox reconcile'"}},
    {"timeout", 0, TRILHA_CLI_NUMBER, false, 1, "SECONDS", {"with --exec: timeout of one answer; default 10", "com --exec: tempo limite de uma resposta; padrão 10"}},
    TRILHA_CLI_OPTIONS_END};

const trilha_cli_verb trilha_cli_verb_restore_reconcile =
  {.noun = "restore",
   .name = "reconcile",
   .summary = {"compare a restored outbox with a destination", "comparar um outbox restaurado com um destino"},
   .explains = {"Asks the destination about every unsettled message, records the answer, and prints it beside the message's id. Then prints as Missing "
                "the messages that the destination holds and the outbox lost. It changes nothing at the destination and can be repeated.",
                "Pergunta ao destino sobre cada mensagem pendente, anota a resposta e a mostra ao lado do id da mensagem. Depois mostra como Missing as "
                "mensagens que o destino tem e o outbox perdeu. Nada muda no destino, e pode ser repetido."},
   .operands = "",
   .shared = TRILHA_CLI_STORE,
   .options = reconcile_options,
   .examples = {{"trilha restore reconcile --schema billing --destination erp --inbox sqlite:erp.db", {"a receiver with a Trilha inbox", "um receptor com inbox Trilha"}},
                {"trilha restore reconcile --schema billing --destination shop --received shop-ids.txt", {"any other receiver", "qualquer outro receptor"}}},
   .run = run_reconcile};
/* clang-format on */
