/* consumer/kafka/standby: admits a member to its group only beside members that have the same types and the same store.
 *
 * Each member holds a lease from before it joins until after it has left. So a group with more members than this store
 * has leases also has members of another store, or of a copy of this one. */
#include <stdio.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/uuid.h"
#include "consumer/kafka/handover.h"
#include "consumer/kafka/operate.h"
#include "consumer/operate.h"
#include "store/guarantee.h"
#include "store/restore.h"

enum { SESSION_LEAST_MS = 6000, EXPULSION_MARGIN_MS = 3000 };

static trilha_deadline soon(void) {
  return trilha_deadline_in_ms(TRILHA_CONSUMER_STORE_MS);
}

int64_t trilha_kafka_session_ms(const trilha_kafka_feed *f) {
  static const char name[] = "session.timeout.ms=";
  const int64_t lease_ms = f->consumer->options.lease_ms;
  int64_t ms = lease_ms < SESSION_LEAST_MS ? SESSION_LEAST_MS : lease_ms;
  for (size_t i = 0; i < f->settings->properties.count; i++) {
    const char *property = f->settings->properties.items[i].data;
    if (strncmp(property, name, sizeof name - 1) == 0) ms = (int32_t)strtol(property + sizeof name - 1, NULL, 10);
  }
  return ms;
}

/* --- the other members ------------------------------------------------------------------------------------------ */

typedef struct census {
  const trilha_kafka_feed *feed;
  int64_t others;  /* live leases of the group, besides this member's */
  char last[512];  /* the name of the last one; a lease has one row for each type */
  char rival[128]; /* the holder of one with other types */
} census;

static trilha_status count_lease(void *user, const trilha_handler_row *row, trilha_error *err) {
  census *s = user;
  const trilha_lease_name own = s->feed->member, other = trilha_lease_name_parse(row->grupo);
  if (!row->live || !trilha_text_equal(row->colonia, s->feed->consumer->options.colonia) ||
      !trilha_lease_mark_equal(other.group, own.group) || trilha_text_is(row->grupo, s->feed->lease_name) ||
      trilha_text_is(row->grupo, s->last))
    return TRILHA_OK;
  s->others++;
  trilha_restore_copy_text(s->last, sizeof s->last, row->grupo);
  if (!trilha_lease_mark_equal(other.types, own.types))
    trilha_restore_copy_text(s->rival, sizeof s->rival, row->holder);
  return TRILHA_OK;
}

static trilha_status take_census(const trilha_kafka_feed *f, census *ret_census, trilha_error *err) {
  *ret_census = (census){.feed = f};
  return f->consumer->store->delivery->handlers_list(f->consumer->store, soon(), count_lease, ret_census, err);
}

static trilha_status group_shared(const trilha_kafka_feed *f, trilha_status status, trilha_error *err) {
  return trilha_error_set(err, status, "KAFKA_GROUP_SHARED",
                          "the consumer group %.300s has members that use another store, and each store would get only "
                          "a part of the events; give each service its own kafka.consume.group_prefix or colony",
                          f->group);
}

/* Leases are counted before and after, since a member may leave or arrive in between. */
static trilha_status has_strangers(trilha_kafka_feed *f, bool joined, bool *ret_any, trilha_error *err) {
  census before, after = {0};
  trilha_status status = take_census(f, &before, err);
  int64_t members = 0;
  if (status == TRILHA_OK) status = trilha_kafka_probe_members(f, &members, err);
  const int64_t others = members - joined;
  if (others > before.others) status = take_census(f, &after, err);
  *ret_any = others > before.others && others > after.others;
  return status;
}

trilha_status trilha_kafka_check_members(trilha_kafka_feed *f, trilha_error *err) {
  bool any = false;
  const trilha_status status = has_strangers(f, true, &any, err);
  return status == TRILHA_OK && any ? group_shared(f, TRILHA_UNAVAILABLE, err) : status;
}

/* --- waiting ---------------------------------------------------------------------------------------------------- */

void trilha_kafka_log_missing_topic(const trilha_kafka_feed *f) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
  trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.topic_missing",
              "one of this consumer's topics does not exist; the others are read. See `trilha kafka topics`", &fields);
}

void trilha_kafka_log_standing_by(const trilha_consumer *c, const char *holder) {
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_string(&fields, "holder", holder);
  trilha_emit(&c->diagnostics, TRILHA_WARNING, "kafka.standing_by",
              "this consumer waits for a restore, for the previous reader of one of its types, or for a member of its "
              "group with other types or another store",
              &fields);
}

/* A login may see a topic and yet not read it, which only a fetch shows. Other errors return when it is claimed. */
static bool can_read(trilha_kafka_feed *f, size_t topic) {
  const trilha_kafka_assigned a = {.at.partition = trilha_kafka_partition_of(f, topic, 0), .topic = topic};
  trilha_kafka_probed found;
  trilha_error error = {0};
  return f->described[topic].partitions != 0 &&
         (trilha_kafka_probe_record(f, &a, 0, TRILHA_KAFKA_REQUEST_MS, &found, &error) == TRILHA_OK ||
          strcmp(error.code, "KAFKA_DENIED") != 0);
}

/* A former topic that cannot be read must not hold up the configured ones. */
static void choose_topics(trilha_kafka_feed *f) {
  f->topics = f->configured;
  f->unreadable = 0;
  for (size_t i = 0; i < f->settings->topic_count; i++) {
    if (f->former_types[i] == 0 || trilha_has_bit(f->configured, i)) continue;
    if (can_read(f, i)) {
      f->topics |= (uint64_t)1 << i;
      continue;
    }
    f->unreadable |= (uint64_t)1 << i;
    f->former_types[i] = 0;
    trilha_fields fields = {0};
    trilha_fields_text(&fields, "colonia", f->consumer->options.colonia);
    trilha_fields_string(&fields, "topic", f->settings->topics[i].name);
    trilha_emit(&f->consumer->diagnostics, TRILHA_WARNING, "kafka.former_topic_unreadable",
                "a former topic is gone, or this login may not read it, so records left there are not delivered; allow "
                "reading and restart, or run `trilha consumers retire COLONY --type kafka:TOPIC`",
                &fields);
  }
}

/* Also opens the probe, once the brokers have answered. */
static trilha_status describe_topics(trilha_kafka_feed *f, trilha_error *err) {
  trilha_error missing = {0};
  uint64_t existing = 0;
  const trilha_status status = trilha_kafka_require_topics(f->settings, f->configured, f->described, &missing);
  if (status != TRILHA_OK && strcmp(missing.code, "KAFKA_TOPIC_MISSING") != 0) return trilha_error_copy(err, &missing);
  const trilha_status opened = trilha_kafka_probe_open(f, err);
  if (opened != TRILHA_OK) return opened;
  choose_topics(f);
  for (size_t i = 0; i < f->settings->topic_count; i++) existing |= (uint64_t)(f->described[i].partitions != 0) << i;
  const bool others_exist = (existing & f->topics) != 0;
  if (status != TRILHA_OK && (!others_exist || f->consumer->options.once)) return trilha_error_copy(err, &missing);
  f->compacted =
      trilha_kafka_find_compacted(f->settings, f->described, f->topics & ~f->compacted, &f->consumer->diagnostics);
  trilha_kafka_note_compacted(f->consumer->store, f->settings, &f->compacted);
  return TRILHA_OK;
}

/* A new type is seeded before the wait, so that it gets what is published while the previous release still runs. */
static trilha_status prepare(trilha_kafka_feed *f, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED history = {0};
  trilha_status status = trilha_kafka_read_cursors(f, err);
  if (status == TRILHA_OK) status = trilha_kafka_history_load(f->consumer, &history, err);
  if (status == TRILHA_OK) status = trilha_kafka_find_former_topics(f, &history, err);
  if (status == TRILHA_OK) status = describe_topics(f, err);
  if (status == TRILHA_OK) status = trilha_kafka_require_unread(f, &history, err);
  if (status == TRILHA_OK) status = trilha_kafka_open_member(f, err);
  if (status == TRILHA_OK) status = trilha_kafka_begin_feed(f, ~f->log.types, history.known, err);
  if (status == TRILHA_OK) status = trilha_kafka_seed_known(f, &history, err);
  return status == TRILHA_OK ? trilha_kafka_seed(f, err) : status;
}

void trilha_kafka_release_lease(trilha_consumer *c) {
  if (c->lease.token != 0) (void)!c->store->delivery->lease_release(c->store, &c->lease, soon(), NULL);
  c->lease.token = 0;
}

/* A member commits only what its store has. So if the group's offset in Kafka is further, the original has gone on. */
static trilha_status is_behind_its_group(trilha_kafka_feed *f, bool *ret_behind, trilha_error *err) {
  TRILHA_KAFKA_HISTORY_SCOPED h = {0};
  TRILHA_KAFKA_LIST_SCOPED *list = rd_kafka_topic_partition_list_new(1);
  trilha_status status = trilha_kafka_history_load(f->consumer, &h, err);
  if (status == TRILHA_OK && f->client.rk == NULL) status = trilha_kafka_open_member(f, err);
  for (size_t topic = 0; status == TRILHA_OK && topic < f->settings->topic_count; topic++)
    for (int32_t i = 0; trilha_has_bit(f->topics, topic) && i < f->described[topic].partitions; i++)
      rd_kafka_topic_partition_list_add(list, f->described[topic].name, i);
  if (status == TRILHA_OK) status = trilha_kafka_read_committed(f, list, TRILHA_KAFKA_REQUEST_MS, err);
  for (int i = 0; status == TRILHA_OK && i < list->cnt; i++)
    for (const trilha_kafka_offset *o = h.offsets; o < h.offsets + h.offset_count; o++)
      *ret_behind |= h.groups[o->group].is_own && o->active && o->partition == list->elems[i].partition &&
                     trilha_text_is(o->topic, list->elems[i].topic) && o->next < list->elems[i].offset;
  return status;
}

/* The stored problem shows the hold to the health checks, until a member claims the partitions. */
static trilha_status refuse_in_copy(trilha_kafka_feed *f, trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const trilha_kafka_partition group = {.colonia = c->options.colonia, .grupo = c->options.grupo};
  bool is_copy = false, behind = false;
  trilha_status status = trilha_consumer_has_inherited(c, &is_copy, err);
  if (status == TRILHA_OK && is_copy) status = is_behind_its_group(f, &behind, err);
  if (status != TRILHA_OK || !behind) return status;
  status = f->op->note_problem(c->store, &group, TRILHA_TEXT("COPY_HELD"), err);
  return status == TRILHA_OK ? trilha_consumer_copy_held(err) : status;
}

/* Shows the wait to the health checks. The note expires, so that a standby that has died is reported as stopped. */
static trilha_status note_wait(const trilha_consumer *c, const trilha_kafka_wait *wait, trilha_error *err) {
  enum { SLOW_TRY_MS = 30000 };
  const bool all_are_read = (size_t)__builtin_popcountll(wait->types) == c->options.type_count;
  const trilha_sql_kafka_note_standby_params params = {
      .colonia = c->options.colonia,
      .grupo = c->options.grupo,
      .code = trilha_text_of(all_are_read ? TRILHA_KAFKA_STANDING_BY : TRILHA_KAFKA_TYPE_TAKEN),
      .valid_ms = (int64_t)c->options.lease_ms + SLOW_TRY_MS};
  return trilha_statement_on_log(c->store, trilha_sql_kafka_note_standby(&params), err);
}

typedef struct obstacle {
  char holder[128];
  bool strangers;
} obstacle;

/* Leaves the token 0, and names who is in the way, when the member must wait. Members with different types would each
 * hold partitions from which the other's types are not delivered. */
static trilha_status try_lease(trilha_kafka_feed *f, obstacle *o, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  const trilha_delivery_operations *op = c->store->delivery;
  trilha_restore_state restore = {0};
  census found = {0};
  trilha_kafka_wait wait = {0};
  trilha_status status = c->store->op->restore->state((trilha_restore_target){.log = c->store}, &restore, err);
  if (status == TRILHA_OK && restore.in_progress) (void)snprintf(o->holder, sizeof o->holder, "trilha restore");
  if (status != TRILHA_OK || restore.in_progress) return status;
  if (f->probe.rk == NULL) status = prepare(f, err);
  if (status == TRILHA_OK) status = refuse_in_copy(f, err);
  if (status == TRILHA_OK) status = has_strangers(f, false, &o->strangers, err);
  if (o->strangers) (void)snprintf(o->holder, sizeof o->holder, "a member without a lease in this store");
  if (status != TRILHA_OK || o->strangers) return status;
  c->lease = (trilha_lease){
      .colonia = c->options.colonia, .grupo = trilha_text_of(f->lease_name), .holder = trilha_text_of(c->holder)};
  status = op->lease_acquire(c->store, &c->lease, c->types, c->options.type_count, c->options.lease_ms, o->holder,
                             soon(), err);
  if (status == TRILHA_OK) status = take_census(f, &found, err);
  memcpy(o->holder, found.rival, sizeof o->holder);
  if (status == TRILHA_OK && o->holder[0] == '\0') {
    status = trilha_kafka_take_over(f, &wait, err);
    memcpy(o->holder, wait.holder, sizeof o->holder);
  }
  if (status == TRILHA_OK && wait.types != 0) status = note_wait(c, &wait, err);
  if (status == TRILHA_OK)
    status = op->lease_declare(c->store, &c->lease, trilha_text_of(trilha_guarantee_name(c->options.guarantee)),
                               c->options.because, soon(), err);
  if (status != TRILHA_OK || o->holder[0] != '\0') trilha_kafka_release_lease(c);
  return status;
}

/* A member of this store that died looks the same until Kafka expels it, so this is reported only after that time. */
static trilha_status report_strangers(const trilha_kafka_feed *f, trilha_error *err) {
  const trilha_consumer *c = f->consumer;
  const trilha_kafka_partition group = {.colonia = c->options.colonia, .grupo = c->options.grupo};
  trilha_error shared = {0};
  const trilha_status status = f->op->note_problem(c->store, &group, TRILHA_TEXT("KAFKA_GROUP_SHARED"), err);
  if (status != TRILHA_OK) return status;
  group_shared(f, TRILHA_USAGE, &shared);
  if (c->options.once) return trilha_error_copy(err, &shared);
  trilha_fields fields = {0};
  trilha_fields_text(&fields, "colonia", c->options.colonia);
  trilha_fields_error(&fields, &shared);
  trilha_emit(&c->diagnostics, TRILHA_ERROR, "kafka.group_shared",
              "members with another store hold the group; this consumer gets nothing until they stop", &fields);
  return TRILHA_OK;
}

trilha_status trilha_kafka_stand_by(trilha_kafka_feed *f, trilha_error *err) {
  trilha_consumer *c = f->consumer;
  trilha_deadline expelled_at = TRILHA_NO_DEADLINE;
  bool had_strangers = false;
  /* Before any wait: the process may end before it has reached the brokers. */
  trilha_status status = trilha_kafka_note_start(f, UINT64_MAX, trilha_kafka_own_start(f), err);
  if (status != TRILHA_OK) return status;
  for (bool logged = false; !atomic_load(&c->stopping); logged = true) {
    obstacle o = {0};
    status = trilha_consumer_wait_while_paused(c, err);
    if (status != TRILHA_OK || atomic_load(&c->stopping)) return status;
    status = try_lease(f, &o, err);
    if (status != TRILHA_OK || c->lease.token != 0) return status;
    trilha_kafka_client_close(&f->client);
    if (f->probe.rk != NULL) rd_kafka_poll(f->probe.rk, 0);
    if (!had_strangers) expelled_at = trilha_deadline_in_ms(trilha_kafka_session_ms(f) + EXPULSION_MARGIN_MS);
    had_strangers = o.strangers;
    if (o.strangers && trilha_deadline_passed(expelled_at)) {
      expelled_at = TRILHA_NO_DEADLINE;
      if ((status = report_strangers(f, err)) != TRILHA_OK) return status;
    }
    if (!logged) trilha_kafka_log_standing_by(c, o.holder);
    unsigned char jitter = 0; /* two that stepped back for each other must not collide again */
    (void)!trilha_random_bytes(&jitter, 1);
    trilha_consumer_pause(c, c->options.lease_ms / 10 + jitter);
  }
  return TRILHA_OK;
}
