/* store/postgres: a password that was set or provided reaches every new connection of its login. */
#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "postgres_fixture.h"
#include "store/postgres/passwords.h"
#include "store/postgres/postgres_internal.h"

typedef struct address {
  char text[FIXTURE_URL_SIZE];
} address;

/* Each case has a role, named like its database. */
static address url_with(const fixture *f, const char *password) {
  address a;
  snprintf(a.text, sizeof a.text, "postgresql://%s:%s@127.0.0.1:%d/%s", f->database, password, fixture_port(f->url),
           f->database);
  return a;
}

static int with_role(void **state) {
  const int status = fixture_migrated(state);
  const fixture *f = *state;
  fixture_run(f->sql, "CREATE ROLE %s LOGIN SUPERUSER PASSWORD 'first'", f->database);
  return status;
}

static int without_role(void **state) {
  const fixture *f = *state;
  fixture_run(f->sql, "DROP ROLE %s", f->database);
  return fixture_teardown(state);
}

static void rotate(const fixture *f, const char *password) {
  fixture_run(f->sql, "ALTER ROLE %s PASSWORD $x$%s$x$", f->database, password);
  fixture_terminate_others(f);
}

/* In another syntax than the store's. */
static void set(const fixture *f, const char *password) {
  address a;
  snprintf(a.text, sizeof a.text, "Host=127.0.0.1;Port=%d;Database=%s;Username=%s;Timeout=50", fixture_port(f->url),
           f->database, f->database);
  assert_int_equal(trilha_postgres_set_password(trilha_text_of(a.text), password, NULL), TRILHA_OK);
}

static trilha_status provide(const fixture *f, trilha_password_provider provider, void *user) {
  const address a = url_with(f, "");
  return trilha_postgres_provide_password(trilha_text_of(a.text), provider, user, NULL);
}

static trilha_status read_end(trilha_store *store) {
  int64_t last = 0;
  unsigned char id[16];
  bool any = false;
  return store->op->last_event(store, trilha_deadline_in_ms(FIXTURE_PATIENCE_MS), &last, id, &any, NULL);
}

static void an_open_store_reconnects_with_the_password_that_was_set(void **state) {
  const fixture *f = *state;
  trilha_store *store = fixture_open(url_with(f, "first").text);
  rotate(f, "it's \\ host=x; ação");
  assert_int_equal(read_end(store), TRILHA_UNAVAILABLE);
  set(f, "it's \\ host=x; ação");
  assert_int_equal(read_end(store), TRILHA_OK);
  assert_int_equal(read_end(f->store), TRILHA_OK); /* another login */
  rotate(f, "first");
  set(f, NULL);
  assert_int_equal(read_end(store), TRILHA_OK);
  store->op->close(store);
}

static void strings_with_different_passwords_share_a_pool_only_after_one_was_set(void **state) {
  const fixture *f = *state;
  trilha_store *store = fixture_open(url_with(f, "first").text), *other = NULL;
  assert_int_equal(fixture_try_open(url_with(f, "second").text, false, &other, NULL), TRILHA_UNAVAILABLE);
  rotate(f, "second");
  set(f, "second");
  other = fixture_open(url_with(f, "second").text);
  assert_ptr_equal(trilha_pg_of(store)->pool, trilha_pg_of(other)->pool);
  other->op->close(other);
  store->op->close(store);
}

typedef struct vault {
  _Atomic(const char *) cached, current; /* NULL: it fails */
} vault;

static bool from_vault(void *user, bool refused, char *out, size_t size) {
  vault *v = user;
  if (refused) atomic_store(&v->cached, atomic_load(&v->current));
  const char *password = atomic_load(&v->cached);
  return password != NULL && snprintf(out, size, "%s", password) > 0;
}

static void a_provider_is_asked_again_after_a_refusal_and_its_last_answer_outlives_its_failure(void **state) {
  const fixture *f = *state;
  vault v = {"first", "second"};
  assert_int_equal(provide(f, from_vault, &v), TRILHA_OK);
  trilha_store *store = fixture_open(url_with(f, "").text);
  rotate(f, "second");
  assert_int_equal(read_end(store), TRILHA_OK);
  atomic_store(&v.current, NULL);
  atomic_store(&v.cached, NULL);
  fixture_terminate_others(f);
  assert_int_equal(read_end(store), TRILHA_OK);
  assert_int_equal(provide(f, NULL, NULL), TRILHA_OK);
  fixture_terminate_others(f);
  assert_int_equal(read_end(store), TRILHA_UNAVAILABLE);
  store->op->close(store);
}

static trilha_status try_password(const fixture *f, const char *password) {
  const address a = url_with(f, "");
  return trilha_postgres_try_password(trilha_text_of(a.text), password, NULL);
}

static void assert_retry_uses(const fixture *f, const char *refused, const char *expected) {
  const address a = url_with(f, "");
  trilha_pg_target target = {0};
  char *password = NULL;
  assert_int_equal(trilha_pg_target_init(&target, a.text, FIXTURE_PATIENCE_MS, NULL), TRILHA_OK);
  assert_int_equal(trilha_pg_current_password(&target, refused, &password, NULL), TRILHA_OK);
  assert_string_equal(password, expected);
  trilha_pg_free_secret(password);
  trilha_pg_target_done(&target);
}

static void a_login_falls_back_only_after_the_new_password_was_refused(void **state) {
  const fixture *f = *state;
  trilha_store *store = fixture_open(url_with(f, "first").text);
  store->op->close(store);
  assert_int_equal(try_password(f, "second"), TRILHA_DENIED);
  assert_retry_uses(f, "", "second");
  assert_retry_uses(f, "first", "second");
  assert_retry_uses(f, "second", "first");
}

static void a_password_that_a_retry_used_becomes_the_fallback(void **state) {
  const fixture *f = *state;
  vault v = {"first", "second"};
  assert_int_equal(provide(f, from_vault, &v), TRILHA_OK);
  trilha_store *store = fixture_open(url_with(f, "").text);
  rotate(f, "second");
  assert_int_equal(read_end(store), TRILHA_OK);
  assert_int_equal(provide(f, NULL, NULL), TRILHA_OK);
  assert_int_equal(try_password(f, "mistyped"), TRILHA_DENIED);
  fixture_terminate_others(f);
  assert_int_equal(read_end(store), TRILHA_OK);
  store->op->close(store);
}

typedef struct removal {
  const fixture *f;
  pthread_t thread;
  atomic_bool started, returned, returned_early;
} removal;

static void *remove_provider(void *user) {
  removal *r = user;
  atomic_store(&r->returned, provide(r->f, NULL, NULL) == TRILHA_OK);
  return NULL;
}

static bool removed_meanwhile(void *user, bool refused, char *out, size_t size) {
  removal *r = user;
  if (!atomic_exchange(&r->started, true)) assert_int_equal(pthread_create(&r->thread, NULL, remove_provider, r), 0);
  fixture_run(r->f->sql, "SELECT pg_sleep(0.2)");
  atomic_store(&r->returned_early, atomic_load(&r->returned));
  return snprintf(out, size, "first") > 0;
}

static void removing_a_provider_waits_for_its_running_call(void **state) {
  removal r = {.f = *state};
  assert_int_equal(provide(r.f, removed_meanwhile, &r), TRILHA_OK);
  trilha_store *store = fixture_open(url_with(r.f, "first").text);
  pthread_join(r.thread, NULL);
  assert_true(atomic_load(&r.returned) && !atomic_load(&r.returned_early));
  store->op->close(store);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test_setup_teardown(an_open_store_reconnects_with_the_password_that_was_set, with_role, without_role),
      cmocka_unit_test_setup_teardown(strings_with_different_passwords_share_a_pool_only_after_one_was_set, with_role,
                                      without_role),
      cmocka_unit_test_setup_teardown(
          a_provider_is_asked_again_after_a_refusal_and_its_last_answer_outlives_its_failure, with_role, without_role),
      cmocka_unit_test_setup_teardown(a_login_falls_back_only_after_the_new_password_was_refused, with_role,
                                      without_role),
      cmocka_unit_test_setup_teardown(a_password_that_a_retry_used_becomes_the_fallback, with_role, without_role),
      cmocka_unit_test_setup_teardown(removing_a_provider_waits_for_its_running_call, with_role, without_role),
  };
  return fixture_skips() ? 0 : fixture_end(cmocka_run_group_tests(tests, NULL, NULL));
}
