/* failover: a long-lived application for test_failover.py.
 *
 *     service publish URL    publishes each line of standard input as an order; answers "ok" or the error's code
 *     service react URL      runs a relay whose reaction writes each message's key into the table `effect`
 *
 * Both end with standard input. */
#include <libpq-fe.h>
#include <netdb.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "trilha/reaction.h"
#include "trilha/relay.h"
#include "trilha/trilha.h"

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

static int publish(const char *url) {
  const trilha_options options = {.store_url = url};
  trilha *handle = NULL;
  trilha_error error = {0};
  char line[64], payload[96];
  if (trilha_open(&options, &handle, &error) != TRILHA_OK) return fail(&error);
  while (fgets(line, sizeof line, stdin) != NULL) {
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
  const trilha_reaction_options how = {.inbox = place, .react = write_effect, .user = &slept, .at_once = 1};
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

int main(int argc, char **argv) {
  if (argc != 3 || setvbuf(stdout, NULL, _IOLBF, 0) != 0) return 2;
  return strcmp(argv[1], "publish") == 0 ? publish(argv[2]) : react(argv[2]);
}
