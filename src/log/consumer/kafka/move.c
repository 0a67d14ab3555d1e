/* consumer/kafka/move: moves a group's position in one partition, or in all partitions of a topic, or removes it. */
#include "base/error.h"
#include "base/moment.h"
#include "base/position_name.h"
#include "consumer/kafka/operate.h"
#include "json/json.h"
#include "kafka/client.h"
#include "kafka/cloudevent.h"
#include "store/operator.h"

typedef struct move {
  const trilha_kafka_move_options *options;
  trilha_arena arena;
  trilha_kafka_settings settings; /* a shallow copy that lists the topic, which may be a former one */
  trilha_text topic_name;
  int64_t partition; /* -1: all */
  int64_t offset;    /* that was asked for; -1: `which` names it */
  int64_t which;     /* as for trilha_kafka_topic_offsets() */
  trilha_text grupo;
  bool ambiguous;
  bool stays;          /* each partition keeps its position, which accepts the topic as it is */
  bool forgets;        /* the positions are removed */
  trilha_buffer found; /* with `forgets`: of trilha_kafka_moved */
  trilha_kafka_topic topic;
  int64_t *previous, *first, *end, *next; /* by partition */
} move;

/* -1: the text is no whole number. */
static int64_t whole_number(trilha_text text) {
  const int64_t number = trilha_kafka_number(text);
  return number == 0 && !trilha_text_is(text, "0") ? -1 : number;
}

static trilha_status parse(move *m, trilha_error *err) {
  const trilha_position_name name = trilha_position_name_parse(m->options->tipo);
  const trilha_text to = m->options->to;
  if (name.topic.size == 0 || name.partition == TRILHA_INVALID_PARTITION)
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                            "the type must be kafka:TOPIC/PARTITION, or kafka:TOPIC for all partitions");
  m->topic_name = name.topic;
  m->partition = name.partition;
  m->offset = whole_number(to);
  m->which = trilha_text_is(to, "start") ? RD_KAFKA_OFFSET_BEGINNING : RD_KAFKA_OFFSET_END;
  if (m->offset >= 0 && m->partition < 0)
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                            "an offset belongs to one partition: give the type as kafka:TOPIC/PARTITION");
  m->forgets = trilha_text_is(to, "forget");
  m->stays = trilha_text_is(to, "current");
  if (m->offset >= 0 || m->forgets || m->stays || trilha_text_is(to, "start") || trilha_text_is(to, "end"))
    return TRILHA_OK;
  int64_t us = 0;
  if (!trilha_moment_parse(to, trilha_clock_wall_us(), &us))
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                            "the position must be start, end, current, forget, an offset, or %s",
                            trilha_moment_expected(to));
  m->which = us > 0 ? (us + 999) / 1000 : RD_KAFKA_OFFSET_BEGINNING;
  return TRILHA_OK;
}

/* Groups come in order, so the one without a name is first. */
static trilha_status choose_group(void *user, const trilha_kafka_listed *listed, trilha_error *err) {
  move *m = user;
  const trilha_text grupo = listed->row.grupo, wanted = m->options->grupo;
  if (!trilha_text_equal(listed->topic, m->topic_name) || (wanted.data != NULL && !trilha_text_equal(wanted, grupo)))
    return TRILHA_OK;
  if (m->grupo.data != NULL) {
    m->ambiguous |= m->grupo.size > 0 && !trilha_text_equal(m->grupo, grupo);
    return TRILHA_OK;
  }
  m->grupo = (trilha_text){trilha_arena_copy(&m->arena, grupo), grupo.size};
  return m->grupo.data != NULL ? TRILHA_OK : trilha_error_no_memory(err);
}

static trilha_status note_previous(void *user, const trilha_kafka_listed *listed, trilha_error *err) {
  move *m = user;
  if (trilha_text_equal(listed->topic, m->topic_name) && trilha_text_equal(listed->row.grupo, m->grupo) &&
      listed->partition < m->topic.partitions)
    m->previous[listed->partition] = listed->row.last_sequence;
  return TRILHA_OK;
}

static trilha_status find_group(trilha_store *store, move *m, trilha_error *err) {
  const trilha_status status =
      trilha_kafka_list_positions(store, m->options->colonia, (trilha_text){0}, choose_group, m, err);
  if (status != TRILHA_OK) return status;
  if (m->ambiguous)
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                            "several groups of the colony read this topic: name one of those that 'trilha kafka lag' "
                            "shows, with --group");
  if (m->grupo.data != NULL) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                          "this colony and group never consumed the topic; 'trilha kafka lag' shows the positions");
}

static trilha_status ask(trilha_kafka_client *admin, move *m, trilha_error *err) {
  trilha_kafka_topic topics[TRILHA_KAFKA_TOPICS_MAX] = {0};
  size_t at = 0;
  m->settings = *admin->settings;
  admin->settings = &m->settings;
  trilha_status status = trilha_kafka_settings_add_topic(&m->settings, &m->arena, m->topic_name, &at, err);
  if (status == TRILHA_OK) status = trilha_kafka_admin_open(admin, err);
  if (status == TRILHA_OK) status = trilha_kafka_describe(admin, topics, err);
  if (status != TRILHA_OK) return status;
  m->topic = topics[at];
  const size_t count = (size_t)m->topic.partitions;
  rd_kafka_resp_err_t *faults = trilha_arena_array(&m->arena, count, sizeof *faults);
  if (faults == NULL || (m->previous = trilha_arena_array(&m->arena, 4 * count, sizeof *m->previous)) == NULL)
    return trilha_error_no_memory(err);
  m->first = m->previous + count;
  m->end = m->first + count;
  m->next = m->end + count;
  status = trilha_kafka_topic_offsets(admin, &m->topic, RD_KAFKA_OFFSET_BEGINNING, m->first, faults, err);
  if (status == TRILHA_OK) status = trilha_kafka_topic_offsets(admin, &m->topic, m->which, m->next, faults, err);
  if (status == TRILHA_OK)
    status = trilha_kafka_topic_offsets(admin, &m->topic, RD_KAFKA_OFFSET_END, m->end, faults, err);
  for (int64_t i = 0; status == TRILHA_OK && i < m->topic.partitions; i++)
    if (m->partition < 0 || m->partition == i) status = trilha_kafka_partition_status(m->topic.name, i, faults[i], err);
  if (status != TRILHA_OK) return status;
  m->forgets = m->partition >= m->topic.partitions; /* a topic that was recreated with fewer has nowhere to move to */
  if (m->offset < 0 || m->forgets) return TRILHA_OK;
  m->next[m->partition] = m->offset;
  if (m->offset >= m->first[m->partition] && m->offset <= m->end[m->partition]) return TRILHA_OK;
  return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                          "the partition has no offset %lld: choose one from %lld to %lld, or start or end",
                          (long long)m->offset, (long long)m->first[m->partition], (long long)m->end[m->partition]);
}

/* Adds the partition to the audit row's metadata, which is a JSON object with members. The store adds the previous
 * offset. */
static trilha_status store_one(trilha_store *store, const move *m, trilha_audit_row audit, trilha_kafka_moved *moved,
                               trilha_error *err) {
  TRILHA_BUFFER_SCOPED metadata = {0};
  trilha_buffer_add_format(&metadata, "{\"tipo\":\"kafka:%s/%lld\",\"last_sequence\":\"%lld\",\"grupo\":", moved->topic,
                           (long long)moved->partition, (long long)moved->offset);
  trilha_json_write_string(&metadata, m->grupo);
  trilha_buffer_add_char(&metadata, ',');
  trilha_buffer_append(&metadata, audit.metadata.data + 1, audit.metadata.size - 1);
  audit.metadata = trilha_buffer_text(&metadata);
  const trilha_kafka_partition partition = {.colonia = m->options->colonia,
                                            .grupo = m->grupo,
                                            .topic = trilha_text_of(moved->topic),
                                            .number = moved->partition};
  const trilha_sql_kafka_forget_params forgotten = {.partition = partition, .audit = audit};
  const trilha_sql_kafka_move_params target = {.partition = partition,
                                               .offset = moved->offset,
                                               .end_offset = m->forgets ? 0 : m->end[moved->partition],
                                               .audit = audit};
  const trilha_statement_call call =
      m->forgets ? trilha_sql_kafka_forget(&forgotten) : trilha_sql_kafka_move_into(&target, &moved->previous_offset);
  const trilha_status status = trilha_buffer_check(&metadata, err);
  return status == TRILHA_OK ? trilha_statement_on_log(store, call, err) : status;
}

static trilha_status note_forgotten(void *user, const trilha_kafka_listed *listed, trilha_error *err) {
  move *m = user;
  if (!trilha_text_equal(listed->topic, m->topic_name) || !trilha_text_equal(listed->row.grupo, m->grupo) ||
      (m->partition >= 0 && m->partition != listed->partition))
    return TRILHA_OK;
  if (listed->row.live)
    return trilha_error_set(err, TRILHA_INVALID, "KAFKA_POSITION_INVALID",
                            "a consumer holds partition %lld; stop the group before you remove its position",
                            (long long)listed->partition);
  const trilha_kafka_moved moved = {.grupo = m->grupo.data,
                                    .topic = trilha_arena_copy(&m->arena, m->topic_name),
                                    .partition = listed->partition,
                                    .previous_offset = listed->row.last_sequence,
                                    .offset = -1,
                                    .skipped = listed->row.lag_events + listed->health.waiting_records};
  trilha_buffer_append(&m->found, &moved, sizeof moved);
  return moved.topic == NULL ? trilha_error_no_memory(err) : trilha_buffer_check(&m->found, err);
}

/* Does not need the brokers, which may no longer have the topic. */
static trilha_status forget(trilha_store *store, move *m, const trilha_audit_row *audit, trilha_kafka_moved_visit visit,
                            void *user, trilha_error *err) {
  trilha_status status =
      trilha_kafka_list_positions(store, m->options->colonia, (trilha_text){0}, note_forgotten, m, err);
  if (status == TRILHA_OK && m->found.size == 0 && m->topic.partitions > 0)
    status = trilha_error_set(err, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND", "%s has only the partitions 0 to %lld",
                              m->topic.name, (long long)m->topic.partitions - 1);
  else if (status == TRILHA_OK && m->found.size == 0)
    status = trilha_error_set(err, TRILHA_NOT_FOUND, "CURSOR_NOT_FOUND",
                              "the group has no position in partition %lld; 'trilha kafka lag' shows the positions",
                              (long long)m->partition);
  trilha_kafka_moved *moved = (trilha_kafka_moved *)(void *)m->found.data;
  for (size_t i = 0; status == TRILHA_OK && i < m->found.size / sizeof *moved; i++) {
    if (!m->options->dry_run) status = store_one(store, m, *audit, &moved[i], err);
    if (status == TRILHA_OK && visit != NULL) status = visit(user, &moved[i]);
  }
  trilha_buffer_done(&m->found);
  return status;
}

trilha_status trilha_kafka_reposition(trilha_store *store, const trilha_kafka_settings *settings,
                                      const trilha_kafka_move_options *options, const trilha_audit_row *audit,
                                      trilha_kafka_moved_visit visit, void *user, trilha_error *err) {
  move m = {.options = options};
  trilha_kafka_client admin = {.settings = settings};
  trilha_status status = parse(&m, err);
  if (status == TRILHA_OK) status = find_group(store, &m, err);
  if (status == TRILHA_OK && !m.forgets) status = ask(&admin, &m, err);
  trilha_kafka_client_close(&admin);
  if (status == TRILHA_OK)
    status = m.forgets ? forget(store, &m, audit, visit, user, err)
                       : trilha_kafka_list_positions(store, options->colonia, (trilha_text){0}, note_previous, &m, err);
  for (int64_t i = 0; status == TRILHA_OK && !m.forgets && i < m.topic.partitions; i++) {
    if (m.partition >= 0 && m.partition != i) continue;
    if (m.stays && m.previous[i] < m.end[i]) m.next[i] = m.previous[i];
    trilha_kafka_moved moved = {.grupo = m.grupo.data,
                                .topic = m.topic.name,
                                .partition = i,
                                .previous_offset = m.previous[i],
                                .offset = m.next[i]};
    if (!options->dry_run) status = store_one(store, &m, *audit, &moved, err);
    const int64_t from = moved.previous_offset < m.end[i] ? moved.previous_offset : m.end[i];
    *(moved.offset > from ? &moved.skipped : &moved.repeated) =
        moved.offset > from ? moved.offset - from : from - moved.offset;
    if (status == TRILHA_OK && visit != NULL) status = visit(user, &moved);
  }
  trilha_arena_done(&m.arena);
  return status;
}
