/* release: an application that compiles against this release and the last one.
 *
 * For each line NAME of standard input it publishes three events and enqueues one message in $TRILHA_STORE, then prints
 * "NAME ok" or "NAME ERROR_CODE". */
#include <libpq-fe.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <trilha/postgres.h>
#include <trilha/sqlite.h>
#include <trilha/trilha.h>

enum { EVENTS = 3, TEXT_SIZE = 128, BUSY_TIMEOUT_MS = 180000 };

typedef struct application {
  trilha *log;
  sqlite3 *sqlite;
  PGconn *postgres;
} application;

static bool publish(const application *app, const char *name, trilha_error *error) {
  char payloads[EVENTS][TEXT_SIZE];
  trilha_publication events[EVENTS];
  trilha_publish_result results[EVENTS] = {0};
  for (int i = 0; i < EVENTS; i++) {
    snprintf(payloads[i], sizeof payloads[i], "{\"order\":\"%.64s/%d\"}", name, i);
    events[i] = (trilha_publication){.tipo = trilha_text_of("order.placed"),
                                     .versao_schema = trilha_text_of("1.1.0"),
                                     .origem = trilha_text_of("application"),
                                     .payload = trilha_text_of(payloads[i])};
  }
  bool ok = trilha_publish_many(app->log, events, EVENTS, results, error) == TRILHA_OK;
  for (int i = 0; i < EVENTS; i++) {
    ok = ok && strcmp(results[i].event->payload, payloads[i]) == 0;
    trilha_publish_result_done(&results[i]);
  }
  return ok;
}

static bool run(const application *app, const char *sql) {
  if (app->sqlite != NULL) return sqlite3_exec(app->sqlite, sql, NULL, NULL, NULL) == SQLITE_OK;
  PGresult *result = PQexec(app->postgres, sql);
  bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return ok;
}

static bool enqueue(const application *app, const char *name, trilha_error *error) {
  char payload[TEXT_SIZE];
  snprintf(payload, sizeof payload, "{\"name\":\"%.64s\"}", name);
  trilha_message message = {.tenant_id = trilha_text_of("acme"),
                            .aggregate_type = trilha_text_of("invoice"),
                            .aggregate_key = trilha_text_of("application"),
                            .message_type = trilha_text_of("invoice.issued"),
                            .version = trilha_text_of("1.0.0"),
                            .payload = trilha_text_of(payload),
                            .origin = trilha_text_of("billing"),
                            .correlation_id = trilha_text_of("a8767a61-82e6-4978-b826-563ee88b6727")};
  trilha_enqueued enqueued;
  if (!run(app, app->sqlite != NULL ? "BEGIN IMMEDIATE" : "BEGIN")) return false;
  trilha_status status = app->sqlite != NULL
                             ? trilha_outbox_enqueue_sqlite(app->sqlite, "billing", &message, &enqueued, error)
                             : trilha_outbox_enqueue_postgres(app->postgres, "billing", &message, &enqueued, error);
  bool ended = run(app, status == TRILHA_OK ? "COMMIT" : "ROLLBACK");
  return ended && status == TRILHA_OK && enqueued.aggregate_sequence > 0;
}

static bool connect_to(application *app, const char *url) {
  static const char scheme[] = "sqlite:";
  if (strncmp(url, scheme, strlen(scheme)) == 0)
    return sqlite3_open(url + strlen(scheme), &app->sqlite) == SQLITE_OK &&
           sqlite3_busy_timeout(app->sqlite, BUSY_TIMEOUT_MS) == SQLITE_OK;
  app->postgres = PQconnectdb(url);
  return PQstatus(app->postgres) == CONNECTION_OK;
}

int main(void) {
  trilha_options options = {.store_url = getenv("TRILHA_STORE"), .keyring = getenv("TRILHA_KEYRING")};
  trilha_error error = {0};
  application app = {0};
  bool opened = options.store_url != NULL && trilha_open(&options, &app.log, &error) == TRILHA_OK &&
                connect_to(&app, options.store_url);
  if (!opened) fprintf(stderr, "cannot open TRILHA_STORE: %s [%s]\n", error.text, error.code);

  char name[TEXT_SIZE];
  while (opened && fgets(name, sizeof name, stdin) != NULL) {
    name[strcspn(name, "\n")] = '\0';
    error = (trilha_error){0};
    printf("%s %s\n", name, publish(&app, name, &error) && enqueue(&app, name, &error) ? "ok" : error.code);
    fflush(stdout);
  }
  trilha_close(app.log);
  sqlite3_close(app.sqlite);
  PQfinish(app.postgres);
  return opened ? 0 : 1;
}
