/* tests/api/async/exit: a host that exits with its handle open. The program starts itself as that host. */
#include <openssl/crypto.h>
#include <pthread.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "async/loop.h"
#include "trilha/password.h"

enum { EXIT_STATUS = 7, PUBLISHES = 50, ROUNDS = 4, DRAINING_HOSTS = 2 };

static char *program;
static char **draining_hosts; /* linked with the shared and with the static library */
static trilha_async *hosted;
static _Atomic int stored;
static bool closes_late;
static trilha *blocking;
static pthread_t main_thread;
static _Atomic int connects_begun, connects_ended;

/* --- the host --- */

static void (*last_handler)(void);

static __attribute__((destructor(101))) void run_last_handler(void) {
  if (last_handler != NULL) last_handler();
  last_handler = NULL;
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

static void must_be_skipped(void) {
#ifdef __GLIBC__
  if (getenv("PLAIN_HOST") == NULL) abort();
#endif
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

static int host(const char *mode, const char *url, const char *keyring) {
  const trilha_options options = {
      .store_url = url, .keyring = keyring, .unsafe_no_fsync = true, .lock_timeout_ms = 10 * PATIENCE_MS};
  const trilha_text tipo = TRILHA_TEXT("teste.hashed");
  const trilha_consumer_options consumer = {
      .colonia = TRILHA_TEXT("d1"), .types = &tipo, .type_count = 1, .guarantee = TRILHA_GUARANTEE_DURABLE};
  alarm(PATIENCE_MS / 1000);
  if (strcmp(mode, "blocking API") == 0) return blocking_host(&options, tipo);
  closes_late = strcmp(mode, "closes late") == 0;
  last_handler = strcmp(mode, "blocked") == 0 ? must_be_skipped : linger;
  if (trilha_async_open(&options, NULL, &hosted, NULL) != TRILHA_OK) return 1;
  if (strcmp(mode, "blocked") == 0) {
    if (loop_try(&(loop){.async = hosted}, "teste.hashed", 1, NULL, NULL) != TRILHA_OK) return 1;
    return trilha_async_wait(hosted, 500) ? 1 : EXIT_STATUS;
  }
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

static void an_exit_does_not_wait_for_a_locked_database(void **state) {
  loop *l = with_hashed_type(state);
  loop_sql(l, "BEGIN");
  if (l->f->is_postgres) loop_sql(l, "LOCK TABLE core.event_log IN SHARE MODE");
  expect_clean_exit(l, "blocked");
}

static void an_exit_stops_the_threads_of_a_blocking_handle(void **state) {
  expect_clean_exit(with_hashed_type(state), "blocking API");
}

int main(int argc, char **argv) {
  if (argc == 4) return host(argv[1], argv[2], argv[3]);
  if (trilha_fixture_skips()) return 0;
  if (argc != 1 + DRAINING_HOSTS) return 2;
  program = argv[0];
  draining_hosts = argv + 1;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_host_exits_while_its_threads_publish_and_run_jobs),
      LOOP_TEST(exit_handlers_and_destructors_can_publish_and_drain),
      LOOP_TEST(a_later_exit_handler_may_close_the_handle),
      LOOP_TEST(an_exit_does_not_wait_for_a_locked_database),
      LOOP_TEST(an_exit_stops_the_threads_of_a_blocking_handle),
  };
  return cmocka_run_group_tests_name("async-exit", tests, NULL, NULL);
}
