/* tests/api/async/loop: a small event loop that keeps every item until its test ends. */
#include "async/loop.h"

#include <libpq-fe.h>
#include <poll.h>
#include <sqlite3.h>
#include <stdio.h>

int loop_setup(void **state) {
  void *fixture = NULL;
  if (trilha_fixture_setup(&fixture) != 0) return -1;
  loop *l = calloc(1, sizeof *l);
  if (l == NULL) return -1;
  l->f = fixture;
  trilha_fixture_register(l->f->handle, "teste.a", "1.0.0", trilha_test_schema);
  trilha_fixture_register(l->f->handle, "teste.b", "1.0.0", trilha_test_schema);
  *state = l;
  return 0;
}

static void loop_close(loop *l) {
  trilha_async_close(l->async);
  l->async = NULL;
  for (size_t i = 0; i < l->count; i++) trilha_async_items_free(l->items[i]);
  l->count = 0;
  memset(l->seen, 0, sizeof l->seen);
}

int loop_teardown(void **state) {
  loop *l = *state;
  void *fixture = l->f;
  if (l->f->is_postgres)
    PQfinish(l->connection);
  else
    sqlite3_close(l->connection);
  loop_close(l);
  free(l);
  return trilha_fixture_teardown(&fixture);
}

loop *loop_open(void **state, const trilha_async_options *options) {
  loop *l = *state;
  const trilha_options store = {.store_url = l->f->url,
                                .keyring = l->keys.data != NULL ? NULL : l->f->keyring,
                                .keys = l->keys,
                                .unsafe_no_fsync = true,
                                .otlp = l->otlp};
  loop_close(l);
  CHECKED(trilha_async_open(&store, options, &l->async, error));
  return l;
}

size_t loop_unseen(loop *l, trilha_async_kind kind) {
  size_t count = 0;
  for (const trilha_async_item *item; (item = trilha_async_take(l->async, 1)) != NULL;) {
    assert_true(l->count < LOOP_ITEMS_MAX);
    assert_null(item->next);
    l->items[l->count++] = item;
  }
  for (size_t i = l->seen[kind]; i < l->count; i++) count += l->items[i]->kind == kind;
  return count;
}

const trilha_async_item *loop_next(loop *l, trilha_async_kind kind) {
  struct pollfd readable = {.fd = trilha_async_fd(l->async), .events = POLLIN};
  while (loop_unseen(l, kind) == 0) assert_int_equal(poll(&readable, 1, PATIENCE_MS), 1);
  while (l->items[l->seen[kind]]->kind != kind) l->seen[kind]++;
  return l->items[l->seen[kind]++];
}

trilha_async_counts loop_counts(const loop *l) {
  trilha_async_counts counts = {0};
  CHECKED(trilha_async_count(l->async, &counts, error));
  return counts;
}

trilha_status loop_try(const loop *l, const char *tipo, int n, const trilha_async_item *parent, trilha_error *error) {
  char payload[64];
  (void)snprintf(payload, sizeof payload, "{\"n\":%d,\"nome\":\"Mariana\"}", n);
  const trilha_publication p = {
      .tipo = trilha_text_of(tipo), .origem = TRILHA_TEXT("D-1"), .payload = trilha_text_of(payload)};
  if (parent == NULL) return trilha_async_publish(l->async, &p, NULL, (uint64_t)n, error);
  const trilha_async_parent from = {.delivery = parent->delivery,
                                    .depth = parent->depth,
                                    .event_id = trilha_text_of(parent->events->event_id),
                                    .correlacao_id = trilha_text_of(parent->events->correlacao_id),
                                    .traceparent = trilha_text_of(parent->traceparent)};
  return trilha_async_publish(l->async, &p, &from, (uint64_t)n, error);
}

const trilha_event *loop_publish(loop *l, const char *tipo, int n, const trilha_async_item *parent) {
  CHECKED(loop_try(l, tipo, n, parent, error));
  const trilha_async_item *done = loop_next(l, TRILHA_ASYNC_PUBLISHED);
  assert_int_equal(done->token, n);
  assert_string_equal(done->result->error.text, "");
  return done->result->event;
}

int64_t loop_subscribe(const loop *l, const char *tipo, const char *colonia, uint64_t token) {
  char nome[32];
  int64_t id = 0;
  (void)snprintf(nome, sizeof nome, "handler%d", (int)token);
  const trilha_subscription s = {
      .tipo = trilha_text_of(tipo), .colonia = trilha_text_of(colonia), .handler_nome = trilha_text_of(nome)};
  CHECKED(trilha_async_subscribe(l->async, &s, token, &id, error));
  return id;
}

void loop_ack(const loop *l, const trilha_async_item *delivery) {
  CHECKED(trilha_async_ack(l->async, delivery->delivery, NULL, error));
}

void loop_fail(const loop *l, const trilha_async_item *delivery, const char *message) {
  const trilha_async_failure failure = {.message = trilha_text_of(message),
                                        .stack = TRILHA_TEXT("at handle (app.js:7:3)")};
  CHECKED(trilha_async_ack(l->async, delivery->delivery, &failure, error));
}

void loop_sql(loop *l, const char *sql) {
  if (l->f->is_postgres) {
    if (l->connection == NULL) l->connection = PQconnectdb(l->f->url);
    PGresult *result = PQexec(l->connection, sql);
    assert_string_equal(PQresultErrorMessage(result), "");
    PQclear(result);
    return;
  }
  sqlite3 *db = l->connection;
  if (db == NULL) assert_int_equal(sqlite3_open(l->f->url + strlen("sqlite:"), &db), SQLITE_OK);
  l->connection = db;
  sqlite3_busy_timeout(db, PATIENCE_MS);
  assert_int_equal(sqlite3_exec(db, strcmp(sql, "BEGIN") == 0 ? "BEGIN IMMEDIATE" : sql, NULL, NULL, NULL), SQLITE_OK);
}

trilha_dead_letters *loop_letter(const loop *l) {
  trilha_dead_letters *letters = NULL;
  CHECKED(trilha_dead_letters_query(l->f->handle, NULL, &letters, error));
  assert_int_equal(letters->count, 1);
  return letters;
}
