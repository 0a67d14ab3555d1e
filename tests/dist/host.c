/* dist: a host that has other functions under the names of OpenSSL, libpq and SQLite. It relays an outbox once.
 *
 *     host STORE PASSWORD WEBHOOK
 */
#include <stdio.h>
#include <stdlib.h>
#include <trilha/password.h>
#include <trilha/relay.h>
#include <trilha/webhook.h>

#define DECOY(name) \
  void name(void);  \
  void name(void) { \
    abort();        \
  }
DECOY(CRYPTO_malloc)
DECOY(SSL_new)
DECOY(PQbackendPID)
DECOY(curl_easy_cleanup)
DECOY(sqlite3_open_v2)

/* Needs more stack than musl gives a thread. */
static trilha_status send_deep(void *user, const trilha_envelope *envelope, trilha_error *error) {
  volatile char deep[1 << 20];
  for (size_t i = sizeof deep; i > 0; i--) deep[i - 1] = 1;
  return deep[0] == 1 ? TRILHA_OK : TRILHA_INTERNAL;
}

int main(int argc, char **argv) {
  if (argc != 4) return 2;
  const char *const loopback = "127.0.0.1/32";
  const trilha_webhook_options hook = {.url = argv[3], .allow_networks = &loopback, .allow_network_count = 1};
  trilha_webhook *webhook = NULL;
  trilha_relay *relay = NULL;
  trilha_relay_counts counts = {0};
  trilha_error error = {0};
  if (trilha_password_set(argv[1], argv[2], &error) == TRILHA_OK &&
      trilha_webhook_new(&hook, &webhook, &error) == TRILHA_OK) {
    const trilha_transport transports[] = {
        trilha_webhook_transport(webhook, trilha_text_of("erp")),
        {.destination = trilha_text_of("deep"), .send = send_deep, .guarantee = TRILHA_GUARANTEE_DURABLE}};
    const trilha_relay_options options = {
        .outbox = {.url = argv[1], .schema = "billing"}, .transports = transports, .transport_count = 2, .once = true};
    if (trilha_relay_new(&options, &relay, &error) == TRILHA_OK && trilha_relay_run(relay, &error) == TRILHA_OK)
      trilha_relay_counted(relay, &counts);
  }
  trilha_relay_free(relay);
  trilha_webhook_free(webhook);
  printf("sent %d %s\n", (int)counts.sent, error.text);
  return 0;
}
