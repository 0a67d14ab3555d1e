/* consumer/kafka/survey: asks the brokers where each consumed partition begins and ends, what expires soon, and how
 * long unread records have waited. */
#include "base/error.h"
#include "consumer/kafka/operate.h"
#include "json/json.h"
#include "kafka/client.h"
#include "store/operator.h"

enum { FAILURE_ROW = -1 }; /* in place of a partition: the row has the error of the whole topic */
enum { STEP_S = 5, DATING_MS = 2000, INSPECT_SAVE_MS = 2000 };

/* A position whose next record, if it has one, no survey has dated yet. */
typedef struct undated {
  const char *topic;
  int64_t partition, offset, due_after_us;
  int64_t since_us; /* 0: it has no record */
} undated;

typedef struct survey {
  const trilha_kafka_settings *settings;
  int64_t max_age_s;
  uint64_t topics;      /* one bit for each topic of the settings that must be asked about */
  trilha_buffer json;   /* an array of rows of kafka_partition */
  trilha_error failure; /* the first */
  trilha_buffer undated;
} survey;

/* The settings with the former topics, in which the store has positions too. */
typedef struct choice {
  survey *survey;
  trilha_kafka_settings settings;
  trilha_arena *arena;
  uint64_t former;
} choice;

static trilha_status note_topic(void *user, const trilha_kafka_listed *listed, trilha_error *err) {
  choice *c = user;
  size_t i = 0;
  if (listed->health.checked_seconds >= 0 && listed->health.checked_seconds < c->survey->max_age_s) return TRILHA_OK;
  const trilha_status status = trilha_kafka_settings_add_topic(&c->settings, c->arena, listed->topic, &i, NULL);
  if (status != TRILHA_OK) return status == TRILHA_NO_MEMORY ? trilha_error_no_memory(err) : TRILHA_OK;
  *(i < c->survey->settings->topic_count ? &c->survey->topics : &c->former) |= (uint64_t)1 << i;
  const undated position = {c->settings.topics[i].name, listed->partition, listed->row.last_sequence,
                            listed->due_after_us};
  if (!listed->is_dated) trilha_buffer_append(&c->survey->undated, &position, sizeof position);
  return trilha_buffer_check(&c->survey->undated, err);
}

static void begin_row(survey *s, const char *topic, int64_t part, int64_t first, int64_t end, int64_t expiring) {
  trilha_buffer_add_format(&s->json,
                           "%c{\"topic\":\"%s\",\"part\":%lld,\"first_offset\":%lld,\"end_offset\":%lld,"
                           "\"expiring_offset\":%lld",
                           s->json.size == 0 ? '[' : ',', topic, (long long)part, (long long)first, (long long)end,
                           (long long)expiring);
}

static void add_failure(survey *s, const char *topic, int64_t part, const trilha_error *error) {
  const trilha_text text = trilha_text_of(error->text);
  trilha_error_copy(&s->failure, error);
  begin_row(s, topic, part, 0, 0, 0);
  trilha_buffer_add_format(&s->json, ",\"code\":\"%s\",\"reason\":", error->code);
  trilha_json_write_string(&s->json, trilha_utf8_valid(text.data, text.size) ? text : trilha_text_of(error->code));
  trilha_buffer_add_char(&s->json, '}');
}

/* Asks for the offsets at ever earlier times, which needs no right to read records. An age is a lower bound: the
 * steps grow by a third, and a failed request ends the search. `before` has space for each partition's offset. */
static void date_unread(survey *s, trilha_kafka_client *admin, const trilha_kafka_topic *t, const int64_t *end,
                        int64_t *before, rd_kafka_resp_err_t *faults) {
  undated *positions = (undated *)(void *)s->undated.data;
  const int64_t now_us = trilha_clock_wall_us();
  const trilha_deadline deadline = trilha_deadline_in_ms(DATING_MS);
  memcpy(before, end, (size_t)t->partitions * sizeof *before);
  for (int64_t at_us = now_us, age_s = STEP_S;; age_s += age_s / 3 > STEP_S ? age_s / 3 : STEP_S) {
    const int64_t earlier_us = now_us - age_s * 1000000;
    bool goes_on = false;
    for (size_t i = 0; i < s->undated.size / sizeof *positions; i++) {
      undated *p = &positions[i];
      if (strcmp(p->topic, t->name) != 0 || p->partition >= t->partitions || faults[p->partition] != 0 ||
          p->offset >= before[p->partition])
        continue;
      if (p->since_us == 0 || at_us >= p->due_after_us) p->since_us = at_us;
      goes_on |= earlier_us >= p->due_after_us;
    }
    at_us = earlier_us;
    if (!goes_on || trilha_deadline_passed(deadline) ||
        trilha_kafka_topic_offsets(admin, t, at_us / 1000, before, faults, NULL) != TRILHA_OK)
      return;
  }
}

static void add_unread(survey *s, const char *topic, int64_t partition) {
  const undated *positions = (const undated *)(void *)s->undated.data;
  const char *comma = "";
  trilha_buffer_add_string(&s->json, ",\"unread\":{");
  for (size_t i = 0; i < s->undated.size / sizeof *positions; i++) {
    const undated *p = &positions[i];
    if (p->since_us == 0 || p->partition != partition || strcmp(p->topic, topic) != 0) continue;
    trilha_buffer_add_format(&s->json, "%s\"%lld\":%lld", comma, (long long)p->offset, (long long)p->since_us);
    comma = ",";
  }
  trilha_buffer_add_char(&s->json, '}');
}

/* A record expires soon in the last quarter of retention.ms. Where size limits the topic, or the login may not read
 * its configuration, that is the oldest quarter of a partition from which records have been deleted. */
static trilha_status add_topic(survey *s, trilha_kafka_client *admin, const trilha_kafka_topic *t, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  int64_t *first = trilha_arena_array(&arena, 4 * (size_t)t->partitions, sizeof *first);
  rd_kafka_resp_err_t *faults = trilha_arena_array(&arena, (size_t)t->partitions, sizeof *faults);
  if (first == NULL || faults == NULL) return trilha_error_no_memory(err);
  int64_t *end = first + t->partitions, *aged = end + t->partitions;
  const int64_t aged_ms = trilha_clock_wall_us() / 1000 - t->retention_ms / 4 * 3;
  trilha_status status = trilha_kafka_topic_offsets(admin, t, RD_KAFKA_OFFSET_BEGINNING, first, faults, err);
  if (status == TRILHA_OK && t->retention_ms > 0 && aged_ms > 0)
    status = trilha_kafka_topic_offsets(admin, t, aged_ms, aged, faults, err);
  if (status == TRILHA_OK) status = trilha_kafka_topic_offsets(admin, t, RD_KAFKA_OFFSET_END, end, faults, err);
  if (status == TRILHA_OK) date_unread(s, admin, t, end, aged + t->partitions, faults);
  for (int64_t i = 0; status == TRILHA_OK && i < t->partitions; i++) {
    trilha_error fault = {0};
    if (trilha_kafka_partition_status(t->name, i, faults[i], &fault) != TRILHA_OK) {
      add_failure(s, t->name, i, &fault);
      continue;
    }
    const int64_t by_size = t->retention_bytes >= 0 && first[i] > 0 ? first[i] + (end[i] - first[i]) / 4 : 0;
    begin_row(s, t->name, i, first[i], end[i], aged[i] > by_size ? aged[i] : by_size);
    add_unread(s, t->name, i);
    trilha_buffer_add_char(&s->json, '}');
  }
  return status;
}

/* Leaves s->json empty if there is nothing to ask. A failure of the brokers is a result, and no error. A former
 * topic may have been deleted for good, so it is no reason to ask, and no failure if it is missing. */
static trilha_status ask(trilha_store *store, survey *s, trilha_text colonia, trilha_error *err) {
  TRILHA_ARENA_SCOPED arena = {0};
  choice c = {s, *s->settings, &arena};
  const trilha_status status = trilha_kafka_list_positions(store, colonia, (trilha_text){0}, note_topic, &c, err);
  if (status != TRILHA_OK || s->topics == 0) return status;
  trilha_kafka_topic topics[TRILHA_KAFKA_TOPICS_MAX] = {0};
  trilha_kafka_client admin = {.settings = &c.settings};
  trilha_error of_all = {0};
  const bool described = trilha_kafka_admin_open(&admin, &of_all) == TRILHA_OK &&
                         trilha_kafka_describe(&admin, topics, &of_all) == TRILHA_OK;
  for (size_t i = 0; i < c.settings.topic_count; i++) {
    trilha_error error = of_all;
    if ((s->topics >> i & 1) == 0 && ((c.former >> i & 1) == 0 || topics[i].partitions == 0)) continue;
    if (!described || error.status != TRILHA_OK || add_topic(s, &admin, &topics[i], &error) != TRILHA_OK)
      add_failure(s, c.settings.topics[i].name, FAILURE_ROW, &error);
    if (strcmp(error.code, "KAFKA_UNAVAILABLE") == 0)
      of_all = error; /* do not wait for the cluster once for each topic */
  }
  trilha_kafka_client_close(&admin);
  trilha_buffer_add_char(&s->json, ']');
  return trilha_buffer_check(&s->json, err);
}

static void survey_done(survey *s) {
  trilha_buffer_done(&s->json);
  trilha_buffer_done(&s->undated);
}

static trilha_status save(trilha_store *store, const survey *s, const trilha_deadline *deadline, trilha_error *err) {
  const trilha_sql_kafka_note_survey_params params = {.survey = trilha_buffer_text(&s->json)};
  trilha_statement_call call = trilha_sql_kafka_note_survey(&params);
  call.deadline = deadline;
  return s->json.size == 0 ? TRILHA_OK : trilha_statement_on_log(store, call, err);
}

trilha_status trilha_kafka_refresh(trilha_store *store, const trilha_kafka_settings *settings, trilha_error *err) {
  survey s = {.settings = settings};
  trilha_status status = ask(store, &s, (trilha_text){0}, err);
  if (status == TRILHA_OK) status = save(store, &s, NULL, err);
  survey_done(&s);
  return status == TRILHA_OK ? trilha_error_copy(err, &s.failure) : status;
}

/* A role that may only read, a read replica or a locked store cannot store the survey and compares with it all the
 * same. */
trilha_status trilha_kafka_inspect(trilha_store *store, const trilha_kafka_settings *settings, trilha_text colonia,
                                   int64_t max_age_s, trilha_consumer_states **ret_states, trilha_error *err) {
  survey s = {.settings = settings, .max_age_s = max_age_s};
  trilha_error unsaved = {0};
  trilha_status status = settings == NULL ? TRILHA_OK : ask(store, &s, colonia, err);
  if (status == TRILHA_OK) {
    const trilha_deadline deadline = trilha_deadline_in_ms(INSPECT_SAVE_MS);
    const trilha_text own =
        save(store, &s, &deadline, &unsaved) == TRILHA_OK ? (trilha_text){0} : trilha_buffer_text(&s.json);
    status = trilha_consumer_states_of_kafka(store, colonia, own, ret_states, err);
  }
  survey_done(&s);
  return status;
}
