/* tests/kafka/member: a durable consumer in C that knows nothing of Kafka. TRILHA_KAFKA decides where it reads.
 *
 *     kafka_member STORE TYPE atomic|plain BATCH [once]
 *
 * Its effect is one row of the table `effect` for each event. A payload that contains FAIL fails, HANG outlasts the
 * time limit, and FORGET succeeds without a transaction. After confirming the delivery, ROLLBACK rolls back, ABORT
 * ignores an error that ends the transaction, and REGRET commits and then fails. With FAIL_FIRST in the environment,
 * every first attempt fails. BATCH 0 means a handler of single events. RETRY_ATTEMPTS and RETRY_DELAY_MS ask
 * for retries; REJECT then fails permanently, and every call fails while the file that DOWN names exists.
 * CONCURRENCY asks for so many calls at once. STALL hangs, except with `once`. SLOW waits for the file that GO
 * names, and makes the folder GO.EVENT_ID to show it. */
#include <libpq-fe.h>
#include <pthread.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "trilha/retry.h"
#include "trilha/timeout.h"

/* One for each call at once. */
typedef struct connection {
  PGconn *pg;
  sqlite3 *db;
  struct connection *next;
} connection;

static connection *idle;
static pthread_mutex_t idle_mutex = PTHREAD_MUTEX_INITIALIZER;
static bool atomic, once;
static trilha_consumer *consumer;

static bool run(const connection *c, const char *sql) {
  if (c->db != NULL) return sqlite3_exec(c->db, sql, NULL, NULL, NULL) == SQLITE_OK;
  PGresult *result = PQexec(c->pg, sql);
  const bool ok = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return ok;
}

static connection *take_connection(void) {
  pthread_mutex_lock(&idle_mutex);
  connection *c = idle;
  idle = c->next;
  pthread_mutex_unlock(&idle_mutex);
  return c;
}

static void give_back(connection *c) {
  pthread_mutex_lock(&idle_mutex);
  c->next = idle;
  idle = c;
  pthread_mutex_unlock(&idle_mutex);
}

static void wait_for(const char *go, const trilha_event *e) {
  char waiting[4096];
  (void)snprintf(waiting, sizeof waiting, "%s.%s", go, e->event_id);
  (void)mkdir(waiting, 0700);
  while (access(go, F_OK) != 0) usleep(10000);
}

static trilha_status handle(void *user, const trilha_event *events, size_t count, trilha_delivery *delivery) {
  char sql[256 * 1024];
  size_t size = (size_t)snprintf(sql, sizeof sql, "INSERT INTO effect (event_id, aggregate, n, process) VALUES ");
  bool commits = true, aborts = false, regrets = false;
  if (getenv("FAIL_FIRST") != NULL && trilha_delivery_attempt(delivery) == 1)
    return trilha_delivery_fail(delivery, "not yet");
  const char *down = getenv("DOWN"), *go = getenv("GO");
  if (down != NULL && access(down, F_OK) == 0) return trilha_delivery_fail(delivery, "down");
  for (size_t i = 0; i < count; i++) {
    const trilha_event *e = &events[i];
    if (strstr(e->payload, "REJECT") != NULL) {
      trilha_delivery_mark_permanent(delivery);
      return trilha_delivery_fail(delivery, "rejected");
    }
    if (strstr(e->payload, "FAIL") != NULL) return trilha_delivery_fail(delivery, "refused");
    if (strstr(e->payload, "HANG") != NULL || (strstr(e->payload, "STALL") != NULL && !once)) pause();
    if (go != NULL && strstr(e->payload, "SLOW") != NULL) wait_for(go, e);
    if (strstr(e->payload, "FORGET") != NULL) return TRILHA_OK;
    aborts |= strstr(e->payload, "ABORT") != NULL;
    regrets |= strstr(e->payload, "REGRET") != NULL;
    commits &= strstr(e->payload, "ROLLBACK") == NULL;
    size += (size_t)snprintf(sql + size, sizeof sql - size, "%s('%s', '%.40s', %lld, %d)", i == 0 ? "" : ",",
                             e->event_id, e->aggregate_key, (long long)e->aggregate_sequence, (int)getpid());
  }
  trilha_error error = {0};
  connection *c = take_connection();
  if (go != NULL && c->pg != NULL) PQreset(c->pg); /* the server may have failed over meanwhile */
  bool ok =
      run(c, c->db != NULL ? "BEGIN IMMEDIATE" : "BEGIN") && run(c, sql) &&
      (!atomic || trilha_delivery_advance_in(delivery, c->db != NULL ? (void *)c->db : c->pg, &error) == TRILHA_OK);
  if (ok && aborts)
    run(c, c->db != NULL ? "INSERT OR ROLLBACK INTO effect (id) SELECT id FROM effect" : "SELECT 1 / 0");
  ok = ok && (run(c, commits ? "COMMIT" : "ROLLBACK") || aborts);
  if (!ok) run(c, "ROLLBACK");
  give_back(c);
  return ok && !regrets ? TRILHA_OK : trilha_delivery_fail(delivery, "the effect failed: %s", error.text);
}

static void connect_to(const char *url, connection *c) {
  give_back(c);
  if (strncmp(url, "sqlite:", 7) != 0)
    c->pg = PQconnectdb(url);
  else if (sqlite3_open(url + 7, &c->db) == SQLITE_OK)
    sqlite3_busy_timeout(c->db, 60000);
}

static trilha_status handle_one(void *user, const trilha_event *event, trilha_delivery *delivery) {
  return handle(user, event, 1, delivery);
}

static void stop(int number) {
  trilha_consumer_stop(consumer); /* NOLINT(bugprone-signal-handler): it is async-signal-safe */
}

static void log_line(void *user, const trilha_diagnostic *d) {
  if (d->level < TRILHA_WARNING) return;
  (void)fprintf(stderr, "%s", d->name);
  for (size_t i = 0; i < d->field_count; i++)
    (void)fprintf(stderr, " %s=%.*s", d->fields[i].name, (int)d->fields[i].text.size, d->fields[i].text.data);
  (void)fputc('\n', stderr);
}

static unsigned number_of(const char *variable) {
  const char *text = getenv(variable);
  return text == NULL ? 0 : (unsigned)strtoul(text, NULL, 10);
}

int main(int argc, char **argv) {
  if (argc < 5) return 2;
  const trilha_options options = {.store_url = argv[1], .diagnostics.emit = log_line};
  const trilha_text type = trilha_text_of(argv[2]);
  const char *limit_ms = getenv("HANDLER_LIMIT_MS");
  atomic = strcmp(argv[3], "atomic") == 0;
  once = argc > 5;
  const unsigned batch = (unsigned)strtol(argv[4], NULL, 10);
  const trilha_consumer_options how = {.colonia = trilha_text_of("stock"),
                                       .types = &type,
                                       .type_count = 1,
                                       .handler = batch == 0 ? handle_one : NULL,
                                       .batch_handler = batch == 0 ? NULL : handle,
                                       .batch_max = batch,
                                       .from = TRILHA_FROM_START,
                                       .max_attempts = 50,
                                       .lease_ms = 6000,
                                       .guarantee = atomic ? TRILHA_GUARANTEE_ATOMIC : TRILHA_GUARANTEE_DURABLE,
                                       .once = once,
                                       .retry_attempts = number_of("RETRY_ATTEMPTS"),
                                       .retry_delay_ms = number_of("RETRY_DELAY_MS"),
                                       .retry_max_delay_ms = number_of("RETRY_DELAY_MS"),
                                       .concurrency = number_of("CONCURRENCY")};
  trilha *store = NULL;
  trilha_error error = {0};
  trilha_status status = trilha_open(&options, &store, &error);
  static connection connections[64];
  const size_t count = how.concurrency == 0 ? 1 : how.concurrency;
  if (count > sizeof connections / sizeof *connections) abort();
  for (size_t i = 0; i < count; i++) connect_to(argv[1], &connections[i]);
  if (status == TRILHA_OK && limit_ms != NULL)
    status = trilha_set_handler_timeout(store, how.colonia, (unsigned)strtol(limit_ms, NULL, 10), &error);
  if (status == TRILHA_OK) status = trilha_consumer_new(store, &how, &consumer, &error);
  (void)signal(SIGTERM, stop);
  if (status == TRILHA_OK) status = trilha_consumer_run(consumer, &error);
  if (status != TRILHA_OK) (void)fprintf(stderr, "%s: %s\n", error.code, error.text);
  (void)signal(SIGTERM, SIG_IGN);
  trilha_consumer_free(consumer);
  trilha_close(store);
  for (size_t i = 0; i < count; i++) {
    PQfinish(connections[i].pg);
    sqlite3_close(connections[i].db);
  }
  return status == TRILHA_OK ? 0 : 1;
}
