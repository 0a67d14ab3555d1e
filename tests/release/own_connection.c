/* release: an application that uses only its own connection to $TRILHA_STORE.
 *
 * In one transaction it enqueues a message and offers five to the inbox. It prints the outcome of each call. */
#include <libpq-fe.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <trilha/postgres.h>
#include <trilha/sqlite.h>
#include <trilha/trilha.h>

typedef struct connection {
  sqlite3 *sqlite;
  PGconn *postgres;
} connection;

static bool run(const connection *c, const char *sql) {
  if (c->sqlite != NULL) return sqlite3_exec(c->sqlite, sql, NULL, NULL, NULL) == SQLITE_OK;
  PGresult *result = PQexec(c->postgres, sql);
  bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return ok;
}

static void enqueue(const connection *c) {
  trilha_message message = {.tenant_id = trilha_text_of("acme"),
                            .aggregate_type = trilha_text_of("invoice"),
                            .aggregate_key = trilha_text_of("own"),
                            .message_type = trilha_text_of("invoice.issued"),
                            .version = trilha_text_of("1.0.0"),
                            .payload = trilha_text_of("{}"),
                            .origin = trilha_text_of("billing"),
                            .correlation_id = trilha_text_of("a8767a61-82e6-4978-b826-563ee88b6727")};
  trilha_enqueued enqueued;
  trilha_error error = {0};
  trilha_status status = c->sqlite != NULL
                             ? trilha_outbox_enqueue_sqlite(c->sqlite, "billing", &message, &enqueued, &error)
                             : trilha_outbox_enqueue_postgres(c->postgres, "billing", &message, &enqueued, &error);
  puts(status == TRILHA_OK ? "enqueued" : error.code);
}

/* Sequence 0 offers the message without order. */
static void offer(const connection *c, int number, int64_t sequence) {
  char id[40];
  (void)snprintf(id, sizeof id, "00000000-0000-4000-8000-%012d", number);
  trilha_inbox_message m = {.tenant_id = trilha_text_of("acme"),
                            .consumer = trilha_text_of("own"),
                            .message_id = trilha_text_of(id),
                            .payload = trilha_text_of("{}")};
  if (sequence > 0) {
    m.aggregate_type = trilha_text_of("invoice");
    m.aggregate_key = trilha_text_of("own");
    m.aggregate_sequence = sequence;
    m.previous_sequence = sequence - 1;
  }
  trilha_inbox_answer answer = {0};
  trilha_error error = {0};
  trilha_status status = c->sqlite != NULL ? trilha_inbox_accept_sqlite(c->sqlite, "billing", &m, &answer, &error)
                                           : trilha_inbox_accept_postgres(c->postgres, "billing", &m, &answer, &error);
  if (status == TRILHA_OK && answer.outcome == TRILHA_INBOX_NEW)
    status = c->sqlite != NULL ? trilha_inbox_finish_sqlite(c->sqlite, "billing", &m, trilha_text_of("r"), &error)
                               : trilha_inbox_finish_postgres(c->postgres, "billing", &m, trilha_text_of("r"), &error);
  static const char *const names[] = {[TRILHA_INBOX_NEW] = "new",
                                      [TRILHA_INBOX_DUPLICATE] = "duplicate",
                                      [TRILHA_INBOX_CONFLICT] = "conflict",
                                      [TRILHA_INBOX_HELD] = "held"};
  puts(status == TRILHA_OK ? names[answer.outcome] : error.code);
  trilha_free(answer.result);
}

int main(void) {
  static const char scheme[] = "sqlite:";
  const char *url = getenv("TRILHA_STORE");
  connection c = {0};
  if (url == NULL) return 1;
  if (strncmp(url, scheme, strlen(scheme)) == 0)
    sqlite3_open(url + strlen(scheme), &c.sqlite);
  else
    c.postgres = PQconnectdb(url);
  bool ok = run(&c, c.sqlite != NULL ? "BEGIN IMMEDIATE" : "BEGIN");
  if (ok) {
    enqueue(&c);
    offer(&c, 1, 0);
    offer(&c, 2, 1);
    offer(&c, 2, 1);
    offer(&c, 3, 1); /* an unknown id at a sequence that was accepted */
    offer(&c, 4, 3);
    ok = run(&c, "COMMIT");
  }
  sqlite3_close(c.sqlite);
  PQfinish(c.postgres);
  return ok ? 0 : 1;
}
