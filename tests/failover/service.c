/* failover: a long-lived application for test_failover.py.
 *
 *     service publish URL    publishes each line of standard input as an order; answers "ok" or the error's code
 *                            and, for the line "lost?", the range of lost events
 *     service unit URL       commits each line, an SQL statement, in an adopted unit of work; answers as above
 *     service deaf-unit URL  the same on a connection with a notice receiver of its own
 *     service react URL      runs a relay whose reaction writes each message's key into the table `effect`,
 *                            in the database REACTION_URL if that is set
 *
 * All end with standard input. */
#include <libpq-fe.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "trilha/reaction.h"
#include "trilha/relay.h"
#include "trilha/trilha.h"
#include "trilha/unit_of_work.h"

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's names for --wrap */
int __real_getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **ret_list);
int __wrap_getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **ret_list);

/* Stands in for DNS: one name has two loopback addresses. */
int __wrap_getaddrinfo(const char *name, const char *port, const struct addrinfo *hints, struct addrinfo **ret_list) {
  if (strcmp(name, "two-addresses.test") != 0) return __real_getaddrinfo(name, port, hints, ret_list);
  int failed = __real_getaddrinfo("127.0.0.2", port, hints, ret_list);
  return failed != 0 ? failed : __real_getaddrinfo("127.0.0.1", port, hints, &(*ret_list)->ai_next);
}
/* NOLINTEND(bugprone-reserved-identifier) */

static int fail(const trilha_error *error) {
  fprintf(stderr, "%s: %s\n", error->code, error->text);
  return 1;
}

static void print_lost(trilha *handle) {
  trilha_lost_events lost = {0};
  trilha_error error = {0};
  int64_t last = 0;
  if (trilha_last_sequence(handle, &last, &error) == TRILHA_OK &&
      trilha_lost_events_get(handle, &lost, &error) == TRILHA_OK)
    printf("%lld-%lld\n", (long long)lost.first_sequence, (long long)lost.last_sequence);
  else
    puts(error.code);
}

static int publish(const char *url) {
  const trilha_options options = {.store_url = url};
  trilha *handle = NULL;
  trilha_error error = {0};
  char line[64], payload[96];
  if (trilha_open(&options, &handle, &error) != TRILHA_OK) return fail(&error);
  while (fgets(line, sizeof line, stdin) != NULL) {
    if (strcmp(line, "lost?\n") == 0) {
      print_lost(handle);
      continue;
    }
    snprintf(payload, sizeof payload, "{\"pedido\":\"%.*s\"}", (int)strcspn(line, "\n"), line);
    const trilha_publication order = {
        .tipo = trilha_text_of("pedido.criado"), .origem = trilha_text_of("loja"), .payload = trilha_text_of(payload)};
    trilha_publish_result result = {0};
    error = (trilha_error){0};
    puts(trilha_publish(handle, &order, &result, &error) == TRILHA_OK ? "ok" : error.code);
    trilha_publish_result_done(&result);
  }
  trilha_close(handle);
  return 0;
}

/* The first message with the key "slow" blocks inside libpq, so that the test can freeze the server under a handler. */
static trilha_status write_effect(void *user, const trilha_envelope *envelope, trilha_reaction_call *call,
                                  trilha_error *error) {
  atomic_bool *slept = user;
  char key[64];
  const char *values[] = {key};
  (void)error;
  snprintf(key, sizeof key, "%.*s", (int)envelope->aggregate_key.size, envelope->aggregate_key.data);
  if (strcmp(key, "slow") == 0 && !atomic_exchange(slept, true)) {
    puts("sleeping");
    PQclear(PQexec(trilha_reaction_postgres(call), "SELECT pg_sleep(600)"));
  }
  PGresult *result =
      PQexecParams(trilha_reaction_postgres(call), "INSERT INTO effect VALUES ($1)", 1, NULL, values, NULL, NULL, 0);
  bool written = PQresultStatus(result) == PGRES_COMMAND_OK;
  PQclear(result);
  return written ? TRILHA_OK : TRILHA_UNAVAILABLE;
}

static void *stop_at_end_of_input(void *relay) {
  while (getchar() != EOF) continue;
  trilha_relay_stop(relay);
  return NULL;
}

static int react(const char *url) {
  atomic_bool slept = false;
  const trilha_outbox_options place = {.url = url, .schema = "billing"};
  const char *other = getenv("REACTION_URL");
  const trilha_outbox_options inbox = {.url = other == NULL ? url : other, .schema = "billing"};
  const trilha_reaction_options how = {.inbox = inbox, .react = write_effect, .user = &slept, .at_once = 1};
  trilha_reaction *reaction = NULL;
  trilha_relay *relay = NULL;
  trilha_error error = {0};
  pthread_t reader;
  if (trilha_reaction_new(&how, &reaction, &error) != TRILHA_OK) return fail(&error);
  const trilha_transport transport = trilha_reaction_transport(reaction, trilha_text_of("reaction"));
  const trilha_relay_options options = {.outbox = place, .transports = &transport, .transport_count = 1};
  if (trilha_relay_new(&options, &relay, &error) != TRILHA_OK) return fail(&error);
  if (pthread_create(&reader, NULL, stop_at_end_of_input, relay) != 0) return 1;
  if (trilha_relay_run(relay, &error) != TRILHA_OK) return fail(&error);
  pthread_join(reader, NULL);
  trilha_relay_free(relay);
  trilha_reaction_free(reaction);
  return 0;
}

static trilha_status ignore_event(void *user, const trilha_post_commit_event *event) {
  return TRILHA_OK;
}

static void ignore_notice(void *user, const PGresult *notice) {}

static int commit_lines(const char *url, bool own_receiver) {
  const trilha_unit_of_work_options options = {.handler = ignore_event, .answer_timeout_ms = 600000};
  trilha_unit_of_work *unit = NULL;
  trilha_error error = {0};
  char line[256];
  PGconn *pg = PQconnectdb(url);
  if (own_receiver) PQsetNoticeReceiver(pg, ignore_notice, NULL);
  if (trilha_unit_of_work_open_postgres(pg, &options, &unit, &error) != TRILHA_OK) return fail(&error);
  while (fgets(line, sizeof line, stdin) != NULL) {
    trilha_unit_of_work_result result = {0};
    error = (trilha_error){0};
    PQclear(PQexec(pg, "BEGIN"));
    PQclear(PQexec(pg, line));
    trilha_status status = trilha_unit_of_work_adopt(unit, 0, &error);
    if (status == TRILHA_OK) status = trilha_unit_of_work_commit(unit, &result, &error);
    puts(status == TRILHA_OK ? "ok" : error.code);
  }
  trilha_unit_of_work_close(unit);
  PQfinish(pg);
  return 0;
}

int main(int argc, char **argv) {
  if (argc != 3 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) return 2;
  if (strstr(argv[1], "unit") != NULL) return commit_lines(argv[2], strcmp(argv[1], "deaf-unit") == 0);
  return strcmp(argv[1], "publish") == 0 ? publish(argv[2]) : react(argv[2]);
}
