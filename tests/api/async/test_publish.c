/* async: the publish queue, diagnostics, keys from memory and pages as JSON. */
#include "async/loop.h"

#include <poll.h>
#include <stdio.h>

static bool is_readable(const loop *l) {
  struct pollfd readable = {.fd = trilha_async_fd(l->async), .events = POLLIN};
  return poll(&readable, 1, 0) == 1;
}

static void publishes_are_stored_and_completed_in_call_order(void **state) {
  enum { COUNT = 2500, REFUSED_ONE = 700 };
  loop *l = loop_open(state, NULL);
  assert_false(is_readable(l));
  for (int n = 1; n <= COUNT; n++) CHECKED(loop_try(l, n == REFUSED_ONE ? "teste.x" : "teste.a", n, NULL, error));
  for (int n = 1; n <= COUNT; n++) {
    const trilha_async_item *done = loop_next(l, TRILHA_ASYNC_PUBLISHED);
    char start[32];
    assert_int_equal(done->token, n);
    assert_int_equal(done->result->status == TRILHA_OK, n != REFUSED_ONE);
    if (n == REFUSED_ONE) continue;
    (void)snprintf(start, sizeof start, "{\"n\":%d,", n);
    assert_int_equal(done->result->event->sequence_number, n - (n > REFUSED_ONE));
    assert_memory_equal(done->result->event->payload, start, strlen(start));
  }
  WAIT_UNTIL(trilha_async_take(l->async, 0) == NULL && !is_readable(l));
  assert_int_equal(loop_counts(l).publishes + loop_counts(l).publish_bytes, 0);
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM {log}"), COUNT - 1);
}

static void a_completion_has_payload_errors_and_duplicates(void **state) {
  loop *l = loop_open(state, NULL);
  trilha_publication p = {
      .tipo = TRILHA_TEXT("teste.a"), .origem = TRILHA_TEXT("D-1"), .payload = TRILHA_TEXT("{\"n\":\"one\"}")};
  CHECKED(trilha_async_publish(l->async, &p, NULL, 1, error));
  const trilha_publish_result *result = loop_next(l, TRILHA_ASYNC_PUBLISHED)->result;
  assert_string_equal(result->error.code, "PAYLOAD_INVALID");
  assert_string_equal(result->payload_errors[0].instance_pointer, "/n");
  p.event_id = trilha_text_of(loop_publish(l, "teste.a", 2, NULL)->event_id);
  p.payload = TRILHA_TEXT("{\"n\":3}");
  CHECKED(trilha_async_publish(l->async, &p, NULL, 3, error));
  result = loop_next(l, TRILHA_ASYNC_PUBLISHED)->result;
  assert_true(result->duplicate);
  assert_int_equal(result->content, TRILHA_CONTENT_DIFFERENT);
}

static void a_full_queue_refuses_at_once_with_a_retriable_code(void **state) {
  const trilha_async_options by_count = {.publishes_max = 2}, by_bytes = {.publish_bytes_max = 80};
  for (int i = 0; i < 2; i++) {
    loop *l = loop_open(state, i == 0 ? &by_count : &by_bytes);
    trilha_error full = {0};
    CHECKED(loop_try(l, "teste.a", 1, NULL, error));
    CHECKED(loop_try(l, "teste.a", 2, NULL, error));
    assert_int_equal(loop_try(l, "teste.a", 3, NULL, &full), TRILHA_UNAVAILABLE);
    assert_string_equal(full.code, "PUBLISH_QUEUE_FULL");
    assert_true(full.retriable);
    assert_int_equal(loop_counts(l).refused, 1);
    loop_next(l, TRILHA_ASYNC_PUBLISHED);
    loop_next(l, TRILHA_ASYNC_PUBLISHED);
    assert_int_equal(loop_publish(l, "teste.a", 3, NULL)->sequence_number, 3 * (i + 1));
  }
}

/* Two batches of at most 1,000 are with the writers; the rest stays queued while the log is locked. */
enum { BEYOND_THE_WRITERS = 2002 };

static void queue_behind_a_lock(loop *l) {
  loop_publish(l, "teste.a", 0, NULL);
  loop_sql(l, "BEGIN");
  if (l->f->is_postgres) loop_sql(l, "LOCK TABLE core.event_log IN EXCLUSIVE MODE");
  for (int n = 1; n <= BEYOND_THE_WRITERS; n++) CHECKED(loop_try(l, "teste.a", n, NULL, error));
}

static void nothing_completes_before_its_commit_and_a_queued_publish_can_be_cancelled(void **state) {
  loop *l = loop_open(state, NULL);
  queue_behind_a_lock(l);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_PUBLISHED), 0);
  assert_true(trilha_async_cancel(l->async, BEYOND_THE_WRITERS - 1));
  assert_false(trilha_async_cancel(l->async, BEYOND_THE_WRITERS - 1));
  assert_string_equal(loop_next(l, TRILHA_ASYNC_PUBLISHED)->result->error.code, "PUBLISH_CANCELLED");
  trilha_async_shutdown(l->async, 10 * PATIENCE_MS);
  REFUSED(loop_try(l, "teste.a", 0, NULL, error), "ASYNC_CLOSED");
  loop_sql(l, "COMMIT");
  loop_next(l, TRILHA_ASYNC_CLOSED);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_PUBLISHED), BEYOND_THE_WRITERS - 1);
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM {log}"), BEYOND_THE_WRITERS);
}

static void after_a_deadline_exactly_the_successful_publishes_are_stored(void **state) {
  loop *l = loop_open(state, NULL);
  int64_t stored = 1;
  queue_behind_a_lock(l);
  trilha_async_shutdown(l->async, 0);
  assert_int_equal(loop_next(l, TRILHA_ASYNC_PUBLISHED)->result->status, TRILHA_CANCELLED);
  loop_sql(l, "COMMIT");
  loop_next(l, TRILHA_ASYNC_CLOSED);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_PUBLISHED), BEYOND_THE_WRITERS - 1);
  for (int n = 1; n < BEYOND_THE_WRITERS; n++)
    stored += loop_next(l, TRILHA_ASYNC_PUBLISHED)->result->status == TRILHA_OK;
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM {log}"), stored);
}

static void diagnostics_come_as_items_and_are_bounded(void **state) {
  const trilha_async_options options = {.diagnostics = true, .level = TRILHA_WARNING};
  loop *l = loop_open(state, &options);
  const trilha_diagnostic *d = NULL;
  loop_publish(l, "teste.a", 1, NULL);
  for (int n = 0; n < 1100; n++) CHECKED(loop_try(l, "teste.x", n, NULL, error));
  WAIT_UNTIL(loop_counts(l).diagnostics_dropped >= 100);
  do {
    d = loop_next(l, TRILHA_ASYNC_DIAGNOSTIC)->diagnostic;
    assert_true(d->level >= TRILHA_WARNING);
  } while (strcmp(d->name, "event.refused") != 0);
  assert_string_equal(d->fields[0].name, "code");
  assert_string_equal(d->fields[0].text.data, "EVENT_TYPE_NOT_FOUND");
}

static void keys_come_from_memory_and_a_page_is_one_json_text(void **state) {
  loop *l = *state;
  l->keys = TRILHA_TEXT("mem:AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8\n");
  loop_open(state, NULL);
  trilha_events_page *page = NULL;
  char *json = NULL, *one = NULL;
  size_t size = 0, one_size = 0;
  publish_number(trilha_async_handle(l->async), "teste.a", 1);
  publish_number(trilha_async_handle(l->async), "teste.a", 2);
  assert_int_equal(trilha_fixture_count(l->f, "SELECT count(*) FROM {log} WHERE digest LIKE 'mem:%'"), 2);
  CHECKED(trilha_events_query(l->f->handle, NULL, &page, error));
  CHECKED(trilha_events_to_json(page->linhas, page->count, &json, &size, error));
  CHECKED(trilha_event_to_json(&page->linhas[0], &one, &one_size, error));
  assert_memory_equal(json + 1, one, one_size);
  assert_memory_equal(json + 1 + one_size, ",{\"sequence_number\":\"2\"", 23);
  assert_true(json[0] == '[' && json[size - 1] == ']');
  trilha_free(json);
  trilha_free(one);
  trilha_events_page_free(page);

  trilha_async *other = NULL;
  const trilha_options both = {.store_url = l->f->url, .keyring = l->f->keyring, .keys = l->keys};
  const trilha_options wrong = {.store_url = l->f->url, .keys = TRILHA_TEXT("no key")};
  REFUSED(trilha_async_open(&both, NULL, &other, error), "KEYRING_SOURCE");
  assert_int_equal(trilha_async_open(&wrong, NULL, &other, NULL), TRILHA_INVALID);
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(publishes_are_stored_and_completed_in_call_order),
      LOOP_TEST(a_completion_has_payload_errors_and_duplicates),
      LOOP_TEST(a_full_queue_refuses_at_once_with_a_retriable_code),
      LOOP_TEST(nothing_completes_before_its_commit_and_a_queued_publish_can_be_cancelled),
      LOOP_TEST(after_a_deadline_exactly_the_successful_publishes_are_stored),
      LOOP_TEST(diagnostics_come_as_items_and_are_bounded),
      LOOP_TEST(keys_come_from_memory_and_a_page_is_one_json_text),
  };
  return cmocka_run_group_tests_name("async-publish", tests, NULL, NULL);
}
