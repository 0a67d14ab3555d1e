/* os: what both variants promise. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/clock.h"
#include "os/os.h"

enum { PATIENCE_MS = 60000, MANY = TRILHA_OS_READY_BATCH * 2 };

static bool is_readable(int fd, int ms) {
  return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, ms) == 1;
}

static void one_clear_takes_more_wakes_than_a_pipe_holds(void **state) {
  trilha_os_waker waker = trilha_os_waker_open();
  assert_false(is_readable(waker.fd, 0));
  for (int i = 0; i < 70000; i++) trilha_os_wake(&waker);
  assert_true(is_readable(waker.fd, 0));
  trilha_os_waker_clear(&waker);
  assert_false(is_readable(waker.fd, 0));
  trilha_os_waker_clear(&waker);
  const trilha_os_waker before = waker;
  trilha_os_waker_close(&waker);
  trilha_os_waker_close(&waker);
  assert_true(fcntl(before.fd, F_GETFD) == -1 && fcntl(before.write_fd, F_GETFD) == -1);
}

typedef struct shared {
  trilha_os_semaphore semaphore;
  pthread_mutex_t mutex;
  uint32_t counter;
  int result;
} shared;

static void *count_posts(void *user) {
  shared *s = user;
  for (int i = 0; i < 3; i++) {
    trilha_os_semaphore_wait(&s->semaphore);
    trilha_os_counter_raise(&s->counter);
  }
  return NULL;
}

static void each_post_ends_one_wait_and_a_raise_ends_a_counters_wait(void **state) {
  shared s = {0};
  pthread_t thread;
  trilha_os_semaphore_init(&s.semaphore);
  trilha_os_semaphore_post(&s.semaphore);
  trilha_os_semaphore_post(&s.semaphore);
  assert_int_equal(trilha_os_thread_start(&thread, count_posts, &s), 0);
  const trilha_deadline late = trilha_deadline_in_ms(PATIENCE_MS);
  for (uint32_t seen = 0; seen < 2; seen = __atomic_load_n(&s.counter, __ATOMIC_SEQ_CST))
    trilha_os_counter_wait(&s.counter, seen, PATIENCE_MS);
  assert_false(trilha_deadline_passed(late));
  const trilha_deadline due = trilha_deadline_in_ms(30);
  trilha_os_counter_wait(&s.counter, 2, 30);
  assert_true(trilha_deadline_passed(due));
  assert_int_equal(__atomic_load_n(&s.counter, __ATOMIC_SEQ_CST), 2);
  trilha_os_semaphore_post(&s.semaphore);
  pthread_join(thread, NULL);
  trilha_os_semaphore_destroy(&s.semaphore);
}

static void *try_lock(void *user) {
  shared *s = user;
  s->result = trilha_os_lock_within(&s->mutex, 1);
  return NULL;
}

static void timed_waits_end_with_a_timeout(void **state) {
  shared s = {.mutex = PTHREAD_MUTEX_INITIALIZER};
  pthread_cond_t cond;
  pthread_t thread;
  assert_int_equal(trilha_os_cond_init(&cond), 0);
  assert_int_equal(trilha_os_lock_within(&s.mutex, 1), 0);
  const trilha_deadline due = trilha_deadline_in_ms(30);
  assert_int_equal(trilha_os_cond_wait_until(&cond, &s.mutex, due.monotonic_ns), ETIMEDOUT);
  assert_true(trilha_deadline_passed(due));
  assert_int_equal(trilha_os_thread_start(&thread, try_lock, &s), 0);
  pthread_join(thread, NULL);
  assert_int_equal(s.result, ETIMEDOUT);
  pthread_mutex_unlock(&s.mutex);
}

static void a_poller_gives_every_ready_descriptor_a_turn(void **state) {
  trilha_os_poller *poller = trilha_os_poller_new();
  trilha_os_waker wakers[MANY];
  struct pollfd ready[TRILHA_OS_READY_BATCH];
  bool seen[1024] = {0};
  for (size_t i = 0; i < MANY; i++) {
    wakers[i] = trilha_os_waker_open();
    assert_true(trilha_os_poller_set(poller, wakers[i].fd, POLLOUT));
    assert_true(trilha_os_poller_set(poller, wakers[i].fd, POLLIN));
  }
  assert_int_equal(trilha_os_poller_wait(poller, ready, 0), 0);
  for (size_t i = 0; i < MANY; i++) trilha_os_wake(&wakers[i]);
  for (int round = 0; round < 2; round++) {
    assert_int_equal(trilha_os_poller_wait(poller, ready, 0), TRILHA_OS_READY_BATCH);
    for (size_t i = 0; i < TRILHA_OS_READY_BATCH; i++) seen[ready[i].fd] = ready[i].revents == POLLIN;
  }
  for (size_t i = 0; i < MANY; i++) assert_true(seen[wakers[i].fd]);
  for (size_t i = 0; i < MANY; i++) assert_true(trilha_os_poller_set(poller, wakers[i].fd, i == 7 ? POLLIN : 0));
  assert_true(trilha_os_poller_set(poller, wakers[0].fd, 0));
  assert_int_equal(trilha_os_poller_wait(poller, ready, 0), 1);
  assert_int_equal(ready[0].fd, wakers[7].fd);
  for (size_t i = 0; i < MANY; i++) trilha_os_waker_close(&wakers[i]);
  trilha_os_poller_free(poller);
}

static void signals_from_before_and_after_the_open_arrive(void **state) {
  trilha_os_signals signals;
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGUSR1);
  sigaddset(&set, SIGHUP);
  pthread_sigmask(SIG_BLOCK, &set, NULL);
  kill(getpid(), SIGUSR1);
  assert_true(trilha_os_signals_open(&signals, &set));
  assert_int_equal(trilha_os_signals_next(&signals), SIGUSR1);
  assert_false(is_readable(signals.fd, 0));
  kill(getpid(), SIGHUP);
  assert_true(is_readable(signals.fd, PATIENCE_MS));
  assert_int_equal(trilha_os_signals_next(&signals), SIGHUP);
  trilha_os_signals_close(&signals);
  assert_int_equal(signals.fd, -1);
}

static void input_is_readable_with_bytes_and_at_its_end(void **state) {
  int ends[2];
  char byte = 0;
  assert_true(trilha_os_pipe(ends));
  assert_int_equal(trilha_os_wait_readable(ends[0], 1), 0);
  assert_true(write(ends[1], "", 1) == 1 && trilha_os_wait_readable(ends[0], PATIENCE_MS) == 1);
  assert_true(read(ends[0], &byte, 1) == 1 && trilha_os_wait_readable(ends[0], 0) == 0);
  assert_true(close(ends[1]) == 0 && trilha_os_wait_readable(ends[0], PATIENCE_MS) == 1);
  close(ends[0]);
}

static void descriptors_close_on_exec(void **state) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof address;
  int fds[5] = {trilha_os_socket(AF_INET, SOCK_STREAM, 0), trilha_os_socket(AF_INET, SOCK_STREAM, 0)};
  assert_true(bind(fds[0], (struct sockaddr *)&address, size) == 0 && listen(fds[0], 1) == 0);
  assert_true(getsockname(fds[0], (struct sockaddr *)&address, &size) == 0 && fcntl(fds[0], F_SETFL, O_NONBLOCK) == 0);
  assert_true(trilha_os_accept(fds[0], NULL, NULL) == -1 && errno == EAGAIN);
  assert_true(connect(fds[1], (struct sockaddr *)&address, size) == 0 && is_readable(fds[0], PATIENCE_MS));
  fds[2] = trilha_os_accept(fds[0], NULL, NULL);
  assert_true((fcntl(fds[2], F_GETFL) & O_NONBLOCK) != 0 && trilha_os_pipe(fds + 3));
  for (size_t i = 0; i < 5; i++) assert_true(fcntl(fds[i], F_GETFD) == FD_CLOEXEC && close(fds[i]) == 0);
}

static void reserving_keeps_a_files_content(void **state) {
  FILE *file = tmpfile();
  struct stat about;
  char first = 0;
  assert_true(file != NULL && write(fileno(file), "x", 1) == 1);
  assert_true(trilha_os_reserve(fileno(file), 4096) == 0 && trilha_os_reserve(fileno(file), 16) == 0);
  assert_true(fstat(fileno(file), &about) == 0 && about.st_size == 4096);
  assert_true(pread(fileno(file), &first, 1, 0) == 1 && first == 'x' && fclose(file) == 0);
}

int main(void) {
  const struct CMUnitTest tests[] = {cmocka_unit_test(one_clear_takes_more_wakes_than_a_pipe_holds),
                                     cmocka_unit_test(each_post_ends_one_wait_and_a_raise_ends_a_counters_wait),
                                     cmocka_unit_test(timed_waits_end_with_a_timeout),
                                     cmocka_unit_test(a_poller_gives_every_ready_descriptor_a_turn),
                                     cmocka_unit_test(signals_from_before_and_after_the_open_arrive),
                                     cmocka_unit_test(input_is_readable_with_bytes_and_at_its_end),
                                     cmocka_unit_test(descriptors_close_on_exec),
                                     cmocka_unit_test(reserving_keeps_a_files_content)};
  return cmocka_run_group_tests(tests, NULL, NULL);
}
