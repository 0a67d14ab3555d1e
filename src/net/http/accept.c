/* http: accepting connections, refusing the ones above the limit with a word, and ending those past their deadline.
 *
 * The library's own accept stops at its limit, so that clients hang; ours goes on and says 503. A client that has not
 * sent its request yet would lose that answer to a reset if the socket were closed at once: it lingers for a moment.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <unistd.h>

#include "base/diagnostics.h"
#include "base/error.h"
#include "http/http_internal.h"
#include "http/late_microhttpd.h"
#include "os/os.h"

enum { TICK_MS = 100, LINGER_MS = 1000, BACKLOG = 512, PAUSE_MS = 50, ACCEPTS_A_ROUND = 64 };

#define REFUSAL_BODY "{\"type\":\"about:blank\",\"title\":\"Service Unavailable\",\"status\":503}\n"
#define REFUSAL                                                                                      \
  "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/problem+json\r\nRetry-After: 1\r\n" \
  "Content-Length: 66\r\nConnection: close\r\n\r\n" REFUSAL_BODY
_Static_assert(sizeof REFUSAL_BODY - 1 == 66, "the length that REFUSAL states");

typedef struct farewell {
  int fd; /* -1: free */
  int64_t until_ns;
} farewell;

typedef struct farewells {
  farewell items[TRILHA_HTTP_FAREWELLS_MAX];
  size_t next;
} farewells;

static trilha_status address_of(const trilha_http_options *options, char text[INET6_ADDRSTRLEN],
                                struct sockaddr_storage *address, trilha_error *err) {
  struct sockaddr_in *v4 = (struct sockaddr_in *)address;
  struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)address;
  if (options->address.size < INET6_ADDRSTRLEN) memcpy(text, options->address.data, options->address.size);
  if (inet_pton(AF_INET, text, &v4->sin_addr) == 1) {
    v4->sin_family = AF_INET;
    v4->sin_port = htons((uint16_t)options->port);
  } else if (inet_pton(AF_INET6, text, &v6->sin6_addr) == 1) {
    v6->sin6_family = AF_INET6;
    v6->sin6_port = htons((uint16_t)options->port);
  } else {
    return trilha_error_set(err, TRILHA_INVALID, "ADDRESS_INVALID",
                            "the %s listener's address is not an IPv4 or IPv6 address", options->name);
  }
  return TRILHA_OK;
}

trilha_status trilha_http_validate(const trilha_http_options *options, trilha_error *err) {
  struct sockaddr_storage address = {0};
  char text[INET6_ADDRSTRLEN] = "";
  int64_t expires_s = 0;
  trilha_status status = trilha_microhttpd_load(err);
  if (status == TRILHA_OK && options->certificate.chain != NULL)
    status = trilha_http_tls_check(&options->certificate, options->name, &expires_s, err);
  return status == TRILHA_OK ? address_of(options, text, &address, err) : status;
}

trilha_status trilha_http_listen(trilha_http_server *server, trilha_error *err) {
  struct sockaddr_storage address = {0};
  const struct sockaddr_in *v4 = (struct sockaddr_in *)&address;
  const struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&address;
  char text[INET6_ADDRSTRLEN] = "";
  const trilha_status status = address_of(&server->options, text, &address, err);
  if (status != TRILHA_OK) return status;
  socklen_t size = address.ss_family == AF_INET ? sizeof *v4 : sizeof *v6;
  int one = 1;
  server->listener = trilha_os_socket(address.ss_family, SOCK_STREAM, 0);
  bool ok = server->listener >= 0 && fcntl(server->listener, F_SETFL, O_NONBLOCK) == 0 &&
            setsockopt(server->listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) == 0 &&
            bind(server->listener, (struct sockaddr *)&address, size) == 0 && listen(server->listener, BACKLOG) == 0 &&
            getsockname(server->listener, (struct sockaddr *)&address, &size) == 0;
  if (!ok)
    return trilha_error_set_errno(err, TRILHA_IO, "LISTEN_FAILED", errno, "cannot listen on %s port %u", text,
                                  server->options.port);
  server->port = ntohs(address.ss_family == AF_INET ? v4->sin_port : v6->sin6_port);
  return TRILHA_OK;
}

/* --- refusing ---------------------------------------------------------------------------------------------------- */

/* A TLS client would not understand words before the handshake: a fatal alert (internal_error) tells it at least that
 * the server, not the line, said no. */
static const char ALERT[] = {21, 3, 3, 0, 2, 2, 80};

static void refuse(trilha_http_server *server, farewells *f, int fd) {
  static const char plain[] = REFUSAL;
  const char *text = server->tls ? ALERT : plain;
  size_t size = server->tls ? sizeof ALERT : sizeof plain - 1;
  atomic_fetch_add(&server->refused, 1);
  farewell *place = &f->items[f->next++ % TRILHA_HTTP_FAREWELLS_MAX];
  if (place->fd >= 0) close(place->fd); /* the oldest has had its time */
  /* One packet into an empty buffer: it is taken whole or the client is gone. */
  (void)!send(fd, text, size, MSG_NOSIGNAL | MSG_DONTWAIT);
  shutdown(fd, SHUT_WR);
  *place = (farewell){.fd = fd, .until_ns = trilha_clock_monotonic_ns() + LINGER_MS * INT64_C(1000000)};
}

/* Reads away what refused clients still send; ends those that are done or out of time. */
static void see_off(farewells *f, int64_t now_ns) {
  char drain[4096];
  for (size_t i = 0; i < TRILHA_HTTP_FAREWELLS_MAX; i++) {
    farewell *place = &f->items[i];
    if (place->fd < 0) continue;
    ssize_t n = recv(place->fd, drain, sizeof drain, MSG_DONTWAIT);
    bool waits = n > 0 || (n < 0 && (errno == EAGAIN || errno == EINTR));
    if (waits && now_ns < place->until_ns) continue;
    close(place->fd);
    place->fd = -1;
  }
}

/* --- accepting -----------------------------------------------------------------------------------------------------
 */

static void take(trilha_http_server *server, farewells *f, int fd, const struct sockaddr *address, socklen_t size) {
  int one = 1;
  if (atomic_fetch_add(&server->open, 1) >= server->options.connections_max) {
    atomic_fetch_sub(&server->open, 1);
    refuse(server, f, fd);
    return;
  }
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
  pthread_mutex_lock(&server->mutex);
  trilha_http_engine *engine = server->engine; /* only this thread ends one, so it stays */
  pthread_mutex_unlock(&server->mutex);
  atomic_fetch_add(&engine->open, 1);
  trilha_http_hand_over(engine, fd, address, size);
}

/* Clients wait unanswered in the backlog, health checks too, so only the log can show the cause. */
static void log_accept_failure(trilha_http_server *server, int cause) {
  enum { AGAIN_MS = 60000 };
  if (!trilha_deadline_passed(server->accept_log_due)) return;
  server->accept_log_due = trilha_deadline_in_ms(AGAIN_MS);
  trilha_error error = {0};
  trilha_fields fields = {0};
  trilha_error_set_errno(&error, TRILHA_IO, "DESCRIPTOR_FAILED", cause, "the %s listener cannot accept connections",
                         server->options.name);
  trilha_fields_error(&fields, &error);
  trilha_emit(server->options.diagnostics, TRILHA_ERROR, "serve.accept_failed",
              cause == EMFILE ? "clients are waiting: raise the limit on open files (ulimit -n, LimitNOFILE)"
                              : "clients are waiting",
              &fields);
}

/* False when descriptors ran out: the caller waits a moment instead of spinning. */
static bool accept_some(trilha_http_server *server, farewells *f) {
  for (int i = 0; i < ACCEPTS_A_ROUND; i++) {
    struct sockaddr_storage address;
    socklen_t size = sizeof address;
    int fd = trilha_os_accept(server->listener, (struct sockaddr *)&address, &size);
    if (fd < 0 && (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED)) return true;
    if (fd < 0) {
      log_accept_failure(server, errno);
      return false;
    }
    take(server, f, fd, (struct sockaddr *)&address, size);
  }
  return true;
}

/* The library sees the end of the stream and ends the connection by itself. */
static void end_overdue(trilha_http_server *server, int64_t now_ns) {
  pthread_mutex_lock(&server->mutex);
  for (trilha_http_connection *c = server->connections; c != NULL; c = c->next)
    if (c->deadline_ns <= now_ns) shutdown(c->fd, SHUT_RDWR);
  pthread_mutex_unlock(&server->mutex);
}

void *trilha_http_accept_loop(void *user) {
  trilha_http_server *server = user;
  farewells f;
  memset(&f, 0, sizeof f);
  for (size_t i = 0; i < TRILHA_HTTP_FAREWELLS_MAX; i++) f.items[i].fd = -1;
  int64_t ticked_ns = 0;
  /* Also after accepting has ended: connections that are left keep their deadlines until the stop is complete. */
  for (bool accepting = true;;) {
    struct pollfd fds[] = {{.fd = server->waker.fd, .events = POLLIN},
                           {.fd = accepting ? server->listener : -1, .events = POLLIN}};
    if (poll(fds, 2, TICK_MS) < 0 && errno != EINTR) break;
    if (fds[0].revents != 0) trilha_os_waker_clear(&server->waker);
    if (atomic_load(&server->accepting_ended)) break;
    if (atomic_load(&server->stopping)) accepting = false;
    if (accepting && fds[1].revents != 0 && !accept_some(server, &f)) trilha_clock_sleep_ms(PAUSE_MS);
    int64_t now_ns = trilha_clock_monotonic_ns();
    if (now_ns - ticked_ns < TICK_MS * INT64_C(1000000)) continue;
    ticked_ns = now_ns;
    end_overdue(server, now_ns);
    see_off(&f, now_ns);
    trilha_http_reap(server);
  }
  for (size_t i = 0; i < TRILHA_HTTP_FAREWELLS_MAX; i++)
    if (f.items[i].fd >= 0) close(f.items[i].fd);
  return NULL;
}
