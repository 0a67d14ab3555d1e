/* async: subscriptions with deferred acknowledgement. */
#include "async/loop.h"

#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include "trilha/timeout.h"

static const trilha_text colony = {"D-4", 3};

static const trilha_async_item *next_delivery(loop *l) {
  return loop_next(l, TRILHA_ASYNC_DELIVERY);
}

static void a_publisher_does_not_wait_and_one_call_acknowledges_a_run(void **state) {
  loop *l = loop_open(state, NULL);
  const trilha_async_item *last[2] = {NULL};
  const int64_t id = loop_subscribe(l, "teste.a", "D-4", 0);
  loop_subscribe(l, "teste.a", "D-5", 1);
  loop_publish(l, "teste.a", 1, NULL);
  publish_number(trilha_async_handle(l->async), "teste.a", 2);
  loop_publish(l, "teste.a", 3, NULL);
  loop_publish(l, "teste.b", 4, NULL);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY), 6);
  for (int i = 0; i < 6; i++) {
    const trilha_async_item *d = last[i % 2] = next_delivery(l);
    assert_int_equal(d->token, i % 2);
    assert_int_equal(d->queue, i % 2 + 1);
    assert_int_equal(d->events->sequence_number, i / 2 + 1);
    assert_int_equal(d->events->payload_estado, TRILHA_PAYLOAD_COMPLETO);
  }
  loop_ack(l, last[0]);
  assert_int_equal(loop_counts(l).deliveries, 3);
  REFUSED(trilha_async_ack(l->async, last[0]->delivery, NULL, error), "DELIVERY_NOT_FOUND");
  loop_ack(l, last[1]);
  assert_int_equal(loop_counts(l).deliveries + loop_counts(l).delivery_bytes, 0);
  CHECKED(trilha_async_stop(l->async, id, error));
  REFUSED(trilha_async_stop(l->async, id, error), "SUBSCRIPTION_NOT_FOUND");
  loop_publish(l, "teste.a", 5, NULL);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_DELIVERY), 1);
  assert_string_equal(next_delivery(l)->colonia, "D-5");
}

static void each_completion_follows_the_deliveries_that_carry_its_token(void **state) {
  enum { PUBLISHES = 200, ITEMS = 3 * PUBLISHES };
  loop *l = loop_open(state, NULL);
  loop_subscribe(l, "teste.a", "D-4", 0);
  loop_subscribe(l, "teste.a", "D-5", 1);
  publish_number(trilha_async_handle(l->async), "teste.a", 0);
  for (int i = 0; i < 2; i++) assert_int_equal(next_delivery(l)->publish_token, 0);
  const trilha_publication p = {
      .tipo = TRILHA_TEXT("teste.a"), .origem = TRILHA_TEXT("D-1"), .payload = TRILHA_TEXT("{\"n\":1}")};
  for (uint64_t token = 1; token <= PUBLISHES; token++) CHECKED(trilha_async_publish(l->async, &p, NULL, token, error));
  /* Taking during a commit could separate its deliveries from their completions. */
  const trilha_deadline deadline = trilha_deadline_in_ms(PATIENCE_MS);
  while (loop_counts(l).items < ITEMS && !trilha_deadline_passed(deadline)) usleep(1000);
  const trilha_async_item *first = trilha_async_take(l->async, 0);
  uint64_t count = 0;
  for (const trilha_async_item *item = first; item != NULL; item = item->next) {
    if (item->kind == TRILHA_ASYNC_DIAGNOSTIC) continue;
    assert_int_equal(item->kind, count % 3 == 2 ? TRILHA_ASYNC_PUBLISHED : TRILHA_ASYNC_DELIVERY);
    assert_int_equal(count % 3 == 2 ? item->token : item->publish_token, count / 3 + 1);
    count++;
  }
  trilha_async_items_free(first);
  assert_int_equal(count, ITEMS);
}

typedef struct retry {
  trilha *handle;
  trilha_reprocessed done;
  trilha_status status;
} retry;

static void *reprocess(void *user) {
  retry *r = user;
  r->status = trilha_reprocess(r->handle, colony, TRILHA_TEXT("ana"), PATIENCE_MS, &r->done, NULL);
  return NULL;
}

static trilha_status count_running(void *user, const trilha_handler_guarantee *h) {
  *(int *)user += h->running && trilha_text_is(h->handler, "subscription") && trilha_text_equal(h->colonia, colony);
  return TRILHA_OK;
}

static int listed_subscriptions(const loop *l) {
  int count = 0;
  CHECKED(trilha_handlers_list(l->f->handle, count_running, &count, error));
  return count;
}

static void a_failure_is_one_masked_dead_letter_that_any_process_can_reprocess(void **state) {
  loop *l = loop_open(state, NULL);
  loop_subscribe(l, "teste.a", "D-4", 1);
  loop_subscribe(l, "teste.a", "D-4", 2);
  loop_subscribe(l, "teste.a", "D-4", 3);
  loop_publish(l, "teste.a", 1, NULL);
  loop_fail(l, next_delivery(l), "first");
  loop_fail(l, next_delivery(l), "no address for Mariana");
  loop_ack(l, next_delivery(l));
  WAIT_UNTIL(loop_counts(l).deliveries == 0);
  trilha_dead_letters *letters = loop_letter(l);
  assert_int_equal(letters->items->tentativas, 1);
  assert_string_equal(letters->items->handler_nome, "handler2");
  assert_string_equal(letters->items->mensagem_erro, "no address for […]");
  assert_string_equal(letters->items->pilha_erro, "at handle (app.js:7:3)");
  trilha_dead_letters_free(letters);
  WAIT_UNTIL(listed_subscriptions(l) == 1);
  for (int attempt = 2; attempt <= 3; attempt++) {
    pthread_t thread;
    retry r = {.handle = attempt == 2 ? trilha_async_handle(l->async) : l->f->handle};
    assert_int_equal(pthread_create(&thread, NULL, reprocess, &r), 0);
    const trilha_async_item *first = next_delivery(l);
    assert_int_equal(first->attempt, attempt);
    if (attempt == 2) loop_fail(l, first, "again");
    next_delivery(l);
    loop_ack(l, next_delivery(l));
    pthread_join(thread, NULL);
    assert_int_equal(r.status, TRILHA_OK);
    assert_int_equal(attempt == 2 ? r.done.failed : r.done.reprocessados, 1);
  }
  assert_int_equal(count_letters_with(l->f->handle, "resolved"), 1);
}

static void a_handler_publishes_to_its_own_colony_up_to_the_nesting_limit(void **state) {
  static const char traceparent[] = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
  loop *l = loop_open(state, NULL);
  const trilha_publication root = {.tipo = TRILHA_TEXT("teste.a"),
                                   .origem = TRILHA_TEXT("D-1"),
                                   .payload = TRILHA_TEXT("{\"n\":0}"),
                                   .traceparent = TRILHA_TEXT(traceparent)};
  loop_subscribe(l, "teste.a", "D-4", 1);
  CHECKED(trilha_async_publish(l->async, &root, NULL, 0, error));
  const char *correlation = loop_next(l, TRILHA_ASYNC_PUBLISHED)->result->event->event_id;
  for (int depth = 0; depth < 100; depth++) {
    const trilha_async_item *d = next_delivery(l);
    assert_int_equal(d->depth, depth);
    const trilha_event *child = loop_publish(l, "teste.a", depth, d);
    assert_string_equal(child->causation_id, d->events->event_id);
    assert_string_equal(child->correlacao_id, correlation);
    assert_string_equal(child->traceparent, traceparent);
    loop_ack(l, d);
  }
  REFUSED(loop_try(l, "teste.a", 0, next_delivery(l), error), "NESTED_TOO_DEEP");
}

static void a_handler_past_its_limit_is_abandoned_and_the_next_one_runs(void **state) {
  loop *l = loop_open(state, NULL);
  trilha *handle = trilha_async_handle(l->async);
  trilha_timeout_counts counts = {0};
  loop_subscribe(l, "teste.a", "D-4", 1);
  CHECKED(trilha_set_handler_timeout(handle, colony, 20, error));
  loop_publish(l, "teste.a", 1, NULL);
  CHECKED(trilha_set_handler_timeout(handle, colony, 10 * PATIENCE_MS, error));
  loop_publish(l, "teste.a", 2, NULL);
  const trilha_async_item *slow = next_delivery(l), *notice = loop_next(l, TRILHA_ASYNC_ABANDONED);
  assert_int_equal(notice->delivery, slow->delivery);
  assert_string_equal(notice->error->code, "HANDLER_TIMED_OUT");
  REFUSED(loop_try(l, "teste.b", 3, slow, error), "HANDLER_TIMED_OUT");
  REFUSED(trilha_async_ack(l->async, slow->delivery, NULL, error), "DELIVERY_NOT_FOUND");
  loop_ack(l, next_delivery(l));
  WAIT_UNTIL(loop_counts(l).deliveries == 0);
  trilha_dead_letters *letters = loop_letter(l);
  assert_int_equal(letters->items->sequence_number, 1);
  assert_non_null(strstr(letters->items->mensagem_erro, "20 ms [HANDLER_TIMED_OUT]"));
  trilha_dead_letters_free(letters);
  CHECKED(trilha_handler_timeouts(handle, &counts, error));
  assert_true(counts.timed_out == 1 && counts.late_results == 1 && counts.abandoned == 0);
}

static void slow_handlers_bound_the_backlog_and_may_still_publish(void **state) {
  const trilha_async_options options = {.deliveries_max = 2};
  const trilha_publication blocking = {
      .tipo = TRILHA_TEXT("teste.a"), .origem = TRILHA_TEXT("D-1"), .payload = TRILHA_TEXT("{\"n\":0}")};
  trilha_publish_result result;
  loop *l = loop_open(state, &options);
  loop_subscribe(l, "teste.a", "D-4", 1);
  loop_publish(l, "teste.a", 1, NULL);
  loop_publish(l, "teste.a", 2, NULL);
  REFUSED(loop_try(l, "teste.a", 3, NULL, error), "DELIVERY_BACKLOG_FULL");
  REFUSED(trilha_publish(trilha_async_handle(l->async), &blocking, &result, error), "DELIVERY_BACKLOG_FULL");
  trilha_publish_result_done(&result);
  loop_publish(l, "teste.b", 3, NULL);
  const trilha_async_item *d = next_delivery(l);
  for (int n = 3; n <= 8; n++) loop_publish(l, "teste.a", n, d);
  REFUSED(loop_try(l, "teste.a", 9, d, error), "DELIVERY_BACKLOG_FULL");
  for (int n = 2; n <= 7; n++) d = next_delivery(l);
  loop_ack(l, d);
  loop_publish(l, "teste.a", 9, NULL);
}

static void a_shutdown_drains_and_its_deadline_makes_dead_letters(void **state) {
  loop *l = loop_open(state, NULL);
  loop_subscribe(l, "teste.a", "D-4", 1);
  loop_publish(l, "teste.a", 1, NULL);
  trilha_async_shutdown(l->async, 10 * PATIENCE_MS);
  const trilha_async_item *d = next_delivery(l);
  loop_publish(l, "teste.a", 2, d);
  loop_ack(l, d);
  d = next_delivery(l);
  assert_int_equal(loop_unseen(l, TRILHA_ASYNC_CLOSED), 0);
  trilha_async_shutdown(l->async, 0);
  assert_int_equal(loop_next(l, TRILHA_ASYNC_ABANDONED)->delivery, d->delivery);
  loop_next(l, TRILHA_ASYNC_CLOSED);
  REFUSED(loop_try(l, "teste.a", 3, d, error), "ASYNC_CLOSED");
  trilha_dead_letters *letters = loop_letter(l);
  assert_int_equal(letters->items->sequence_number, 2);
  assert_non_null(strstr(letters->items->mensagem_erro, "[ASYNC_CLOSED]"));
  trilha_dead_letters_free(letters);
}

static void a_delivery_has_a_span_whose_trace_its_publishes_join(void **state) {
  enum { TRACE_ID_END = 35 };
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
  socklen_t size = sizeof address;
  char endpoint[48];
  trilha_otlp_counts counts;
  const int collector = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0); /* holds the port, and accepts nothing */
  if (collector < 0) abort();
  assert_int_equal(bind(collector, (struct sockaddr *)&address, size), 0);
  assert_int_equal(getsockname(collector, (struct sockaddr *)&address, &size), 0);
  (void)snprintf(endpoint, sizeof endpoint, "http://127.0.0.1:%d", ntohs(address.sin_port));
  loop *l = *state;
  l->otlp = (trilha_otlp_options){.endpoint = endpoint, .interval_ms = PATIENCE_MS, .flush_ms = 1};
  loop_open(state, NULL);
  loop_subscribe(l, "teste.a", "D-4", 1);
  const trilha_event *cause = loop_publish(l, "teste.a", 1, NULL);
  const trilha_async_item *d = next_delivery(l);
  assert_memory_not_equal(d->traceparent, cause->traceparent, TRACE_ID_END);
  const trilha_event *effect = loop_publish(l, "teste.b", 2, d);
  assert_memory_equal(effect->traceparent, d->traceparent, TRACE_ID_END);
  assert_string_not_equal(effect->traceparent, d->traceparent);
  loop_ack(l, d);
  CHECKED(trilha_otlp_count(trilha_async_handle(l->async), &counts, error));
  assert_int_equal(counts.spans_waiting, 3);
  l->otlp = (trilha_otlp_options){0};
  loop_open(state, NULL);
  close(collector);
}

enum { THREADS = 3, EVENTS_EACH = 300 };

typedef struct crowd {
  const loop *l;
  _Atomic int completed, delivered;
  _Atomic bool closed;
} crowd;

static void take_and_acknowledge(crowd *c) {
  struct pollfd readable = {.fd = trilha_async_fd(c->l->async), .events = POLLIN};
  (void)poll(&readable, 1, 5);
  const trilha_async_item *items = trilha_async_take(c->l->async, 7);
  for (const trilha_async_item *item = items; item != NULL; item = item->next) {
    c->completed += item->kind == TRILHA_ASYNC_PUBLISHED && item->result->status == TRILHA_OK;
    if (item->kind == TRILHA_ASYNC_CLOSED) c->closed = true;
    if (item->kind != TRILHA_ASYNC_DELIVERY) continue;
    c->delivered++;
    trilha_async_ack(c->l->async, item->delivery, NULL, NULL); /* another thread's run may have covered it */
  }
  trilha_async_items_free(items);
}

static void *publish_and_serve(void *user) {
  crowd *c = user;
  for (int n = 0; n < EVENTS_EACH;)
    if (loop_try(c->l, "teste.a", n, NULL, NULL) == TRILHA_OK)
      n++;
    else
      take_and_acknowledge(c);
  while (!c->closed) take_and_acknowledge(c);
  return NULL;
}

static void threads_share_the_queues_under_backpressure_and_lose_nothing(void **state) {
  const trilha_async_options options = {.publishes_max = 40, .deliveries_max = 40};
  crowd c = {.l = loop_open(state, &options)};
  pthread_t threads[THREADS];
  loop_subscribe(c.l, "teste.a", "D-4", 1);
  loop_subscribe(c.l, "teste.a", "D-5", 2);
  for (int i = 0; i < THREADS; i++) assert_int_equal(pthread_create(&threads[i], NULL, publish_and_serve, &c), 0);
  WAIT_UNTIL(c.completed == THREADS * EVENTS_EACH);
  trilha_async_shutdown(c.l->async, 10 * PATIENCE_MS);
  for (int i = 0; i < THREADS; i++) pthread_join(threads[i], NULL);
  assert_int_equal(c.delivered, 2 * THREADS * EVENTS_EACH);
  assert_true(loop_counts(c.l).refused > 0);
  assert_int_equal(count_letters_with(c.l->f->handle, NULL), 0);
}

static trilha_status count_call(void *user, const trilha_event *event, trilha_delivery *delivery) {
  ++*(_Atomic int *)user;
  return TRILHA_OK;
}

static void a_colony_has_one_kind_of_subscription(void **state) {
  static _Atomic int calls;
  loop *l = loop_open(state, NULL);
  trilha_subscription s = {.tipo = TRILHA_TEXT("teste.a"), .colonia = colony, .handler = count_call, .user = &calls};
  loop_subscribe(l, "teste.b", "D-4", 1);
  REFUSED(trilha_subscribe(trilha_async_handle(l->async), &s, NULL, error), "COLONY_MIXED");
  s.colonia = TRILHA_TEXT("D-5");
  CHECKED(trilha_subscribe(trilha_async_handle(l->async), &s, NULL, error));
  REFUSED(trilha_async_subscribe(l->async, &s, 2, NULL, error), "COLONY_MIXED");
  loop_publish(l, "teste.a", 1, NULL);
  WAIT_UNTIL(calls == 1);
}

static void with_explicit_begin_the_caller_starts_each_limit(void **state) {
  const trilha_async_options options = {.explicit_begin = true};
  loop *l = loop_open(state, &options);
  unsigned limit_ms = 0;
  CHECKED(trilha_set_handler_timeout(trilha_async_handle(l->async), (trilha_text){0}, 1, error));
  loop_subscribe(l, "teste.a", "D-4", 1);
  loop_subscribe(l, "teste.a", "D-5", 2);
  loop_publish(l, "teste.a", 1, NULL);
  const uint64_t waiting = loop_next(l, TRILHA_ASYNC_DELIVERY)->delivery;
  const uint64_t begun = loop_next(l, TRILHA_ASYNC_DELIVERY)->delivery;
  CHECKED(trilha_async_begin(l->async, begun, -1, &limit_ms, error));
  assert_int_equal(limit_ms, 1);
  assert_int_equal(loop_next(l, TRILHA_ASYNC_ABANDONED)->delivery, begun);
  REFUSED(trilha_async_begin(l->async, begun, -1, NULL, error), "DELIVERY_NOT_FOUND");
  CHECKED(trilha_async_begin(l->async, waiting, 0, NULL, error));
  CHECKED(trilha_async_withdraw(l->async, waiting, error));
  assert_string_equal(loop_next(l, TRILHA_ASYNC_ABANDONED)->error->code, "ASYNC_CLOSED");
  REFUSED(trilha_async_withdraw(l->async, waiting, error), "DELIVERY_NOT_FOUND");
}

int main(void) {
  if (trilha_fixture_skips()) return 0;
  const struct CMUnitTest tests[] = {
      LOOP_TEST(a_publisher_does_not_wait_and_one_call_acknowledges_a_run),
      LOOP_TEST(each_completion_follows_the_deliveries_that_carry_its_token),
      LOOP_TEST(a_failure_is_one_masked_dead_letter_that_any_process_can_reprocess),
      LOOP_TEST(a_handler_publishes_to_its_own_colony_up_to_the_nesting_limit),
      LOOP_TEST(a_handler_past_its_limit_is_abandoned_and_the_next_one_runs),
      LOOP_TEST(with_explicit_begin_the_caller_starts_each_limit),
      LOOP_TEST(slow_handlers_bound_the_backlog_and_may_still_publish),
      LOOP_TEST(a_shutdown_drains_and_its_deadline_makes_dead_letters),
      LOOP_TEST(a_delivery_has_a_span_whose_trace_its_publishes_join),
      LOOP_TEST(threads_share_the_queues_under_backpressure_and_lose_nothing),
      LOOP_TEST(a_colony_has_one_kind_of_subscription),
  };
  return cmocka_run_group_tests_name("async-subscribe", tests, NULL, NULL);
}
