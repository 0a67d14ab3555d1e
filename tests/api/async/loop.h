/* tests/api/async/loop: a small event loop that keeps every item until its test ends. */
#ifndef TRILHA_TESTS_ASYNC_LOOP_H
#define TRILHA_TESTS_ASYNC_LOOP_H

#include "support/expect.h"

#include "base/clock.h"
#include "conformance/publishing.h"
#include "support/cases.h"
#include "trilha/private/bindings.h"

enum { PATIENCE_MS = 60000, LOOP_ITEMS_MAX = 8192, LOOP_KINDS = 8 };

#define WAIT_UNTIL(condition)                                                                            \
  for (trilha_deadline end = trilha_deadline_in_ms(PATIENCE_MS); !(condition); trilha_clock_sleep_ms(2)) \
  assert_false(trilha_deadline_passed(end))

typedef struct loop {
  trilha_fixture *f;
  trilha_async *async;
  const trilha_async_item *items[LOOP_ITEMS_MAX];
  size_t count, seen[LOOP_KINDS];
  trilha_otlp_options otlp; /* for the next loop_open() */
  trilha_text keys;         /* for loop_open(), in place of the fixture's keyring */
  void *connection;         /* a PGconn * or sqlite3 *, opened by loop_sql() */
} loop;

/* *state is a loop on a fresh store with the types teste.a and teste.b. */
int loop_setup(void **state);
int loop_teardown(void **state);
#define LOOP_TEST(test) cmocka_unit_test_setup_teardown(test, loop_setup, loop_teardown)

/* Closes what is open and forgets its items. `options` may be NULL. */
loop *loop_open(void **state, const trilha_async_options *options);
/* Waits for the next item of this kind. */
const trilha_async_item *loop_next(loop *l, trilha_async_kind kind);
/* Takes what waits, and returns how many items of this kind loop_next() has not returned yet. */
size_t loop_unseen(loop *l, trilha_async_kind kind);
trilha_async_counts loop_counts(const loop *l);

/* Queues {"n": n, "nome": "Mariana"} with the token n. */
trilha_status loop_try(const loop *l, const char *tipo, int n, const trilha_async_item *parent, trilha_error *error);
/* The same, and waits until it is stored. */
const trilha_event *loop_publish(loop *l, const char *tipo, int n, const trilha_async_item *parent);
int64_t loop_subscribe(const loop *l, const char *tipo, const char *colonia, uint64_t token);
void loop_ack(const loop *l, const trilha_async_item *delivery);
void loop_fail(const loop *l, const trilha_async_item *delivery, const char *message);
/* Runs SQL on the application's own connection. */
void loop_sql(loop *l, const char *sql);
/* The only dead letter; free it with trilha_dead_letters_free(). */
trilha_dead_letters *loop_letter(const loop *l);

#endif
