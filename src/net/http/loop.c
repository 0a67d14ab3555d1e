/* http: the thread of an engine, on which the library runs and all its callbacks are called.
 *
 * A loop of ours, not the library's own: that one takes 128 events of epoll at a time and, when it got exactly as many,
 * waits for more before it looks at those (0.9.75); asked by MHD_run() it never waits. Its loop over poll() would look
 * at every open connection for each request. Connections are added on this thread alone, as the library wants it where
 * the loop is not its own. */
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/error.h"
#include "http/http_internal.h"
#include "os/os.h"

enum { PAUSE_MS = 10, TIMEOUT_MOST_MS = 60000 };

/* A connection on its way from the accepting thread. */
struct trilha_http_arrival {
  int fd;
  struct sockaddr_storage address;
  socklen_t size;
  trilha_http_arrival *next;
};

static void uncount(trilha_http_engine *engine) {
  atomic_fetch_sub(&engine->server->open, 1);
  atomic_fetch_sub(&engine->open, 1); /* the last: the engine may end by it */
}

void trilha_http_hand_over(trilha_http_engine *engine, int fd, const struct sockaddr *address, socklen_t size) {
  trilha_http_arrival *arrival = calloc(1, sizeof *arrival);
  if (arrival == NULL) {
    close(fd);
    uncount(engine);
    return;
  }
  arrival->fd = fd;
  arrival->size = size;
  memcpy(&arrival->address, address, size);
  pthread_mutex_lock(&engine->mutex);
  bool first = engine->arrivals == NULL;
  arrival->next = engine->arrivals;
  engine->arrivals = arrival;
  pthread_mutex_unlock(&engine->mutex);
  if (first) trilha_os_wake(&engine->waker);
}

/* The library's own way to tell its loop is for loops of its own. */
void trilha_http_resume(trilha_http_exchange *exchange) {
  trilha_http_engine *engine = exchange->engine;
  atomic_fetch_add(&engine->open, 1); /* so that it outlives the connection */
  MHD_resume_connection(exchange->connection);
  trilha_os_wake(&engine->waker);
  atomic_fetch_sub(&engine->open, 1);
}

static trilha_http_arrival *take_arrivals(trilha_http_engine *engine) {
  pthread_mutex_lock(&engine->mutex);
  trilha_http_arrival *all = engine->arrivals;
  engine->arrivals = NULL;
  pthread_mutex_unlock(&engine->mutex);
  return all;
}

static void add_arrivals(trilha_http_engine *engine) {
  trilha_http_arrival *arrival = take_arrivals(engine);
  while (arrival != NULL) {
    trilha_http_arrival *next = arrival->next;
    /* It closes the socket when it fails. */
    if (MHD_add_connection(engine->daemon, arrival->fd, (struct sockaddr *)&arrival->address, arrival->size) != MHD_YES)
      uncount(engine);
    free(arrival);
    arrival = next;
  }
}

static int timeout_of(struct MHD_Daemon *daemon) {
  MHD_UNSIGNED_LONG_LONG ms = 0;
  if (MHD_get_timeout(daemon, &ms) != MHD_YES) return -1;
  return ms > TIMEOUT_MOST_MS ? TIMEOUT_MOST_MS : (int)ms;
}

/* What the library waits for. Without epoll it refuses a connection whose descriptor does not fit an fd_set. */
static nfds_t list_descriptors(struct MHD_Daemon *daemon, struct pollfd out[FD_SETSIZE]) {
  if (trilha_os_has_epoll) {
    out[0] = (struct pollfd){.fd = MHD_get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, .events = POLLIN};
    return 1;
  }
  fd_set reads, writes, failures;
  FD_ZERO(&reads);
  FD_ZERO(&writes);
  FD_ZERO(&failures);
  int highest = -1;
  nfds_t count = 0;
  (void)MHD_get_fdset2(daemon, &reads, &writes, &failures, &highest, FD_SETSIZE);
  /* With an int, musl's FD_ISSET draws a warning about the sign. */
  for (unsigned short fd = 0; fd <= highest; fd++) {
    const int events = (FD_ISSET(fd, &reads) ? POLLIN : 0) | (FD_ISSET(fd, &writes) ? POLLOUT : 0);
    if (events != 0) out[count++] = (struct pollfd){.fd = fd, .events = (short)events};
  }
  return count;
}

static void *run(void *user) {
  trilha_http_engine *engine = user;
  struct pollfd fds[1 + FD_SETSIZE];
  while (!atomic_load(&engine->loop_ends)) {
    MHD_run(engine->daemon);
    fds[0] = (struct pollfd){.fd = engine->waker.fd, .events = POLLIN};
    const nfds_t count = 1 + list_descriptors(engine->daemon, fds + 1);
    if (poll(fds, count, timeout_of(engine->daemon)) < 0 && errno != EINTR) trilha_clock_sleep_ms(PAUSE_MS);
    if (fds[0].revents == 0) continue;
    trilha_os_waker_clear(&engine->waker);
    add_arrivals(engine);
  }
  return NULL;
}

trilha_status trilha_http_loop_start(trilha_http_engine *engine, trilha_error *err) {
  const char *name = engine->server->options.name;
  engine->waker = trilha_os_waker_open();
  if (engine->waker.fd < 0)
    return trilha_error_set_errno(err, TRILHA_IO, "LISTEN_FAILED", errno, "the %s listener could not start", name);
  int failed = trilha_os_thread_start(&engine->thread, run, engine);
  engine->loop_runs = failed == 0;
  return failed == 0
             ? TRILHA_OK
             : trilha_error_set_errno(err, TRILHA_IO, "THREAD_FAILED", failed, "the %s listener could not start", name);
}

void trilha_http_loop_stop(trilha_http_engine *engine) {
  if (engine->loop_runs) {
    atomic_store(&engine->loop_ends, true);
    trilha_os_wake(&engine->waker);
    pthread_join(engine->thread, NULL);
  }
  for (trilha_http_arrival *arrival = take_arrivals(engine), *next; arrival != NULL; arrival = next) {
    next = arrival->next;
    close(arrival->fd);
    free(arrival);
    uncount(engine);
  }
  trilha_os_waker_close(&engine->waker);
}
