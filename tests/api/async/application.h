/* tests/api/async/application: an application that hosts relays of the outbox `billing`.
 *
 * JSON is written with ' for ". `more` is empty, or further members after a comma. */
#ifndef TRILHA_TESTS_ASYNC_APPLICATION_H
#define TRILHA_TESTS_ASYNC_APPLICATION_H

#include "async/loop.h"
#include "outbox/producer.h"

typedef struct application {
  loop *l;
  char url[640]; /* of its relays and jobs */
  char role[64]; /* of app_use_login() */
  char *result;  /* of the last job */
} application;

/* *state is an application with an open handle, and no outbox yet. */
int app_setup(void **state);
int app_teardown(void **state);
#define APP_TEST(test) cmocka_unit_test_setup_teardown(test, app_setup, app_teardown)

/* These act as the database's owner. */
void app_install(const application *a, const char *destination);
trilha_enqueued app_enqueue(const application *a, const char *key);
void app_sql(const application *a, const char *format, ...) TRILHA_PRINTF(2, 3);
int64_t app_count(const application *a, const char *sql);
/* PostgreSQL: from now on, relays and jobs use a login of their own, which gets this duty. */
void app_use_login(application *a, const char *duty);

trilha_status app_try_start(const application *a, uint64_t token, const char *more, int64_t *ret_id,
                            trilha_error *error);
/* Starts a relay of the destination `erp`, unless `more` names others. */
int64_t app_start(const application *a, uint64_t token, const char *more);
trilha_status app_try_job(application *a, const char *job, const char *more, trilha_error *error);
bool app_result_has(const application *a, const char *part);
void app_expect(application *a, const char *job, const char *more, const char *part);
bool app_health_has(application *a, const char *part);
/* Waits for a diagnostic that contains `part`. */
void app_await_log(const application *a, const char *name, const char *part);
/* Enqueues a message, acknowledges it, and waits until no lane has work. */
trilha_enqueued app_deliver(application *a, const char *key);
void app_await_idle(application *a);
void app_fail(const application *a, const trilha_async_item *delivery, trilha_async_failure failure);

#endif
