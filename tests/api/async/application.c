/* tests/api/async/application: see application.h. */
#include "async/application.h"

#include <stdio.h>

enum { TEXT_SIZE = 2048 };

static const char *requote(char *json) {
  for (char *at = json; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return json;
}

int app_setup(void **state) {
  const trilha_async_options options = {.diagnostics = true, .level = TRILHA_INFO, .explicit_begin = true};
  if (loop_setup(state) != 0) return -1;
  application *a = calloc(1, sizeof *a);
  if (a == NULL) return -1;
  a->l = *state;
  *state = a;
  trilha_close(a->l->f->handle); /* only relays keep the database open */
  a->l->f->handle = NULL;
  (void)snprintf(a->url, sizeof a->url, "%s", a->l->f->url);
  CHECKED(trilha_async_open_without_log(&options, &a->l->async, error));
  return 0;
}

int app_teardown(void **state) {
  application *a = *state;
  trilha_async_close(a->l->async);
  a->l->async = NULL;
  if (a->role[0] != '\0') app_sql(a, "DROP OWNED BY %s; DROP ROLE %s", a->role, a->role);
  *state = a->l;
  trilha_free(a->result);
  free(a);
  return loop_teardown(state);
}

void app_install(const application *a, const char *destination) {
  trilha_outbox *outbox = trilha_producer_outbox(a->l->f);
  CHECKED(trilha_outbox_install(outbox, false, NULL, NULL, error));
  CHECKED(trilha_outbox_route_add(outbox, TRILHA_TEXT("*"), trilha_text_of(destination), error));
  trilha_outbox_close(outbox);
}

trilha_enqueued app_enqueue(const application *a, const char *key) {
  trilha_producer p = trilha_producer_open(a->l->f, false);
  const trilha_enqueued enqueued = trilha_producer_say(&p, "acme", key);
  trilha_producer_close(&p);
  return enqueued;
}

void app_sql(const application *a, const char *format, ...) {
  char sql[TEXT_SIZE];
  va_list arguments;
  va_start(arguments, format);
  (void)vsnprintf(sql, sizeof sql, format, arguments);
  va_end(arguments);
  trilha_producer p = trilha_producer_open(a->l->f, false);
  trilha_producer_run(&p, sql);
  trilha_producer_close(&p);
}

int64_t app_count(const application *a, const char *sql) {
  trilha_producer p = trilha_producer_open(a->l->f, false);
  const int64_t count = trilha_producer_count(&p, sql);
  trilha_producer_close(&p);
  return count;
}

void app_use_login(application *a, const char *duty) {
  if (a->role[0] == '\0') {
    const char *host = strstr(a->l->f->url, "://") + 3, *at = strchr(host, '@');
    (void)snprintf(a->role, sizeof a->role, "application_%lld", (long long)app_count(a, "SELECT txid_current()"));
    app_sql(a, "CREATE ROLE %s LOGIN PASSWORD 'pw'", a->role);
    (void)snprintf(a->url, sizeof a->url, "postgresql://%s:pw@%s", a->role, at == NULL ? host : at + 1);
  }
  CHECKED(trilha_producer_grant(a->l->f, a->role, duty, error));
}

trilha_status app_try_start(const application *a, uint64_t token, const char *more, int64_t *ret_id,
                            trilha_error *error) {
  char json[TEXT_SIZE];
  (void)snprintf(json, sizeof json, "{'url':'%s','schema':'billing'%s%s}", a->url,
                 strstr(more, "'destinations'") == NULL ? ",'destinations':['erp']" : "", more);
  return trilha_async_start_relay(a->l->async, requote(json), token, ret_id, error);
}

int64_t app_start(const application *a, uint64_t token, const char *more) {
  int64_t id = 0;
  CHECKED(app_try_start(a, token, more, &id, error));
  return id;
}

trilha_status app_try_job(application *a, const char *job, const char *more, trilha_error *error) {
  char json[TEXT_SIZE];
  (void)snprintf(json, sizeof json, "{'url':'%s','schema':'billing'%s}", a->url, more);
  trilha_free(a->result);
  a->result = NULL;
  return trilha_async_call(a->l->async, job, requote(json), NULL, NULL, &a->result, error);
}

static bool contains(const char *json, const char *part) {
  char wanted[TEXT_SIZE];
  (void)snprintf(wanted, sizeof wanted, "%s", part);
  return json != NULL && strstr(json, requote(wanted)) != NULL;
}

bool app_result_has(const application *a, const char *part) {
  return contains(a->result, part);
}

void app_expect(application *a, const char *job, const char *more, const char *part) {
  CHECKED(app_try_job(a, job, more, error));
  if (!app_result_has(a, part)) assert_string_equal(a->result, part);
}

bool app_health_has(application *a, const char *part) {
  CHECKED(app_try_job(a, "checkHealth", "", error));
  return app_result_has(a, part);
}

void app_await_log(const application *a, const char *name, const char *part) {
  for (bool found = false; !found;) {
    const trilha_diagnostic *diagnostic = loop_next(a->l, TRILHA_ASYNC_DIAGNOSTIC)->diagnostic;
    char *json = trilha_diagnostic_to_json(diagnostic);
    print_message("# %s\n", json);
    found = strcmp(diagnostic->name, name) == 0 && contains(json, part);
    trilha_free(json);
  }
}

void app_await_idle(application *a) {
  WAIT_UNTIL(app_try_job(a, "listLanes", "", NULL) == TRILHA_OK && strcmp(a->result, "[]") == 0);
}

trilha_enqueued app_deliver(application *a, const char *key) {
  const trilha_enqueued enqueued = app_enqueue(a, key);
  const trilha_async_item *delivery = loop_next(a->l, TRILHA_ASYNC_DELIVERY);
  assert_string_equal(delivery->envelope->message_id.data, enqueued.message_id);
  loop_ack(a->l, delivery);
  app_await_idle(a);
  return enqueued;
}

void app_fail(const application *a, const trilha_async_item *delivery, trilha_async_failure failure) {
  CHECKED(trilha_async_ack(a->l->async, delivery->delivery, &failure, error));
}
