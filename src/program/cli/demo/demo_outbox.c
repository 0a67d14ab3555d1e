/* cli/demo/demo_outbox: the demo's outbox: an application enqueues, a lane blocks, and a correction repairs it. */
#include <sqlite3.h>
#include <stdio.h>

#include "base/error.h"
#include "cli/demo/demo_internal.h"
#include "demo_queries.h"
#include "trilha/relay.h"
#include "trilha/sqlite.h"

#define STORE       "sqlite:trilha.db"
#define DESTINATION "field-teams"
#define BAD_ID      "d4e5f6a7-b8c9-4123-8def-234567890123"
#define NO_TEAM     "{\"team\":null}"

enum { BUSY_MS = 30000, COMMITTED_ORDERS = 4 };

static const struct order {
  const char *demand, *payload, *id;
  bool commits;
} orders[] = {{"demand-1", "{\"team\":\"lighting\"}", NULL, true},
              {"demand-2", NO_TEAM, BAD_ID, true},
              {"demand-2", "{\"team\":\"roads\",\"urgent\":true}", NULL, true},
              {"demand-3", NO_TEAM, NULL, true},
              {"demand-4", "{\"team\":\"parks\"}", NULL, false}};

/* --- the application ------------------------------------------------------------------------------------------ */

static trilha_status run(sqlite3 *db, const char *sql, const struct order *order, trilha_error *error) {
  sqlite3_stmt *statement = NULL;
  int code = sqlite3_prepare_v2(db, sql, -1, &statement, NULL);
  if (code == SQLITE_OK && order != NULL) {
    sqlite3_bind_text(statement, 1, order->demand, -1, SQLITE_STATIC);
    sqlite3_bind_text(statement, 2, order->payload, -1, SQLITE_STATIC);
  }
  if (code == SQLITE_OK) code = sqlite3_step(statement);
  sqlite3_finalize(statement);
  if (code == SQLITE_DONE) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_IO, "FILE_WRITE", "cannot write trilha.db: %s", sqlite3_errstr(code));
}

static trilha_status place(trilha_demo *d, sqlite3 *db, const struct order *order, trilha_error *error) {
  const trilha_message message = {.tenant_id = TRILHA_TEXT("default"),
                                  .aggregate_type = TRILHA_TEXT("demand"),
                                  .aggregate_key = trilha_text_of(order->demand),
                                  .message_type = TRILHA_TEXT("work-order.issued"),
                                  .version = TRILHA_TEXT("1.0.0"),
                                  .payload = trilha_text_of(order->payload),
                                  .origin = TRILHA_TEXT("D-4"),
                                  .correlation_id = trilha_demo_seeds[0].event_id,
                                  .message_id = trilha_text_of(order->id)};
  trilha_enqueued enqueued;
  trilha_status status = run(db, trilha_sql_demo_begin, NULL, error);
  if (status == TRILHA_OK) status = run(db, trilha_sql_demo_insert, order, error);
  if (status == TRILHA_OK) status = trilha_outbox_enqueue_sqlite(db, NULL, &message, &enqueued, error);
  if (status == TRILHA_OK)
    status = run(db, order->commits ? trilha_sql_demo_commit : trilha_sql_demo_rollback, NULL, error);
  if (status != TRILHA_OK || d->cli->json) return status;
  trilha_cli_putf(&d->cli->out, "   %s #%lld %s: ", order->demand, (long long)enqueued.aggregate_sequence,
                  order->payload);
  if (order->commits)
    trilha_cli_tell(d->cli, "row and message committed\n", "linha e mensagem confirmadas\n");
  else
    trilha_cli_tell(d->cli, "rolled back, so it is never sent\n", "desfeita, e por isso nunca é enviada\n");
  return TRILHA_OK;
}

static trilha_status count_stored(trilha_demo *d, sqlite3 *db, trilha_error *error) {
  sqlite3_stmt *statement = NULL;
  int code = sqlite3_prepare_v2(db, trilha_sql_demo_count, -1, &statement, NULL);
  if (code == SQLITE_OK) code = sqlite3_step(statement);
  if (code == SQLITE_ROW) {
    const int rows = sqlite3_column_int(statement, 0), messages = sqlite3_column_int(statement, 1);
    trilha_demo_expect(d, rows == COMMITTED_ORDERS && messages == COMMITTED_ORDERS);
    if (!d->cli->json)
      trilha_cli_tell(d->cli, "   the database now has %d work orders and %d messages\n",
                      "   o banco agora tem %d ordens de serviço e %d mensagens\n", rows, messages);
  }
  sqlite3_finalize(statement);
  if (code == SQLITE_ROW) return TRILHA_OK;
  return trilha_error_set(error, TRILHA_IO, "FILE_READ", "cannot read trilha.db: %s", sqlite3_errstr(code));
}

static trilha_status enqueue(trilha_demo *d, trilha_outbox *outbox, trilha_error *error) {
  trilha_demo_begin(
      d, "enqueue", (trilha_cli_words){"A message commits with your data", "A mensagem é confirmada com seus dados"},
      (trilha_cli_words){"For a citizen's demand, the application inserts a work order into its own table "
                         "and enqueues a message for the field teams. They share a transaction, so "
                         "either both exist or neither does.",
                         "Para a demanda de um cidadão, a aplicação insere uma ordem de serviço na "
                         "própria tabela e enfileira uma mensagem para as equipes de campo. A transação "
                         "é a mesma: ou ambas existem, ou nenhuma."},
      "trilha outbox install && trilha outbox route 'work-order.*' " DESTINATION);
  sqlite3 *db = NULL;
  trilha_status status = trilha_outbox_install(outbox, false, NULL, NULL, error);
  if (status == TRILHA_OK)
    status = trilha_outbox_route_add(outbox, TRILHA_TEXT("work-order.*"), TRILHA_TEXT(DESTINATION), error);
  if (status == TRILHA_OK && sqlite3_open_v2("trilha.db", &db, SQLITE_OPEN_READWRITE, trilha_sqlite_vfs()) != SQLITE_OK)
    status = trilha_error_set(error, TRILHA_IO, "FILE_OPEN", "cannot open trilha.db: %s", sqlite3_errmsg(db));
  if (status == TRILHA_OK) sqlite3_busy_timeout(db, BUSY_MS);
  if (status == TRILHA_OK) status = run(db, trilha_sql_demo_create, NULL, error);
  for (size_t i = 0; status == TRILHA_OK && i < sizeof orders / sizeof orders[0]; i++)
    status = place(d, db, &orders[i], error);
  if (status == TRILHA_OK) status = count_stored(d, db, error);
  sqlite3_close(db);
  trilha_demo_end(d);
  return status;
}

/* --- the receiver --------------------------------------------------------------------------------------------- */

/* Called on the relay's one thread, while the demo's waits. */
static trilha_status receive(void *user, const trilha_envelope *envelope, trilha_error *error) {
  trilha_cli *cli = user;
  bool refused = trilha_text_is(envelope->payload, NO_TEAM);
  if (!cli->json) {
    trilha_cli_putf(&cli->out, "   %.*s #%lld: ", (int)envelope->aggregate_key.size, envelope->aggregate_key.data,
                    (long long)envelope->aggregate_sequence);
    trilha_cli_puts(&cli->out,
                    trilha_cli_choose(cli, refused ? (trilha_cli_words){"refused: no team\n", "recusada: sem equipe\n"}
                                                   : (trilha_cli_words){"delivered\n", "entregue\n"}));
  }
  return refused ? trilha_error_set(error, TRILHA_INVALID, "MESSAGE_REFUSED", "a work order needs a team") : TRILHA_OK;
}

static trilha_status deliver(trilha_demo *d, int64_t sent, int64_t dead, trilha_error *error) {
  const trilha_transport transport = {TRILHA_TEXT(DESTINATION), receive, d->cli, .at_once = 1,
                                      .guarantee = TRILHA_GUARANTEE_DURABLE};
  const trilha_relay_options options = {
      .outbox = {.url = STORE}, .transports = &transport, .transport_count = 1, .once = true};
  trilha_relay *relay = NULL;
  trilha_relay_counts counts = {0};
  trilha_status status = trilha_relay_new(&options, &relay, error);
  if (status == TRILHA_OK) status = trilha_relay_run(relay, error);
  if (status == TRILHA_OK) trilha_relay_counted(relay, &counts);
  trilha_relay_free(relay);
  trilha_demo_expect(d, status != TRILHA_OK || (counts.sent == sent && counts.dead == dead));
  trilha_demo_fact(d, "sent", counts.sent);
  trilha_demo_fact(d, "dead", counts.dead);
  trilha_demo_end(d);
  return status;
}

static trilha_status block(trilha_demo *d, trilha_error *error) {
  trilha_demo_begin(
      d, "blocked",
      (trilha_cli_words){"Delivery keeps the order, even after a failure",
                         "A entrega mantém a ordem, mesmo após uma falha"},
      (trilha_cli_words){"A worker delivers each demand's messages in order: that queue is a lane. The "
                         "receiver refuses two messages, so demand-2 #2 has to wait. Other lanes go on.",
                         "Um worker entrega em ordem as mensagens de cada demanda: essa fila é uma faixa (lane). O "
                         "receptor recusa duas mensagens, e demand-2 #2 precisa esperar. As outras faixas seguem."},
      "trilha outbox lanes");
  return deliver(d, 1, 2, error);
}

static trilha_status correct(trilha_demo *d, trilha_outbox *outbox, trilha_error *error) {
  const trilha_outbox_correction correction = {.message_id = TRILHA_TEXT(BAD_ID),
                                               .payload = TRILHA_TEXT("{\"team\":\"roads\"}"),
                                               .user = TRILHA_TEXT("demo"),
                                               .reason = TRILHA_TEXT("the team was missing")};
  trilha_outbox_corrected corrected = {0};
  trilha_demo_begin(
      d, "corrected", (trilha_cli_words){"A correction repairs the lane", "Uma correção libera a faixa"},
      (trilha_cli_words){"An operator corrects the first message of demand-2 and gives a reason. The lane "
                         "drains in order. demand-3 stays blocked, for you to look at in the console.",
                         "Um operador corrige a primeira mensagem de demand-2 e informa o motivo. A faixa escoa em "
                         "ordem. demand-3 continua bloqueada, para você ver no console."},
      "trilha outbox show " BAD_ID " --revisions");
  trilha_status status = trilha_outbox_correct(outbox, &correction, &corrected, error);
  trilha_outbox_corrected_done(&corrected);
  return status == TRILHA_OK ? deliver(d, 2, 0, error) : status;
}

trilha_status trilha_demo_outbox(trilha_demo *d, trilha_error *error) {
  trilha_outbox *outbox = NULL;
  trilha_status status = trilha_outbox_open(&(trilha_outbox_options){.url = STORE}, &outbox, error);
  if (status == TRILHA_OK) status = enqueue(d, outbox, error);
  if (status == TRILHA_OK) status = block(d, error);
  if (status == TRILHA_OK) status = correct(d, outbox, error);
  trilha_outbox_close(outbox);
  return status;
}
