/* bench/growth: see growth_outbox.h. */
#include "growth_outbox.h"

#include <libpq-fe.h>
#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "base/text.h"
#include "outbox.h"
#include "trilha/postgres.h"
#include "trilha/sqlite.h"
#include "trilha/webhook.h"

static struct {
  char hook_url[64];
  PGconn *pg; /* one of the two */
  sqlite3 *db;
  trilha_webhook *webhook;
  trilha_relay *relay;
  pthread_t thread;
  atomic_bool delivering;
  int64_t enqueued;
  trilha_error err;
} the;

static void need(bool well, const char *what) {
  if (well) return;
  fprintf(stderr, "growth: %s failed. %s\n", what, the.err.text);
  exit(2);
}

/* --- the receiver ------------------------------------------------------------------------------------------------- */

static void answer_all(int fd) {
  static const char length[] = "content-length:", answer[] = "HTTP/1.1 204 No Content\r\n\r\n";
  static char bytes[TRILHA_RELAY_RUN_BYTES_MAX];
  FILE *in = fdopen(fd, "r");
  size_t size = 0;
  while (in != NULL && size <= sizeof bytes && fgets(bytes, sizeof bytes, in) != NULL) {
    if (strncasecmp(bytes, length, strlen(length)) == 0) size = strtoul(bytes + strlen(length), NULL, 10);
    if (bytes[0] == '\r' && (fread(bytes, 1, size, in) != size || write(fd, answer, strlen(answer)) < 0)) break;
  }
  _exit(0);
}

void trilha_growth_start_receiver(void) {
  struct sockaddr_in at = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
  socklen_t size = sizeof at;
  int listener = socket(AF_INET, SOCK_STREAM, 0);
  need(bind(listener, (struct sockaddr *)&at, size) == 0 && listen(listener, SOMAXCONN) == 0 &&
           getsockname(listener, (struct sockaddr *)&at, &size) == 0,
       "listening");
  snprintf(the.hook_url, sizeof the.hook_url, "http://127.0.0.1:%d/", ntohs(at.sin_port));
  pid_t child = fork();
  need(child >= 0, "fork");
  if (child > 0) {
    close(listener);
    return;
  }
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  signal(SIGCHLD, SIG_IGN);
  for (int fd; (fd = accept(listener, NULL, NULL)) >= 0; close(fd))
    if (fork() == 0) answer_all(fd);
  _exit(2);
}

/* --- the relay ---------------------------------------------------------------------------------------------------- */

static void take(void *user, const trilha_envelope *envelope, trilha_sending *sending) {
  (void)user, (void)envelope;
  trilha_sending_done(sending, &(trilha_send_result){0});
}

static size_t room(void *user, int64_t *ret_again_ms) {
  (void)user;
  *ret_again_ms = 1000;
  return atomic_load(&the.delivering) ? TRILHA_RELAY_LANES_MAX : 0;
}

static void *run_relay(void *user) {
  need(trilha_relay_run(the.relay, &the.err) == TRILHA_OK, "the relay");
  return user;
}

static void start_relay(const trilha_outbox_options *outbox) {
  static const char *const secrets[] = {TRILHA_BENCH_SECRET}, *const loopback[] = {"127.0.0.0/8"};
  const trilha_webhook_options hook = {
      .url = the.hook_url, .secrets = secrets, .secret_count = 1, .allow_networks = loopback, .allow_network_count = 1};
  need(trilha_webhook_new(&hook, &the.webhook, &the.err) == TRILHA_OK, "the webhook");
  trilha_transport transports[] = {
      {.destination = TRILHA_TEXT("function"), .begin = take, .guarantee = TRILHA_GUARANTEE_DURABLE},
      trilha_webhook_transport(the.webhook, TRILHA_TEXT("webhook"))};
  transports[0].capacity = transports[1].capacity = room;
  const trilha_relay_options options = {.outbox = *outbox, .transports = transports, .transport_count = 2};
  need(trilha_relay_new(&options, &the.relay, &the.err) == TRILHA_OK &&
           pthread_create(&the.thread, NULL, run_relay, NULL) == 0,
       "the relay");
}

void trilha_growth_deliver(void) {
  trilha_relay_counts counts = {0};
  atomic_store(&the.delivering, true);
  trilha_relay_wake(the.relay);
  while (counts.sent < the.enqueued) {
    usleep(1000);
    trilha_relay_counted(the.relay, &counts);
    need(counts.failed == 0, "a delivery");
  }
  atomic_store(&the.delivering, false);
}

/* --- the producer ------------------------------------------------------------------------------------------------- */

static void run(const char *sql) {
  PGresult *r = the.pg == NULL ? NULL : PQexec(the.pg, sql);
  need(
      the.pg == NULL ? sqlite3_exec(the.db, sql, NULL, NULL, NULL) == SQLITE_OK : PQresultStatus(r) == PGRES_COMMAND_OK,
      sql);
  PQclear(r);
}

void trilha_growth_enqueue(trilha_text payload, int64_t count, bool for_webhook) {
  run(the.pg == NULL ? "BEGIN IMMEDIATE" : "BEGIN");
  for (int64_t i = 0; i < count; i++, the.enqueued++) {
    char key[32];
    trilha_enqueued said;
    snprintf(key, sizeof key, "%lld", (long long)(the.enqueued - i % 10));
    const trilha_message m = {.tenant_id = TRILHA_TEXT("acme"),
                              .aggregate_type = TRILHA_TEXT("order"),
                              .aggregate_key = trilha_text_of(key),
                              .message_type = trilha_text_of(for_webhook ? "to.webhook" : "to.function"),
                              .version = TRILHA_TEXT("1.0.0"),
                              .payload = payload,
                              .origin = TRILHA_TEXT("bench"),
                              .correlation_id = TRILHA_TEXT("a8767a61-82e6-4978-b826-563ee88b6727")};
    trilha_status status = the.pg == NULL ? trilha_outbox_enqueue_sqlite(the.db, "billing", &m, &said, &the.err)
                                          : trilha_outbox_enqueue_postgres(the.pg, "billing", &m, &said, &the.err);
    need(status == TRILHA_OK, "an enqueue");
  }
  run("COMMIT");
}

void trilha_growth_outbox_open(const char *url) {
  static const char sqlite[] = "sqlite:";
  const trilha_outbox_options options = {.url = url, .schema = "billing"};
  trilha_outbox *outbox = NULL;
  need(
      trilha_outbox_open(&options, &outbox, &the.err) == TRILHA_OK &&
          trilha_outbox_install(outbox, false, NULL, NULL, &the.err) == TRILHA_OK &&
          trilha_outbox_route_add(outbox, TRILHA_TEXT("to.function"), TRILHA_TEXT("function"), &the.err) == TRILHA_OK &&
          trilha_outbox_route_add(outbox, TRILHA_TEXT("to.webhook"), TRILHA_TEXT("webhook"), &the.err) == TRILHA_OK,
      "the outbox");
  trilha_outbox_close(outbox);
  if (strncmp(url, sqlite, strlen(sqlite)) == 0) {
    need(sqlite3_open(url + strlen(sqlite), &the.db) == SQLITE_OK, url);
    run("PRAGMA busy_timeout = 60000; PRAGMA synchronous = OFF");
  } else {
    the.pg = PQconnectdb(url);
  }
  start_relay(&options);
}

void trilha_growth_outbox_close(void) {
  trilha_relay_stop(the.relay);
  pthread_join(the.thread, NULL);
  trilha_relay_free(the.relay);
  trilha_webhook_free(the.webhook);
  PQfinish(the.pg);
  sqlite3_close(the.db);
}
