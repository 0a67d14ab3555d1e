/* story/start: turns an aggregate or an id into the correlation ids of a story. */
#include "base/short_id.h"
#include "outbox/outbox.h"
#include "store/operator.h"
#include "story/aggregate_name.h"
#include "story/story_internal.h"
#include "trilha/browse.h"
#include "trilha/delayed.h"
#include "trilha/ids.h"
#include "trilha/outbox_browse.h"

static void add_start(trilha_story_part *part, trilha_text id, trilha_text correlation_id, trilha_text at) {
  const int64_t us = trilha_story_time_us(at);
  trilha_id_set_add(&part->starts, id);
  trilha_id_set_add(&part->correlations, correlation_id.data != NULL ? correlation_id : id);
  if (us < part->start_us) part->start_us = us;
}

static trilha_status add_event(void *user, const trilha_event *event, trilha_error *err) {
  add_start(user, trilha_text_of(event->event_id), trilha_text_of(event->correlacao_id),
            trilha_text_of(event->criado_em));
  return TRILHA_OK;
}

static bool has_start(const trilha_story_reading *reading) {
  for (size_t i = 0; i <= reading->stores->count; i++)
    if (reading->parts[i].has_aggregate || trilha_id_set_count(&reading->parts[i].starts) > 0) return true;
  return false;
}

/* --- an aggregate ------------------------------------------------------------------------------------------------- */

typedef struct aggregates {
  const trilha_story_query *query;
  trilha_story_part *part;
  trilha_sql_story_start_params items[TRILHA_STORY_AGGREGATES_MAX];
  size_t count;
  int64_t visited;
} aggregates;

static bool fits(trilha_text wanted, trilha_text value) {
  return wanted.data == NULL || trilha_text_equal(wanted, value);
}

static trilha_status add_aggregate(void *user, const trilha_outbox_aggregate *aggregate) {
  aggregates *all = user;
  all->part->has_gap[TRILHA_GAP_START_LIMIT] |= ++all->visited == TRILHA_BROWSE_ROWS_MAX;
  if (!fits(all->query->aggregate_type, aggregate->aggregate_type)) return TRILHA_OK;
  all->part->has_aggregate = true;
  if (all->count == TRILHA_STORY_AGGREGATES_MAX) {
    all->part->has_gap[TRILHA_GAP_START_LIMIT] = true;
    return TRILHA_OK;
  }
  const char *tenant = trilha_arena_copy(&all->part->arena, aggregate->tenant_id),
             *type = trilha_arena_copy(&all->part->arena, aggregate->aggregate_type);
  all->items[all->count++] = (trilha_sql_story_start_params){.tenant_id = trilha_text_of(tenant),
                                                             .aggregate_type = trilha_text_of(type),
                                                             .aggregate_key = all->query->aggregate_key};
  return tenant == NULL || type == NULL ? trilha_error_no_memory(&all->part->error) : TRILHA_OK;
}

static trilha_status add_delayed(void *user, const trilha_delayed_message *message) {
  aggregates *all = user;
  if (fits(all->query->aggregate_type, message->aggregate_type))
    add_start(all->part, message->message_id, message->correlation_id, message->written_at);
  return TRILHA_OK;
}

static trilha_status add_message(void *user, const trilha_sql_story_start_row *row, trilha_error *err) {
  trilha_story_part *part = user;
  if (row->message_id.data == NULL)
    part->has_gap[TRILHA_GAP_START_PURGED] = true;
  else
    add_start(part, row->message_id, row->correlation_id, row->created_at);
  return TRILHA_OK;
}

static trilha_status list_aggregates(aggregates *all, trilha_outbox *outbox, trilha_text tenant, trilha_error *err) {
  const trilha_text key = all->query->aggregate_key;
  const trilha_delayed_filter filter = {.tenant_id = tenant, .aggregate_key = key};
  char next[TRILHA_DELAYED_CURSOR_SIZE] = "";
  const trilha_status status = trilha_outbox_delayed_list(outbox, &filter, add_delayed, all, next, err);
  all->part->has_gap[TRILHA_GAP_START_LIMIT] |= next[0] != '\0';
  if (status != TRILHA_OK) return status;
  return trilha_outbox_aggregates(outbox, tenant, key, TRILHA_BROWSE_ROWS_MAX, add_aggregate, all, err);
}

static trilha_status start_at_aggregates(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                         trilha_error *err) {
  const trilha_story_stores *stores = reading->stores;
  aggregates all = {.query = &reading->query, .part = part};
  trilha_status status = stores->tenants == NULL ? list_aggregates(&all, outbox, all.query->tenant_id, err) : TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && stores->tenants != NULL && i < stores->tenant_count; i++)
    if (fits(all.query->tenant_id, stores->tenants[i])) status = list_aggregates(&all, outbox, stores->tenants[i], err);
  for (size_t i = 0; status == TRILHA_OK && i < all.count; i++) {
    const size_t before = trilha_id_set_count(&part->starts), share = TRILHA_STORY_STEPS_MAX / all.count;
    all.items[i].limit = (int64_t)share;
    status = trilha_statement_on_outbox(outbox->store, trilha_sql_story_start(&all.items[i], add_message, part), err);
    const size_t added = trilha_id_set_count(&part->starts) - before;
    part->has_gap[TRILHA_GAP_START_LIMIT] |= added >= share;
    part->has_gap[TRILHA_GAP_START_PURGED] |= status == TRILHA_OK && added == 0;
  }
  return status;
}

static trilha_status start_at_delayed_key(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                          trilha_error *err) {
  const trilha_story_stores *stores = reading->stores;
  aggregates all = {.query = &reading->query, .part = part};
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < (stores->tenants == NULL ? 1 : stores->tenant_count); i++) {
    const trilha_delayed_filter filter = {
        .tenant_id = stores->tenants == NULL ? all.query->tenant_id : stores->tenants[i], .key = all.query->id};
    char next[TRILHA_DELAYED_CURSOR_SIZE] = "";
    if (fits(all.query->tenant_id, filter.tenant_id))
      status = trilha_outbox_delayed_list(outbox, &filter, add_delayed, &all, next, err);
    part->has_gap[TRILHA_GAP_START_LIMIT] |= next[0] != '\0';
  }
  return status;
}

/* No index has the log's aggregate keys, so only the newest events are read. */
static trilha_status start_at_events(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                     trilha_error *err) {
  const trilha_events_browse_filter filter = {.tenant_id = reading->query.tenant_id,
                                              .aggregate_type = reading->query.aggregate_type,
                                              .aggregate_key = reading->query.aggregate_key};
  int64_t next = 0;
  const trilha_status status = trilha_events_browse(reading->stores->log, &filter, add_event, part, &next, NULL, err);
  part->has_gap[TRILHA_GAP_START_LIMIT] = next != 0;
  return status;
}

/* --- an id -------------------------------------------------------------------------------------------------------- */

static trilha_status match(const trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                           trilha_id_kind kind, trilha_error *err) {
  const trilha_id_query query = {.kind = kind,
                                 .text = reading->query.id,
                                 .log = reading->stores->log,
                                 .outbox = outbox,
                                 .tenants = reading->stores->tenants,
                                 .tenant_count = reading->stores->tenant_count};
  trilha_id_matches matches = {0};
  const trilha_status status = trilha_id_resolve(&query, &matches, err);
  const bool none = status == TRILHA_NOT_FOUND && matches.id.data == matches.ids[0];
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && !none) return status;
  trilha_error_clear(err);
  for (size_t i = 0; i < matches.count; i++) trilha_id_set_add(&part->matches, trilha_text_of(matches.ids[i]));
  return TRILHA_OK;
}

static trilha_status match_indexed(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                   trilha_error *err) {
  if (outbox != NULL) return match(reading, part, outbox, TRILHA_ID_MESSAGE, err);
  const trilha_status status = match(reading, part, NULL, TRILHA_ID_CORRELATION, err);
  if (status != TRILHA_OK || trilha_id_set_count(&part->matches) > 0) return status;
  return match(reading, part, NULL, TRILHA_ID_EVENT, err);
}

static trilha_status match_correlations(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                        trilha_error *err) {
  return match(reading, part, outbox, TRILHA_ID_MESSAGE_CORRELATION, err);
}

/* Sets reading->id if exactly one id has matched. */
static trilha_status choose_match(trilha_story_reading *reading, trilha_error *err) {
  trilha_id_set all = {0};
  for (size_t i = 0; i <= reading->stores->count; i++) trilha_id_set_merge(&all, &reading->parts[i].matches);
  trilha_status status = trilha_buffer_check(&all.sorted, err);
  const size_t count = trilha_id_set_count(&all);
  if (count == 1) memcpy(reading->id, trilha_id_set_at(&all, 0).data, sizeof reading->id);
  if (count > 1)
    status =
        trilha_error_set(err, TRILHA_CONFLICT, "ID_AMBIGUOUS", "several ids match %.*s; use one of these: %s, %s%s",
                         (int)reading->query.id.size, reading->query.id.data, trilha_id_set_at(&all, 0).data,
                         trilha_id_set_at(&all, 1).data, count > 2 ? ", …" : "");
  trilha_buffer_done(&all.sorted);
  return status;
}

/* Leaves reading->id empty if the text stands for no id. */
static trilha_status complete_id(trilha_story_reading *reading, trilha_error *err) {
  const trilha_text text = reading->query.id;
  unsigned char whole[16];
  trilha_id_pattern patterns[2];
  if (trilha_uuid_parse(text, whole)) trilha_uuid_format(whole, reading->id);
  if (trilha_id_patterns(text, patterns) == 0) return TRILHA_OK;
  /* An unknown order number must not lead to the story of some id that begins with it. */
  if (reading->query.aggregate_key.data != NULL && text.size < TRILHA_ID_PART_DIGITS) return TRILHA_OK;
  trilha_story_pass(reading, (trilha_text){0}, match_indexed, match_indexed);
  const trilha_status status = choose_match(reading, err);
  if (status != TRILHA_OK || reading->id[0] != '\0') return status;
  trilha_story_pass(reading, (trilha_text){0}, match_correlations, NULL); /* reads every message */
  return choose_match(reading, err);
}

static trilha_status start_at_message(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                      trilha_error *err) {
  TRILHA_BUFFER_SCOPED ids = {0};
  trilha_story_step *found = NULL;
  trilha_buffer_add_format(&ids, "[\"%s\"]", reading->id);
  trilha_status status = trilha_buffer_check(&ids, err);
  if (status == TRILHA_OK)
    status = trilha_story_read_messages(outbox, trilha_buffer_text(&ids), reading->tenants, &part->arena, &found, err);
  for (; found != NULL; found = found->next) add_start(part, found->id, found->correlation_id, found->at);
  return status;
}

static trilha_status start_at_event(trilha_story_reading *reading, trilha_story_part *part, trilha_outbox *outbox,
                                    trilha_error *err) {
  trilha_event *event = NULL;
  trilha_status status = trilha_event_get(reading->stores->log, trilha_text_of(reading->id), &event, err);
  if (status == TRILHA_OK) status = add_event(part, event, err);
  trilha_event_free(event);
  if (status != TRILHA_NOT_FOUND) return status;
  trilha_error_clear(err);
  return TRILHA_OK;
}

static trilha_status start_at_id(trilha_story_reading *reading, trilha_error *err) {
  const trilha_status status = complete_id(reading, err);
  if (status != TRILHA_OK || reading->id[0] == '\0') return status;
  trilha_story_pass(reading, reading->query.source, start_at_message, NULL);
  if (!has_start(reading) && reading->query.source.data != NULL)
    trilha_story_pass(reading, (trilha_text){0}, start_at_message, NULL);
  if (!has_start(reading)) trilha_story_pass(reading, (trilha_text){0}, NULL, start_at_event);
  trilha_id_set_add(&reading->correlations, trilha_text_of(reading->id));
  return TRILHA_OK;
}

/* Tries the readings of the query's key, until one has a start. A query with a type has only the plain one. */
static void start_at_names(trilha_story_reading *reading, trilha_story_work *of_outbox, trilha_story_work *of_log) {
  const trilha_story_query given = reading->query;
  trilha_aggregate_name names[TRILHA_AGGREGATE_NAME_FORMS];
  const size_t count = trilha_aggregate_names_read(given.aggregate_key, names);
  trilha_story_pass(reading, given.source, of_outbox, of_log);
  for (size_t i = 1; given.aggregate_type.data == NULL && i < count && !has_start(reading); i++) {
    if (names[i].tenant.data != NULL && !fits(given.tenant_id, names[i].tenant)) break;
    reading->query.aggregate_type = names[i].type;
    reading->query.aggregate_key = names[i].key;
    if (names[i].tenant.data != NULL) reading->query.tenant_id = names[i].tenant;
    trilha_story_pass(reading, given.source, of_outbox, of_log);
  }
  reading->query = given;
}

trilha_status trilha_story_find_start(trilha_story_reading *reading, trilha_error *err) {
  const trilha_story_query *query = &reading->query;
  const bool has_key = query->aggregate_key.data != NULL;
  trilha_status status = TRILHA_OK;
  if (has_key) start_at_names(reading, start_at_aggregates, NULL);
  if (has_key && query->id.data != NULL && !has_start(reading))
    trilha_story_pass(reading, query->source, start_at_delayed_key, NULL);
  if (query->id.data != NULL && !has_start(reading)) status = start_at_id(reading, err);
  if (status == TRILHA_OK && has_key && query->source.data == NULL && !has_start(reading))
    start_at_names(reading, NULL, start_at_events);
  reading->start_us = trilha_clock_wall_us();
  for (const trilha_story_part *part = reading->parts; part <= reading->parts + reading->stores->count; part++) {
    trilha_id_set_merge(&reading->correlations, &part->correlations);
    if (part->start_us < reading->start_us) reading->start_us = part->start_us;
  }
  return status;
}
