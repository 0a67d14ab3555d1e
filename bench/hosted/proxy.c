/* hosted_proxy SERVER_PORT GAUGE: a loopback proxy that delays the server's answers and counts round trips.
 *
 * It prints its port, and ends with its standard input. A round trip begins when a client sends after an answer, so
 * pipelined statements count once. Node's timers are too coarse for a delay of 1.5 ms. */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>
#include <time.h>

#include "gauge.h"

enum { CHUNK_BYTES = 65536, IDLE_US = 60000000 };

typedef struct chunk {
  struct chunk *next;
  int64_t due_us;
  size_t size;
  char data[];
} chunk;

typedef struct session {
  int client, server;
  gauge *trips;
  bool answered;
  chunk *first, *last;
  char buffer[CHUNK_BYTES];
} session;

static int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * INT64_C(1000000) + now.tv_nsec / 1000;
}

static bool pass_request(session *s) {
  const ssize_t size = read(s->client, s->buffer, sizeof s->buffer);
  if (size <= 0) return false;
  s->trips->count += s->answered;
  s->answered = false;
  return send(s->server, s->buffer, (size_t)size, MSG_NOSIGNAL) == size;
}

static bool hold_answer(session *s) {
  const ssize_t size = read(s->server, s->buffer, sizeof s->buffer);
  chunk *held = size <= 0 ? NULL : malloc(sizeof *held + (size_t)size);
  if (held == NULL) return false;
  *held = (chunk){.due_us = now_us() + s->trips->delay_us, .size = (size_t)size};
  memcpy(held->data, s->buffer, held->size);
  *(s->first == NULL ? &s->first : &s->last->next) = held;
  s->last = held;
  return true;
}

static void pass_answer(session *s) {
  chunk *due = s->first;
  send(s->client, due->data, due->size, MSG_NOSIGNAL); /* the next read notices a closed client */
  s->first = due->next;
  s->answered = true;
  free(due);
}

static void *serve(void *take_session) {
  session *s = take_session;
  for (bool open = true; open || s->first != NULL;) {
    const int64_t us = s->first == NULL ? IDLE_US : s->first->due_us - now_us();
    if (us <= 0) {
      pass_answer(s);
      continue;
    }
    struct pollfd ends[] = {{.fd = s->client, .events = POLLIN}, {.fd = s->server, .events = POLLIN}};
    ppoll(ends, open ? 2 : 0, &(struct timespec){.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000}, NULL);
    if (ends[0].revents != 0) open = pass_request(s);
    if (open && ends[1].revents != 0) open = hold_answer(s);
  }
  close(s->client);
  close(s->server);
  free(s);
  return NULL;
}

static void require(bool done) {
  if (done) return;
  perror("hosted_proxy");
  _exit(1);
}

static void start_session(int listener, const struct sockaddr_in *server, gauge *trips) {
  const int on = 1;
  pthread_t thread;
  session *s = calloc(1, sizeof *s);
  require(s != NULL);
  s->client = accept(listener, NULL, NULL);
  s->server = socket(AF_INET, SOCK_STREAM, 0);
  s->trips = trips;
  s->answered = true;
  require(s->client >= 0 && s->server >= 0 && connect(s->server, (const struct sockaddr *)server, sizeof *server) == 0);
  setsockopt(s->client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(s->server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  require(pthread_create(&thread, NULL, serve, s) == 0);
  pthread_detach(thread);
}

int main(int argc, char **argv) {
  if (argc != 3) {
    fputs("usage: hosted_proxy SERVER_PORT GAUGE\n", stderr);
    return 2;
  }
  struct sockaddr_in own = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)}, server = own;
  socklen_t size = sizeof own;
  gauge *trips = gauge_map(argv[2]);
  const int listener = socket(AF_INET, SOCK_STREAM, 0);
  server.sin_port = htons((uint16_t)strtol(argv[1], NULL, 10));
  require(listener >= 0 && bind(listener, (struct sockaddr *)&own, size) == 0 && listen(listener, SOMAXCONN) == 0 &&
          getsockname(listener, (struct sockaddr *)&own, &size) == 0);
  printf("%d\n", ntohs(own.sin_port));
  fflush(stdout);
  struct pollfd waits[] = {{.fd = listener, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
  while (poll(waits, 2, -1) > 0 && waits[1].revents == 0) start_session(listener, &server, trips);
  return 0;
}
