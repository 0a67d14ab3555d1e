/* tests/api/async/exit: a host that exits with its handle open. The program starts itself as that host. */
#include <glob.h>
#include <netinet/in.h>
#include <openssl/crypto.h>
#include <poll.h>
#include <pthread.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "async/loop.h"
#include "base/exit.h"
#include "base/hash.h"
#include "trilha/kafka.h"
#include "trilha/password.h"

enum { EXIT_STATUS = 7, PUBLISHES = 50, BACKLOG = 3000, ROUNDS = 4, DRAINING_HOSTS = 2 };

static char *program;
static char **draining_hosts; /* linked with the shared and with the static library; then libpq_host */
static trilha_async *hosted;
static _Atomic int stored;
static bool closes_late;
static trilha *blocking;
static pthread_t main_thread;
static _Atomic int connects_begun, connects_ended;

/* --- the host --- */

static void (*last_handler)(void);
static _Atomic bool last_handler_ran;

static __attribute__((destructor(101))) void run_last_handler(void) {
  if (last_handler != NULL) last_handler();
  last_handler = NULL;
  last_handler_ran = true;
}

/* As in Node, OpenSSL has installed its exit handler before Trilha's constructor runs. A plain host leaves that out. */
static __attribute__((constructor(101))) void start_runtime(void) {
  if (getenv("PLAIN_HOST") != NULL) return;
  if (atexit(run_last_handler) != 0 || OPENSSL_init_crypto(OPENSSL_INIT_ADD_ALL_DIGESTS, NULL) != 1) abort();
}

/* Runs after OpenSSL's handler, as a runtime's slow teardown does. */
static void linger(void) {
  if (closes_late) trilha_async_close(hosted);
  trilha_clock_sleep_ms(100);
}

static _Atomic bool wakes, went_on;

static void *hash_when_woken(void *unused) {
  unsigned char digest[TRILHA_SHA256_SIZE];
  while (!wakes) trilha_clock_sleep_ms(1);
  trilha_sha256(TRILHA_TEXT("late"), digest);
  went_on = true;
  return NULL;
}

/* Holds the lock of a stream, for which fflush(NULL) would wait. In newer glibc, so does the end of exit(). */
static void *hold_a_stream(void *unused) {
  flockfile(stdin);
  while (!last_handler_ran) trilha_clock_sleep_ms(1);
  funlockfile(stdin);
  return NULL;
}

/* Runs after Trilha has given up. Its first line makes the test unlock the database, which wakes the writer. */
static void drain_and_close(void) {
  int completed = 0;
  (void)dprintf(STDERR_FILENO, "older handler\n");
  wakes = true;
  trilha_clock_sleep_ms(500);
  for (bool closed = false; !closed && trilha_async_wait(hosted, -1);) {
    const trilha_async_item *first = trilha_async_take(hosted, 0);
    for (const trilha_async_item *item = first; item != NULL; item = item->next) {
      completed += item->kind == TRILHA_ASYNC_PUBLISHED;
      closed |= item->kind == TRILHA_ASYNC_CLOSED;
    }
    trilha_async_items_free(first);
  }
  trilha_async_close(hosted);
  trilha_close(blocking);
  if (went_on || completed != BACKLOG) abort();
}

static void *publish_for_ever(void *unused) {
  for (;;) {
    (void)loop_try(&(loop){.async = hosted}, "teste.hashed", 1, NULL, NULL);
    (void)trilha_async_wait(hosted, 1);
    const trilha_async_item *first = trilha_async_take(hosted, 0);
    for (const trilha_async_item *item = first; item != NULL; item = item->next)
      stored += item->kind == TRILHA_ASYNC_PUBLISHED && item->result->status == TRILHA_OK;
    trilha_async_items_free(first);
  }
  return NULL;
}

static void *check_for_ever(void *unused) {
  for (;; trilha_clock_sleep_ms(1)) {
    char *json = NULL;
    if (trilha_async_call(hosted, "checkHealth", "{\"server\":true}", NULL, NULL, &json, NULL) == TRILHA_OK)
      trilha_free(json);
  }
  return NULL;
}

static void start(void *(*run)(void *)) {
  pthread_t thread;
  if (pthread_create(&thread, NULL, run, NULL) != 0) abort();
  pthread_detach(thread);
}

static bool connect_slowly(void *unused, bool refused, char *out, size_t size) {
  *out = '\0';
  if (pthread_equal(pthread_self(), main_thread)) return false;
  connects_begun++;
  trilha_clock_sleep_ms(300);
  connects_ended++;
  return false;
}

/* Runs after OpenSSL's handler, which frees what a connecting thread uses. */
static void close_when_nothing_connects(void) {
  if (connects_begun != connects_ended) abort();
  trilha_close(blocking);
}

static trilha_status accept_event(void *unused, const trilha_event *event, trilha_delivery *delivery) {
  return TRILHA_OK;
}

static int blocking_host(const trilha_options *options, trilha_text tipo) {
  const trilha_subscription subscription = {
      .tipo = tipo, .colonia = TRILHA_TEXT("d1"), .handler_nome = TRILHA_TEXT("h"), .handler = accept_event};
  int64_t id = 0;
  main_thread = pthread_self();
  last_handler = close_when_nothing_connects;
  if (trilha_password_provide(options->store_url, connect_slowly, NULL, NULL) != TRILHA_OK ||
      trilha_open(options, &blocking, NULL) != TRILHA_OK ||
      trilha_subscribe(blocking, &subscription, &id, NULL) != TRILHA_OK)
    return 1;
  while (strncmp(options->store_url, "postgres", strlen("postgres")) == 0 && connects_begun == 0)
    trilha_clock_sleep_ms(1);
  return EXIT_STATUS;
}

static int collector; /* accepts connections, and never answers */

static void close_when_exported(void) {
  if (poll(&(struct pollfd){.fd = collector, .events = POLLIN}, 1, 0) != 1) abort();
  trilha_close(blocking);
}

static int bind_loopback(int *ret_socket) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof address;
  *ret_socket = socket(AF_INET, SOCK_STREAM, 0);
  if (bind(*ret_socket, (struct sockaddr *)&address, size) != 0 ||
      getsockname(*ret_socket, (struct sockaddr *)&address, &size) != 0)
    abort();
  return ntohs(address.sin_port);
}

static trilha_kafka_producer *producer;
static size_t threads_without_producer;

static size_t count_threads(void) {
  glob_t tasks = {0};
  const size_t count = glob("/proc/self/task/*", 0, NULL, &tasks) == 0 ? tasks.gl_pathc : 0;
  globfree(&tasks);
  return count;
}

static void free_when_its_threads_are_gone(void) {
  while (!trilha_exit_gave_up() && count_threads() > threads_without_producer) trilha_clock_sleep_ms(1);
  trilha_kafka_producer_free(producer);
}

/* The broker's port refuses connections. */
static int producing_host(void) {
  int broker = -1;
  char settings[128];
  (void)snprintf(settings, sizeof settings,
                 "{\"brokers\":\"127.0.0.1:%d\",\"topics\":[{\"name\":\"t\",\"types\":\"*\"}]}",
                 bind_loopback(&broker));
  start(hold_a_stream); /* a sanitizer adds a thread of its own with the first */
  threads_without_producer = count_threads();
  last_handler = free_when_its_threads_are_gone;
  return trilha_kafka_producer_new(trilha_text_of(settings), NULL, &producer, NULL) == TRILHA_OK ? EXIT_STATUS : 1;
}

static int exporting_host(const trilha_options *options, trilha_text tipo) {
  char url[64];
  const trilha_publication event = {.tipo = tipo, .origem = TRILHA_TEXT("D-1"), .payload = TRILHA_TEXT("{}")};
  trilha_options exporting = *options;
  (void)snprintf(url, sizeof url, "http://127.0.0.1:%d", bind_loopback(&collector));
  if (listen(collector, 8) != 0) return 1;
  exporting.otlp.endpoint = url;
  last_handler = close_when_exported;
  if (trilha_open(&exporting, &blocking, NULL) != TRILHA_OK) return 1;
  trilha_publish_result result = {0};
  const trilha_status status = trilha_publish(blocking, &event, &result, NULL);
  trilha_publish_result_done(&result);
  return status == TRILHA_OK ? EXIT_STATUS : 1;
}

static int blocked_host(const trilha_options *options) {
  pthread_t sleeper;
  last_handler = drain_and_close;
  start(hold_a_stream);
  if (trilha_thread_start(&sleeper, hash_when_woken, NULL) != 0 || trilha_open(options, &blocking, NULL) != TRILHA_OK)
    return 1;
  for (int i = 0; i < BACKLOG; i++)
    if (loop_try(&(loop){.async = hosted}, "teste.hashed", 1, NULL, NULL) != TRILHA_OK) return 1;
  return trilha_async_wait(hosted, 500) ? 1 : EXIT_STATUS;
}

static int host(const char *mode, const char *url, const char *keyring) {
  const trilha_options options = {
      .store_url = url, .keyring = keyring, .unsafe_no_fsync = true, .lock_timeout_ms = 10 * PATIENCE_MS};
  const trilha_text tipo = TRILHA_TEXT("teste.hashed");
  const trilha_consumer_options consumer = {
      .colonia = TRILHA_TEXT("d1"), .types = &tipo, .type_count = 1, .guarantee = TRILHA_GUARANTEE_DURABLE};
  alarm(PATIENCE_MS / 1000);
  if (strcmp(mode, "blocking API") == 0) return blocking_host(&options, tipo);
  if (strcmp(mode, "telemetry") == 0) return exporting_host(&options, tipo);
  if (strcmp(mode, "Kafka") == 0) return producing_host();
  closes_late = strcmp(mode, "closes late") == 0;
  last_handler = linger;
  if (trilha_async_open(&options, NULL, &hosted, NULL) != TRILHA_OK) return 1;
  if (strcmp(mode, "blocked") == 0) return blocked_host(&options);
  if (trilha_async_consume(hosted, &consumer, false, 1, NULL, NULL) != TRILHA_OK) return 1;
  start(publish_for_ever);
  start(check_for_ever);
  while (stored < PUBLISHES) trilha_clock_sleep_ms(1);
  return EXIT_STATUS;
}

/* --- the tests --- */

static loop *with_hashed_type(void **state) {
  loop *l = *state;
  trilha_fixture_register(l->f->handle, "teste.hashed", "1.0.0",
                          "{\"type\":\"object\",\"properties\":{\"n\":{\"type\":\"integer\",\"x-redacao\":\"manter\"},"
                          "\"nome\":{\"type\":\"string\",\"x-redacao\":\"hash\"}}}");
  return l;
}

static int exit_status_of(char *const *words) {
  pid_t child = 0;
  int status = 0;
  assert_int_equal(posix_spawn(&child, words[0], NULL, NULL, words, environ), 0);
  assert_int_equal(waitpid(child, &status, 0), child);
  if (WIFSIGNALED(status)) fail_msg("the host died of signal %d", WTERMSIG(status));
  return WEXITSTATUS(status);
}

static void expect_clean_exit(const loop *l, const char *mode) {
  char env[] = "/usr/bin/env", plain[] = "PLAIN_HOST=1";
  char *words[] = {env, plain, program, (char *)(uintptr_t)mode, l->f->url, l->f->keyring, NULL};
  assert_int_equal(exit_status_of(words), EXIT_STATUS);
  assert_int_equal(exit_status_of(words + 2), EXIT_STATUS);
}

static void exit_handlers_and_destructors_can_publish_and_drain(void **state) {
  const loop *l = with_hashed_type(state);
  for (size_t i = 0; i < DRAINING_HOSTS; i++) {
    char *words[] = {draining_hosts[i], l->f->url, l->f->keyring, NULL};
    assert_int_equal(exit_status_of(words), 0);
  }
}

static void a_host_exits_while_its_threads_publish_and_run_jobs(void **state) {
  const loop *l = with_hashed_type(state);
  int64_t last = 0;
  for (int i = 0; i < ROUNDS; i++) expect_clean_exit(l, "busy");
  CHECKED(trilha_last_sequence(l->f->handle, &last, error));
  assert_true(last >= (int64_t)ROUNDS * PUBLISHES);
}

static void a_later_exit_handler_may_close_the_handle(void **state) {
  expect_clean_exit(with_hashed_type(state), "closes late");
}

static void exit_beside_a_lock(loop *l, char *const *words) {
  int ends[2], status = 0;
  long cancelled = 0, unknown = 0;
  bool handler_ran = false;
  char line[256];
  pid_t child = 0;
  posix_spawn_file_actions_t actions;
  loop_sql(l, "BEGIN");
  if (l->f->is_postgres) loop_sql(l, "LOCK TABLE core.event_log IN SHARE MODE");
  assert_int_equal(pipe(ends), 0);
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, ends[1], STDERR_FILENO);
  assert_int_equal(posix_spawn(&child, words[0], &actions, NULL, words, environ), 0);
  posix_spawn_file_actions_destroy(&actions);
  close(ends[1]);
  FILE *errors = fdopen(ends[0], "r");
  while (fgets(line, sizeof line, errors) != NULL) {
    print_message("# %s", line);
    if (strstr(line, "publishes cancelled:") != NULL) cancelled = strtol(strrchr(line, ' '), NULL, 10);
    if (strstr(line, "may not be stored:") != NULL) unknown = strtol(strrchr(line, ' '), NULL, 10);
    if (strcmp(line, "older handler\n") != 0) continue;
    handler_ran = true;
    loop_sql(l, "ROLLBACK");
  }
  (void)fclose(errors);
  assert_int_equal(waitpid(child, &status, 0), child);
  assert_true(handler_ran && WIFEXITED(status) && cancelled > 0);
  assert_int_equal(WEXITSTATUS(status), EXIT_STATUS);
  assert_int_equal(cancelled + unknown, BACKLOG);
}

static void an_exit_beside_a_locked_database_counts_its_losses_and_runs_the_older_handlers(void **state) {
  loop *l = with_hashed_type(state);
  char env[] = "/usr/bin/env", plain[] = "PLAIN_HOST=1", mode[] = "blocked";
  char *words[] = {env, plain, program, mode, l->f->url, l->f->keyring, NULL};
  exit_beside_a_lock(l, words);
  exit_beside_a_lock(l, words + 2);
}

static void a_program_that_links_libpq_exits_while_a_library_connects(void **state) {
  const loop *l = with_hashed_type(state);
  char *words[] = {draining_hosts[DRAINING_HOSTS], l->f->url, l->f->keyring, NULL};
  assert_int_equal(exit_status_of(words), 0);
}

/* librdkafka starts C11 threads, which ThreadSanitizer does not intercept: it crashes in them. */
#ifdef __has_feature
#if __has_feature(thread_sanitizer)
#define WITHOUT_KAFKA
#endif
#endif

#ifndef WITHOUT_KAFKA
static void an_exit_stops_a_kafka_producer(void **state) {
  expect_clean_exit(*state, "Kafka");
}
#endif

static void an_exit_flushes_the_telemetry_of_a_blocking_handle(void **state) {
  expect_clean_exit(with_hashed_type(state), "telemetry");
}

static void an_exit_stops_the_threads_of_a_blocking_handle(void **state) {
  expect_clean_exit(with_hashed_type(state), "blocking API");
}

int main(int argc, char **argv) {
  if (argc == 4 && strchr(argv[1], '/') == NULL) return host(argv[1], argv[2], argv[3]);
  if (trilha_fixture_skips()) return 0;
  if (argc != 2 + DRAINING_HOSTS) return 2;
  program = argv[0];
  draining_hosts = argv + 1;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_host_exits_while_its_threads_publish_and_run_jobs),
      LOOP_TEST(exit_handlers_and_destructors_can_publish_and_drain),
      LOOP_TEST(a_later_exit_handler_may_close_the_handle),
      LOOP_TEST(an_exit_beside_a_locked_database_counts_its_losses_and_runs_the_older_handlers),
      LOOP_TEST(a_program_that_links_libpq_exits_while_a_library_connects),
      LOOP_TEST(an_exit_flushes_the_telemetry_of_a_blocking_handle),
#ifndef WITHOUT_KAFKA
      LOOP_TEST(an_exit_stops_a_kafka_producer),
#endif
      LOOP_TEST(an_exit_stops_the_threads_of_a_blocking_handle),
  };
  return cmocka_run_group_tests_name("async-exit", tests, NULL, NULL);
}
