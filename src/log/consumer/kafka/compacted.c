/* consumer/kafka/compacted: keeps in the store which topics are compacted, so that every health check can report it. */
#include "base/error.h"
#include "consumer/kafka/operate.h"
#include "kafka/client.h"
#include "store/operator.h"

void trilha_kafka_note_compacted(trilha_store *store, const trilha_kafka_settings *settings,
                                 const uint64_t *compacted) {
  TRILHA_BUFFER_SCOPED json = {0};
  trilha_error ignored = {0};
  for (size_t i = 0; i < settings->topic_count; i++) {
    const bool loses = compacted != NULL && (*compacted >> i & 1) != 0 && !settings->topics[i].compacted;
    const char *answer = compacted == NULL ? "null" : loses ? "true" : "false";
    trilha_buffer_add_format(&json, "%c\"%s\":%s", i == 0 ? '{' : ',', settings->topics[i].name, answer);
  }
  trilha_buffer_add_char(&json, '}');
  const trilha_sql_kafka_note_topics_params params = {.topics = trilha_buffer_text(&json)};
  const trilha_statement_call call = trilha_sql_kafka_note_topics(&params);
  if (json.failed == TRILHA_OK) (void)!trilha_statement_on_log(store, call, &ignored);
}

typedef struct stored {
  const trilha_kafka_settings *settings;
  int64_t max_age_s;
  size_t current;      /* topics of the settings with an answer that is young enough */
  trilha_buffer names; /* of the compacted ones, each terminated */
} stored;

static trilha_status take_topic(void *user, const trilha_sql_kafka_topics_row *row, trilha_error *err) {
  stored *s = user;
  for (size_t i = 0; s->settings != NULL && i < s->settings->topic_count; i++)
    s->current += row->age_s < s->max_age_s && trilha_text_is(row->topic, s->settings->topics[i].name);
  if (!row->compacted) return TRILHA_OK;
  trilha_buffer_add_text(&s->names, row->topic);
  trilha_buffer_add_char(&s->names, '\0');
  return TRILHA_OK;
}

/* The stored answer stands if the brokers give none. */
static void ask(trilha_store *store, stored *s) {
  trilha_kafka_topic topics[TRILHA_KAFKA_TOPICS_MAX] = {0};
  trilha_error ignored = {0};
  const bool answered = trilha_kafka_require_topics(s->settings, 0, topics, &ignored) == TRILHA_OK;
  const uint64_t compacted = trilha_kafka_find_compacted(s->settings, topics, 0, NULL);
  trilha_kafka_note_compacted(store, s->settings, answered ? &compacted : NULL);
  if (!answered) return;
  trilha_buffer_clear(&s->names);
  for (size_t i = 0; i < s->settings->topic_count; i++)
    if (topics[i].compacted && !topics[i].declared_compacted)
      trilha_buffer_append(&s->names, topics[i].name, strlen(topics[i].name) + 1);
}

trilha_status trilha_kafka_list_compacted(trilha_store *store, const trilha_kafka_settings *settings, int64_t max_age_s,
                                          trilha_kafka_name_visit visit, void *user, trilha_error *err) {
  stored s = {settings, max_age_s};
  const trilha_statement_call call = trilha_sql_kafka_topics(take_topic, &s);
  trilha_status status = trilha_statement_on_log(store, call, err);
  if (status == TRILHA_OK && settings != NULL && max_age_s >= 0 && s.current < settings->topic_count) ask(store, &s);
  if (status == TRILHA_OK) status = trilha_buffer_check(&s.names, err);
  for (size_t at = 0; status == TRILHA_OK && at < s.names.size; at += strlen(s.names.data + at) + 1)
    status = visit(user, s.names.data + at);
  trilha_buffer_done(&s.names);
  return status;
}
