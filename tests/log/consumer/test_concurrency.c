/* consumer: the schedule against a model, handlers on several threads, and processes that die among them. */
#include "support/expect.h"

#include <libpq-fe.h>
#include <signal.h>
#include <spawn.h>
#include <sqlite3.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include "conformance/publishing.h"
#include "consumer/schedule.h"
#include "lib/handle.h"
#include "store/delivery.h"
#include "support/cases.h"
#include "support/own_program.h"
#include "trilha/retry.h"
#include "trilha/timeout.h"

extern char **environ;

enum { PATIENCE_MS = 60000, KEYS = 8, EVENTS = 96 };
static const trilha_text type_a = {"teste.a", 7}, colony = {"D-4", 3};

/* --- the schedule ------------------------------------------------------------------------------------------------ */

enum { TASKS = 3000, WINDOW = 16 };

typedef struct model {
  trilha_task tasks[TASKS];
  bool gone[TASKS]; /* finished or dropped */
  bool busy[TASKS]; /* taken, or delayed for good */
  size_t count;
} model;

static trilha_task *oldest_that_may_run(model *m) {
  unsigned held = 0;
  for (size_t i = 0; i < m->count; i++) {
    if (m->gone[i]) continue;
    if (!m->busy[i] && (m->tasks[i].key == 0 || (held >> m->tasks[i].key & 1) == 0)) return &m->tasks[i];
    held |= 1U << m->tasks[i].key;
  }
  return NULL;
}

static void the_schedule_agrees_with_a_model(void **state) {
  static model m;
  trilha_schedule s;
  trilha_stream streams[2] = {0};
  unsigned seed = 1;
  CHECKED(trilha_schedule_init(&s, WINDOW, error));
  while (m.count < TASKS) {
    const unsigned choice = (unsigned)rand_r(&seed) % 100, other = (unsigned)rand_r(&seed);
    trilha_task *task = trilha_schedule_peek(&s), *recent = &m.tasks[m.count - other % WINDOW % (m.count + 1)];
    assert_ptr_equal(task, oldest_that_may_run(&m));
    if (choice < 25 && trilha_schedule_space(&s) > 0) {
      m.tasks[m.count].key = (uint64_t)(other % 6) * (other % 6); /* 9 and 25 share a bucket */
      m.gone[m.count] = choice == 0;
      trilha_schedule_add(&s, &streams[choice % 2], &m.tasks[m.count], choice == 0);
      m.count++;
    } else if (choice < 45 && task != NULL) {
      trilha_schedule_take(&s, task);
      m.busy[task - m.tasks] = choice != 30;
      if (choice == 30 || choice == 31)
        trilha_schedule_delay(&s, task, trilha_deadline_in_ms(choice == 30 ? 0 : PATIENCE_MS));
    } else if (choice < 90 && recent->state == TRILHA_TASK_TAKEN && !m.gone[recent - m.tasks]) {
      trilha_schedule_finish(&s, recent);
      m.gone[recent - m.tasks] = true;
    } else if (choice == 99) {
      while ((task = trilha_schedule_drop(&s, &streams[other % 2])) != NULL) m.gone[task - m.tasks] = true;
    } else if ((task = trilha_schedule_pass(&s, &streams[other % 2])) != NULL) {
      assert_true(m.gone[task - m.tasks]);
    }
  }
  trilha_schedule_done(&s);
}

/* --- threads ----------------------------------------------------------------------------------------------------- */

static int key_of(const trilha_event *event) {
  return (int)((event->sequence_number - 1) % KEYS);
}

static trilha_fixture *begin(void **state, int events) {
  trilha_fixture *f = *state;
  trilha_fixture_register(f->handle, "teste.a", "1.0.0", trilha_test_schema);
  for (int i = 0; i < events; i++) publish_number(f->handle, "teste.a", i % KEYS);
  return f;
}

static trilha_status consume(trilha *handle, trilha_consumer_options options, trilha_error *error) {
  trilha_consumer *consumer = NULL;
  options.colonia = colony;
  options.types = &type_a;
  options.type_count = 1;
  options.from = TRILHA_FROM_START;
  options.once = true;
  options.order_by = TRILHA_TEXT("/n");
  trilha_status status = trilha_consumer_new(handle, &options, &consumer, error);
  if (status == TRILHA_OK) status = trilha_consumer_run(consumer, error);
  trilha_consumer_free(consumer);
  return status;
}

static bool reaches(const _Atomic int *counter, int value) {
  const trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS);
  while (*counter < value && !trilha_deadline_passed(end)) trilha_clock_sleep_ms(1);
  return *counter >= value;
}

typedef struct tally {
  int handled[KEYS]; /* not atomic: the calls of one key must be ordered */
  _Atomic int begun, running, wrong;
} tally;

/* The first four calls wait for each other. Every third event fails once. */
static trilha_status count_in_order(void *user, const trilha_event *event, trilha_delivery *delivery) {
  tally *t = user;
  t->begun++;
  t->wrong += ++t->running > 4 || !reaches(&t->begun, 4);
  t->wrong += t->handled[key_of(event)] != (event->sequence_number - 1) / KEYS;
  const bool fails = event->sequence_number % 3 == 0 && trilha_delivery_attempt(delivery) == 1;
  t->handled[key_of(event)] += !fails;
  t->running--;
  return fails ? trilha_delivery_fail(delivery, "down") : TRILHA_OK;
}

static void expect_order_on_threads(const trilha_fixture *f) {
  tally t = {0};
  CHECKED(consume(f->handle,
                  (trilha_consumer_options){.handler = count_in_order,
                                            .user = &t,
                                            .concurrency = 4,
                                            .window = 20,
                                            .retry_attempts = 2,
                                            .retry_delay_ms = 1},
                  error));
  assert_true(t.wrong == 0 && t.begun == EVENTS + EVENTS / 3);
  assert_true(cursor_of(f, "teste.a") == EVENTS && count_letters_with(f->handle, NULL) == 0);
}

static void handlers_run_at_once_and_in_order_per_key(void **state) {
  expect_order_on_threads(begin(state, EVENTS));
}

static void so_do_handlers_with_a_time_limit(void **state) {
  const trilha_fixture *f = begin(state, EVENTS);
  CHECKED(trilha_set_handler_timeout(f->handle, colony, 2 * PATIENCE_MS, error));
  expect_order_on_threads(f);
}

/* Stands between the store and the consumer, and adds 1 MiB to each event, which is cheaper than publishing that. */
static struct {
  const trilha_delivery_operations *store;
  trilha_due_visit visit;
  _Atomic int copied, handled;
  char padding[1 << 20];
} large;

static trilha_status pad(void *user, const trilha_due_row *row, trilha_error *err) {
  trilha_event_row event = *row->event;
  event.tracestate = (trilha_text){large.padding, sizeof large.padding};
  const trilha_status status = large.visit(user, &(trilha_due_row){&event, row->closed, row->attempts}, err);
  large.copied += status == TRILHA_OK;
  return status;
}

static trilha_status padded_events_due(trilha_store *store, trilha_text colonia, const trilha_cursor *cursors,
                                       size_t count, trilha_log_mark *mark, int64_t limit, trilha_deadline deadline,
                                       trilha_due_visit visit, void *user, int64_t *ret_scanned_to, trilha_error *err) {
  large.visit = visit;
  return large.store->events_due(store, colonia, cursors, count, mark, limit, deadline, pad, user, ret_scanned_to, err);
}

static trilha_status lag_behind(void *user, const trilha_event *event, trilha_delivery *delivery) {
  large.handled += reaches(&large.copied, 56);
  trilha_clock_sleep_ms(10);
  return TRILHA_OK;
}

static void reading_ahead_takes_each_large_event_once(void **state) {
  const trilha_fixture *f = begin(state, EVENTS);
  memset(large.padding, 'x', sizeof large.padding);
  large.store = f->handle->store->delivery;
  trilha_delivery_operations padded = *large.store;
  padded.events_due = padded_events_due;
  f->handle->store->delivery = &padded;
  const trilha_status status =
      consume(f->handle, (trilha_consumer_options){.handler = lag_behind, .concurrency = 2}, NULL);
  f->handle->store->delivery = large.store;
  assert_true(status == TRILHA_OK && large.handled == EVENTS);
  assert_int_equal(large.copied, EVENTS);
}

/* --- processes that die ------------------------------------------------------------------------------------------ */

typedef struct child {
  const char *url;
  int kill_after; /* so many commits; 0: never */
  int poison;     /* the event whose handler kills the process; 0: none */
  _Atomic int commits, begun;
} child;

static void must(bool condition) {
  if (!condition) _exit(3);
}

static void run_sql(PGconn *pg, sqlite3 *db, const char *sql) {
  PGresult *result = pg == NULL ? NULL : PQexec(pg, sql);
  must(pg == NULL ? sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK : PQresultStatus(result) == PGRES_COMMAND_OK);
  PQclear(result);
}

/* The effect also stores how many effects its key had before. */
static trilha_status apply(void *user, const trilha_event *event, trilha_delivery *delivery) {
  child *c = user;
  char sql[200];
  sqlite3 *db = NULL;
  PGconn *pg = trilha_test_store_is_postgres() ? PQconnectdb(c->url) : NULL;
  must(pg != NULL || sqlite3_open(c->url + strlen("sqlite:"), &db) == SQLITE_OK);
  if (db != NULL) sqlite3_busy_timeout(db, PATIENCE_MS);
  (void)snprintf(sql, sizeof sql, "INSERT INTO effect SELECT %lld, count(*) FROM effect WHERE (n - 1) %% %d = %d",
                 (long long)event->sequence_number, KEYS, key_of(event));
  run_sql(pg, db, pg != NULL ? "BEGIN" : "BEGIN IMMEDIATE");
  run_sql(pg, db, sql);
  must(trilha_delivery_advance_in(delivery, pg != NULL ? (void *)pg : (void *)db, NULL) == TRILHA_OK);
  run_sql(pg, db, "COMMIT");
  if (++c->commits == c->kill_after) (void)raise(SIGKILL);
  PQfinish(pg);
  sqlite3_close(db);
  return TRILHA_OK;
}

/* The poison's neighbours are still running when it strikes, until they run alone. */
static trilha_status die_of_poison(void *user, const trilha_event *event, trilha_delivery *delivery) {
  child *c = user;
  if (event->sequence_number > 4 || trilha_delivery_attempt(delivery) > 2) {
    if (event->sequence_number == c->poison) (void)raise(SIGKILL);
    return TRILHA_OK;
  }
  c->begun++;
  if (event->sequence_number == c->poison && reaches(&c->begun, 4)) (void)raise(SIGKILL);
  must(reaches(&c->begun, 5));
  return TRILHA_OK;
}

static int run_child(char **argv) {
  child c = {.url = argv[1], .kill_after = (int)strtol(argv[3], NULL, 10), .poison = (int)strtol(argv[4], NULL, 10)};
  trilha *handle = NULL;
  const trilha_options options = {.store_url = c.url};
  must(trilha_open(&options, &handle, NULL) == TRILHA_OK);
  const trilha_consumer_options how = {.handler = c.poison != 0 ? die_of_poison : apply,
                                       .user = &c,
                                       .max_attempts = 3,
                                       .guarantee = c.poison != 0 ? TRILHA_GUARANTEE_DURABLE : TRILHA_GUARANTEE_ATOMIC,
                                       .concurrency = (unsigned)strtol(argv[2], NULL, 10)};
  must(consume(handle, how, NULL) == TRILHA_OK);
  trilha_close(handle);
  return 0;
}

/* True: it was killed. */
static bool spawn(trilha_fixture *f, int concurrency, int kill_after, int poison) {
  char numbers[3][16];
  const int values[] = {concurrency, kill_after, poison};
  for (size_t i = 0; i < 3; i++) (void)snprintf(numbers[i], sizeof numbers[i], "%d", values[i]);
  char *argv[] = {trilha_own_program(), f->url, numbers[0], numbers[1], numbers[2], NULL};
  pid_t pid = 0;
  int status = 0;
  assert_int_equal(posix_spawn(&pid, argv[0], NULL, NULL, argv, environ), 0);
  assert_int_equal(waitpid(pid, &status, 0), pid);
  assert_true(status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL));
  trilha_fixture_expire_consumer_leases(f);
  return status != 0;
}

static void an_atomic_effect_happens_once_and_in_order_through_kills_and_changes_of_concurrency(void **state) {
  static const int concurrencies[] = {4, 8, 1, 2, 1, 8};
  trilha_fixture *f = begin(state, EVENTS);
  trilha_fixture_change(f, "CREATE TABLE effect (n int, earlier int)", "CREATE TABLE effect (n int, earlier int)");
  for (size_t i = 0; i < sizeof concurrencies / sizeof *concurrencies; i++)
    assert_true(spawn(f, concurrencies[i], 7, 0));
  assert_false(spawn(f, 3, 0, 0));
  assert_int_equal(trilha_fixture_count(f, "SELECT count(*) FROM effect"), EVENTS);
  assert_int_equal(trilha_fixture_count(f, "SELECT count(DISTINCT n) FROM effect WHERE earlier = (n - 1) / 8"), EVENTS);
  assert_true(cursor_of(f, "teste.a") == EVENTS && count_letters_with(f->handle, NULL) == 0);
}

static void only_the_event_that_kills_its_process_becomes_a_dead_letter(void **state) {
  trilha_fixture *f = begin(state, 2 * KEYS);
  trilha_dead_letters *letters = NULL;
  for (int i = 0; i < 3; i++) assert_true(spawn(f, 4, 0, 3));
  assert_false(spawn(f, 4, 0, 3));
  CHECKED(trilha_dead_letters_query(f->handle, NULL, &letters, error));
  assert_true(letters->count == 1 && letters->items->sequence_number == 3 && letters->items->tentativas == 3);
  assert_string_equal(letters->items->status, "failed_permanent");
  assert_non_null(strstr(letters->items->mensagem_erro, "HANDLER_CRASHED"));
  trilha_dead_letters_free(letters);
  assert_int_equal(cursor_of(f, "teste.a"), 2 * KEYS);
}

#define ON_A_FRESH_STORE(f) cmocka_unit_test_setup_teardown(f, trilha_fixture_setup, trilha_fixture_teardown)

int main(int argc, char **argv) {
  if (argc == 5) return run_child(argv);
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_schedule_agrees_with_a_model),
      ON_A_FRESH_STORE(handlers_run_at_once_and_in_order_per_key),
      ON_A_FRESH_STORE(so_do_handlers_with_a_time_limit),
      ON_A_FRESH_STORE(reading_ahead_takes_each_large_event_once),
      ON_A_FRESH_STORE(an_atomic_effect_happens_once_and_in_order_through_kills_and_changes_of_concurrency),
      ON_A_FRESH_STORE(only_the_event_that_kills_its_process_becomes_a_dead_letter),
  };
  return cmocka_run_group_tests_name("consumer-concurrency", tests, NULL, NULL);
}
