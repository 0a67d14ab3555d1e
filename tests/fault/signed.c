/* tests/fault/signed: see signed.h. */
#include "fault/signed.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "access/signature.h"
#include "base/clock.h"
#include "base/text.h"
#include "fault/effects.h"
#include "fault/history.h"
#include "support/expect.h"

enum { SECRET_SIZE = 48, REQUEST_SIZE = 4096 };

struct signed_hook {
  const trilha_fixture *f;
  char url[40];
  int listener;
  pthread_t receiver;
  pid_t worker;
  atomic_int trusted;     /* the secret that the receiver asks for */
  atomic_int offered;     /* the newest that a request was signed with */
  atomic_int retired;     /* the newest before the trusted one that a request was not signed with */
  int refused, reordered; /* the receiver's until it has ended, as the next */
  long long last[EFFECTS_KEYS];
};

static void secret_of(int number, char out[SECRET_SIZE]) {
  snprintf(out, SECRET_SIZE, "whsec_%032d", number); /* digits are base64 too */
}

/* --- the worker ----------------------------------------------------------------------------------------------- */

static trilha_status map(void *user, const trilha_envelope *e, trilha_wire *wire, trilha_error *error) {
  char body[64];
  (void)user;
  (void)error;
  snprintf(body, sizeof body, "%.*s %lld\n", (int)e->aggregate_key.size, e->aggregate_key.data,
           (long long)e->aggregate_sequence);
  trilha_wire_body(wire, TRILHA_TEXT("text/plain"), trilha_text_of(body));
  return TRILHA_OK;
}

int signed_role_worker(const char *outbox_url, const char *url, const char *newest, const char *oldest) {
  const char *secrets[] = {newest, oldest}, *loopback = "127.0.0.0/8";
  const trilha_webhook_options how = {.url = url,
                                      .secrets = secrets,
                                      .secret_count = strcmp(newest, oldest) == 0 ? 1 : 2,
                                      .allow_networks = &loopback,
                                      .allow_network_count = 1,
                                      .mapper = {.map = map},
                                      .breaker_ms = 20};
  trilha_fixture outbox = {.is_postgres = true};
  trilha_webhook *webhook = NULL;
  trilha_relay *relay = NULL;
  trilha_error err = {0};
  prctl(PR_SET_PDEATHSIG, SIGKILL); /* a test that fails leaves nobody behind */
  snprintf(outbox.url, sizeof outbox.url, "%s", outbox_url);
  if (trilha_webhook_new(&how, &webhook, &err) == TRILHA_OK) {
    const trilha_transport transport = trilha_webhook_transport(webhook, TRILHA_TEXT("signed"));
    trilha_relay_options options = effects_relay_options(&outbox, &transport);
    options.run = 64; /* alone, it has to catch up after each of its deaths */
    if (trilha_relay_new(&options, &relay, &err) == TRILHA_OK && trilha_relay_run(relay, &err) == TRILHA_OK) return 0;
  }
  fprintf(stderr, "# signing worker: %s: %s\n", err.code, err.text);
  return 4;
}

static void start_worker(signed_hook *hook, int newest, int oldest) {
  char first[SECRET_SIZE], second[SECRET_SIZE];
  secret_of(newest, first);
  secret_of(oldest, second);
  const char *words[] = {"signer", hook->f->url, hook->url, first, second, NULL};
  hook->worker = fault_start(words, NULL);
}

/* --- the receiver --------------------------------------------------------------------------------------------- */

/* Its body, which is one line. NULL: the sender went before the end. */
static const char *read_request(int fd, char request[REQUEST_SIZE]) {
  for (size_t size = 0;;) {
    ssize_t got = read(fd, request + size, REQUEST_SIZE - 1 - size);
    if (got <= 0) return NULL;
    size += (size_t)got;
    request[size] = '\0';
    const char *gap = strstr(request, "\r\n\r\n");
    if (gap != NULL && strchr(gap + 4, '\n') != NULL) return gap + 4;
  }
}

static trilha_text header_of(const char *request, const char *lead) {
  const char *at = strstr(request, lead);
  if (at == NULL) return TRILHA_TEXT("");
  at += strlen(lead);
  return (trilha_text){at, strcspn(at, "\r")};
}

static bool is_signed_with(int number, const char *request, const char *body) {
  char secret[SECRET_SIZE];
  secret_of(number, secret);
  const char *secrets[] = {secret};
  trilha_signer signer = {0};
  trilha_error err = {0};
  bool is = trilha_signer_init(&signer, secrets, 1, &err) == TRILHA_OK &&
            trilha_signer_accepts(&signer, header_of(request, "webhook-id: "),
                                  header_of(request, "webhook-timestamp: "), header_of(request, "webhook-signature: "),
                                  trilha_text_of(body), trilha_clock_wall_us() / 1000000);
  trilha_signer_done(&signer);
  return is;
}

static bool accepts(signed_hook *hook, const char *request, const char *body) {
  int trusted = atomic_load(&hook->trusted);
  unsigned key = 0;
  long long sequence = 0;
  if (is_signed_with(trusted + 1, request, body)) atomic_store(&hook->offered, trusted + 1);
  if (!is_signed_with(trusted - 1, request, body)) atomic_store(&hook->retired, trusted - 1);
  if (!is_signed_with(trusted, request, body) || sscanf(body, "%u %lld", &key, &sequence) != 2 || key >= EFFECTS_KEYS) {
    hook->refused++;
    return false;
  }
  if (sequence > hook->last[key] + 1) hook->reordered++;
  if (sequence > hook->last[key]) hook->last[key] = sequence;
  return true;
}

/* One request a connection, in the order in which they came: none of a killed worker is behind one of its successor. */
static void *receive(void *user) {
  signed_hook *hook = user;
  for (int fd; (fd = accept4(hook->listener, NULL, NULL, SOCK_CLOEXEC)) >= 0; close(fd)) {
    char request[REQUEST_SIZE], answer[100];
    const char *body = read_request(fd, request);
    if (body == NULL) continue;
    snprintf(answer, sizeof answer, "HTTP/1.1 %s\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
             accepts(hook, request, body) ? "200 OK" : "401 Unauthorized");
    send(fd, answer, strlen(answer), MSG_NOSIGNAL);
  }
  return NULL;
}

/* --- both ----------------------------------------------------------------------------------------------------- */

signed_hook *signed_open(const trilha_fixture *f) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof address;
  signed_hook *hook = malloc(sizeof *hook);
  assert_non_null(hook);
  *hook = (signed_hook){.f = f, .listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), .trusted = 1};
  assert_int_equal(bind(hook->listener, (struct sockaddr *)&address, size), 0);
  assert_int_equal(listen(hook->listener, SOMAXCONN), 0);
  assert_int_equal(getsockname(hook->listener, (struct sockaddr *)&address, &size), 0);
  snprintf(hook->url, sizeof hook->url, "http://127.0.0.1:%d/", ntohs(address.sin_port));
  assert_int_equal(pthread_create(&hook->receiver, NULL, receive, hook), 0);
  trilha_outbox *outbox = trilha_producer_outbox(f);
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("*"), TRILHA_TEXT("signed"), error));
  trilha_outbox_close(outbox);
  start_worker(hook, 1, 1);
  return hook;
}

static void wait_for(atomic_int *secret, int number) {
  trilha_deadline patience = trilha_deadline_in_ms(EFFECTS_PATIENCE_MS);
  while (atomic_load(secret) != number && !trilha_deadline_passed(patience)) trilha_clock_sleep_ms(5);
  assert_int_equal(atomic_load(secret), number);
}

void signed_rotate(signed_hook *hook) {
  int old = atomic_load(&hook->trusted), next = old + 1;
  fault_kill(hook->worker);
  start_worker(hook, next, old);
  wait_for(&hook->offered, next);
  atomic_store(&hook->trusted, next);
  fault_kill(hook->worker);
  start_worker(hook, next, next);
  wait_for(&hook->retired, old);
}

void signed_close(signed_hook *take_hook, const trilha_producer *p) {
  fault_kill(take_hook->worker);
  shutdown(take_hook->listener, SHUT_RDWR);
  pthread_join(take_hook->receiver, NULL);
  close(take_hook->listener);
  printf("# the webhook's secret was rotated %d times\n", atomic_load(&take_hook->retired));
  assert_int_equal(take_hook->refused, 0);
  assert_int_equal(take_hook->reordered, 0);
  for (int key = 0; key < EFFECTS_KEYS; key++) {
    char sql[80];
    snprintf(sql, sizeof sql, "SELECT max(sequence) FROM applied WHERE key = '%d'", key);
    assert_int_equal(take_hook->last[key], trilha_producer_count(p, sql));
  }
  free(take_hook);
}
