/* store/postgres/questions: asks the watcher's questions about the log and all outboxes in one round trip. */
#include <string.h>

#include "pool.h"
#include "store/postgres/outbox/outbox.h"

/* A locked table must not delay the wake-ups for the others, nor the listener's notifications. */
enum { LOCK_MS = 20, STATEMENT_MS = 2000 };

static void add_questions(trilha_pg_parameters *p, const trilha_question *questions, size_t count) {
  static const char *const kinds[] = {[TRILHA_QUESTION_EVENTS] = "events", [TRILHA_QUESTION_REQUEST] = "request",
                                      [TRILHA_QUESTION_PAUSE] = "pause",   [TRILHA_QUESTION_RETRIES] = "retries",
                                      [TRILHA_QUESTION_LANES] = "lanes",   [TRILHA_QUESTION_DELAYED] = "delayed"};
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(p, trilha_text_of(kinds[questions[i].kind]));
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(p, questions[i].name);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_text(p, questions[i].group);
  trilha_pg_array_end(p);
  trilha_pg_array_begin(p, TRILHA_PG_INT8, count);
  for (size_t i = 0; i < count; i++) trilha_pg_element_i64(p, questions[i].number);
  trilha_pg_array_end(p);
}

/* Each schema has its own function, which picks its questions by the last parameter. */
static void write_query(trilha_buffer *sql, trilha_pg_parameters *p, const trilha_question *questions, size_t count) {
  char prefix[TRILHA_OUTBOX_PREFIX_SIZE] = "";
  trilha_pg_array_begin(p, TRILHA_PG_TEXT, count);
  for (size_t i = 0; i < count; i++) {
    const char *outbox = questions[i].outbox;
    if (outbox != NULL) trilha_pg_outbox_prefix(outbox, prefix);
    trilha_pg_element_text(p, trilha_text_of(outbox == NULL ? NULL : prefix));
    if (i > 0 && trilha_is_same_outbox(questions[i - 1].outbox, outbox)) continue;
    while (sql->size > 0 && sql->data[sql->size - 1] != ')') sql->size--; /* the semicolon */
    if (i > 0) trilha_buffer_add_string(sql, " UNION ALL ");
    trilha_outbox_sql(
        sql, outbox == NULL ? trilha_sql_postgres_watcher_answers : trilha_sql_postgres_outbox_watcher_answers, prefix);
  }
  trilha_pg_array_end(p);
}

void trilha_pg_polls_done(trilha_pg_polls *polls) {
  trilha_buffer_done(&polls->prepared);
  trilha_buffer_done(&polls->last);
}

/* An idle process repeats one text, whose planning is a large part of its cost. Returns the number under which that
 * text is prepared, or TRILHA_PG_VARIANTS_MAX. A busy outbox is also polled alone, which is cheap and ends no series.
 */
static unsigned variant_of(trilha_pg_polls *polls, const trilha_buffer *sql) {
  enum { REPEATS_TO_PREPARE = 10 };
  unsigned variant = 0;
  if (sql->data == NULL || strstr(sql->data, " UNION ALL ") == NULL) return TRILHA_PG_VARIANTS_MAX;
  for (size_t at = 0; at < polls->prepared.size; at += strlen(polls->prepared.data + at) + 1, variant++)
    if (strcmp(polls->prepared.data + at, sql->data) == 0) return variant;
  if (!trilha_text_equal(trilha_buffer_text(&polls->last), trilha_buffer_text(sql))) {
    trilha_buffer_clear(&polls->last);
    trilha_buffer_append(&polls->last, sql->data, sql->size);
    polls->repeats = 0;
  }
  if (++polls->repeats < REPEATS_TO_PREPARE || variant == TRILHA_PG_VARIANTS_MAX) return TRILHA_PG_VARIANTS_MAX;
  trilha_buffer_append(&polls->prepared, sql->data, sql->size + 1);
  return polls->prepared.failed == TRILHA_OK ? variant : TRILHA_PG_VARIANTS_MAX;
}

trilha_status trilha_pg_ask_questions(trilha_pg_connection *c, trilha_pg_polls *polls, trilha_question *questions,
                                      size_t count, trilha_error *err) {
  enum { ANSWERS = 2, STEPS = 4 };
  TRILHA_PG_PARAMETERS_SCOPED settings;
  TRILHA_PG_PARAMETERS_SCOPED p;
  TRILHA_BUFFER_SCOPED sql = {0};
  trilha_pg_parameters_init(&settings);
  trilha_pg_parameters_init(&p);
  trilha_pg_add_i64(&settings, STATEMENT_MS);
  trilha_pg_add_i64(&settings, LOCK_MS);
  trilha_pg_add_text(&settings, trilha_text_of(trilha_pg_plan_mode(false)));
  add_questions(&p, questions, count);
  write_query(&sql, &p, questions, count);
  trilha_status status = trilha_buffer_check(&sql, err);
  if (status != TRILHA_OK) return status;
  const unsigned variant = variant_of(polls, &sql);
  const trilha_pg_step steps[STEPS] = {{.sql = trilha_sql_postgres_transaction_begin_read},
                                       {.sql = trilha_sql_postgres_transaction_settings, .parameters = &settings},
                                       {.sql = sql.data,
                                        .parameters = &p,
                                        .made_from = trilha_sql_postgres_outbox_watcher_answers,
                                        .variant = variant,
                                        .once = variant == TRILHA_PG_VARIANTS_MAX},
                                       {.sql = trilha_sql_postgres_transaction_commit}};
  PGresult *results[STEPS] = {NULL};
  trilha_pg_reach reach;
  status = trilha_pg_run(c, steps, STEPS, trilha_deadline_in_ms(STATEMENT_MS), results, &reach, err);
  for (int row = 0; status == TRILHA_OK && row < PQntuples(results[ANSWERS]); row++) {
    const size_t i = (size_t)trilha_pg_get_i64(results[ANSWERS], row, 0) - 1;
    if (i >= count) continue;
    questions[i].yes = trilha_pg_get_bool(results[ANSWERS], row, 1);
    questions[i].spent_us = trilha_pg_get_i64(results[ANSWERS], row, 2);
  }
  for (size_t i = 0; i < STEPS; i++) trilha_pg_clear(&results[i]);
  return status;
}
