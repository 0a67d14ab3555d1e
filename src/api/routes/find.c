/* routes/find: one search through all sources, for a message by its id or correlation id, a delayed one by its key, or
 * an aggregate or a schedule by its name. */
#include <strings.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/short_id.h"
#include "base/uuid.h"
#include "routes/routes_internal.h"
#include "routes/story.h"
#include "story/aggregate_name.h"
#include "trilha/delayed.h"
#include "trilha/ids.h"
#include "trilha/outbox_browse.h"
#include "trilha/private/operations.h"
#include "view/object.h"

enum { FOUND_MAX = 100, SEARCH_MS = 20000 };

typedef struct search {
  trilha_call *call;
  trilha_text text, source;
  trilha_text *tenants; /* the caller's; one absent text stands for all */
  size_t tenant_count;
  trilha_text aggregate_type; /* of the aggregates that are being listed; absent: any */
  bool by_correlation, more;
  trilha_buffer unsearched, inbox, schedules;
  int64_t found, accepted; /* may exceed FOUND_MAX; those rows are not written */
} search;

static trilha_status add_row(search *s, const trilha_outbox_message_summary *row, bool delayed) {
  trilha_buffer *out = &s->call->answer->body;
  if (!trilha_identity_sees(&s->call->caller.identity, row->tenant_id) || ++s->found > FOUND_MAX) return TRILHA_OK;
  trilha_json_open(out);
  trilha_json_put_text(out, "source", s->source);
  trilha_json_put_text(out, "tenant_id", row->tenant_id);
  trilha_json_put_text(out, "aggregate_type", row->aggregate_type);
  trilha_json_put_text(out, "aggregate_key", row->aggregate_key);
  trilha_json_put_text(out, "message_id", row->message_id);
  trilha_json_put_text(out, "message_type", row->message_type);
  trilha_json_put_bool(out, "delayed", delayed);
  trilha_json_put_text(out, "correlation_id", row->correlation_id);
  trilha_json_put_bool(out, "by_correlation", s->by_correlation);
  trilha_json_close(out);
  return TRILHA_OK;
}

static trilha_status add_message(void *user, const trilha_outbox_message_summary *message) {
  return add_row(user, message, false);
}

static bool has_type(const search *s, trilha_text aggregate_type) {
  return s->aggregate_type.data == NULL || trilha_text_equal(s->aggregate_type, aggregate_type);
}

static trilha_status add_aggregate(void *user, const trilha_outbox_aggregate *aggregate) {
  if (!has_type(user, aggregate->aggregate_type)) return TRILHA_OK;
  return add_row(user,
                 &(trilha_outbox_message_summary){.tenant_id = aggregate->tenant_id,
                                                  .aggregate_type = aggregate->aggregate_type,
                                                  .aggregate_key = aggregate->aggregate_key},
                 false);
}

static trilha_status add_delayed(void *user, const trilha_delayed_message *message) {
  const trilha_outbox_message_summary row = {.message_id = message->message_id,
                                             .tenant_id = message->tenant_id,
                                             .aggregate_type = message->aggregate_type,
                                             .aggregate_key = message->aggregate_key,
                                             .message_type = message->message_type,
                                             .correlation_id = message->correlation_id};
  return has_type(user, message->aggregate_type) ? add_row(user, &row, true) : TRILHA_OK;
}

/* One whose aggregate has the same key was found by that. */
static trilha_status add_delayed_of_key(void *user, const trilha_delayed_message *message) {
  return trilha_text_equal(message->key, message->aggregate_key) ? TRILHA_OK : add_delayed(user, message);
}

static trilha_status find_delayed(search *s, trilha_outbox *outbox, trilha_delayed_filter filter, trilha_error *err) {
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  filter.limit = FOUND_MAX + 1;
  return trilha_outbox_delayed_list(outbox, &filter, filter.key.data != NULL ? add_delayed_of_key : add_delayed, s,
                                    next, err);
}

/* The delayed messages first: one that becomes due in between is then found twice instead of never. */
static trilha_status find_message(search *s, trilha_outbox *outbox, trilha_text id, trilha_error *err) {
  const trilha_outbox_messages_filter filter = {.id_prefix = id};
  char next[TRILHA_OUTBOX_CURSOR_SIZE];
  const trilha_status status = find_delayed(s, outbox, (trilha_delayed_filter){.message_id = id}, err);
  return status == TRILHA_OK ? trilha_outbox_messages(outbox, &filter, add_message, s, next, err) : status;
}

static trilha_status add_accepted(void *user, const trilha_inbox_entry *entry) {
  search *s = user;
  if (++s->accepted > FOUND_MAX) return TRILHA_OK;
  trilha_json_open(&s->inbox);
  trilha_json_put_text(&s->inbox, "source", s->source);
  trilha_json_put_text(&s->inbox, "tenant_id", entry->tenant_id);
  trilha_json_put_text(&s->inbox, "consumer", entry->consumer);
  trilha_json_put_text(&s->inbox, "message_id", entry->message_id);
  trilha_json_close(&s->inbox);
  return TRILHA_OK;
}

static trilha_status find_accepted(search *s, trilha_outbox *outbox, trilha_text id, trilha_error *err) {
  trilha_status status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++) {
    const trilha_inbox_filter filter = {.tenant_id = s->tenants[i], .message_id = id, .limit = FOUND_MAX + 1};
    status = trilha_inbox_list(outbox, &filter, add_accepted, s, err);
  }
  return status;
}

/* Looks up each id that the text stands for, among the outbox's messages or the inbox's. */
static trilha_status find_ids(search *s, trilha_outbox *outbox, trilha_id_kind kind, trilha_error *err) {
  trilha_status (*find)(search *, trilha_outbox *, trilha_text, trilha_error *) =
      kind == TRILHA_ID_MESSAGE ? find_message : find_accepted;
  const bool all = s->call->caller.identity.all_tenants;
  const trilha_id_query query = {.kind = kind,
                                 .text = s->text,
                                 .outbox = outbox,
                                 .tenants = all ? NULL : s->tenants,
                                 .tenant_count = all ? 0 : s->tenant_count};
  trilha_id_matches matches = {0};
  unsigned char whole[16];
  if (trilha_uuid_parse(s->text, whole)) return find(s, outbox, s->text, err);
  trilha_status status = trilha_id_resolve(&query, &matches, err);
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && status != TRILHA_NOT_FOUND) return status;
  trilha_error_clear(err);
  s->more |= matches.count == TRILHA_ID_MATCHES_MAX;
  status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < matches.count; i++)
    status = find(s, outbox, trilha_text_of(matches.ids[i]), err);
  return status;
}

static trilha_status find_key(search *s, trilha_outbox *outbox, trilha_text tenant, trilha_text key,
                              trilha_error *err) {
  const trilha_status status =
      trilha_outbox_aggregates(outbox, tenant, key, TRILHA_BROWSE_ROWS_MAX, add_aggregate, s, err);
  return status == TRILHA_OK
             ? find_delayed(s, outbox, (trilha_delayed_filter){.tenant_id = tenant, .aggregate_key = key}, err)
             : status;
}

/* The index is case-sensitive, so a key that matches nothing is tried in upper case and then in lower case. */
static trilha_status find_spellings(search *s, trilha_outbox *outbox, trilha_text tenant, trilha_text key,
                                    trilha_error *err) {
  const int64_t before = s->found;
  trilha_status status = find_key(s, outbox, tenant, key, err);
  for (const char *cases = "aAAa"; status == TRILHA_OK && s->found == before && *cases != '\0'; cases += 2) {
    TRILHA_BUFFER_SCOPED other = {0};
    for (const char *c = key.data; c < key.data + key.size; c++)
      trilha_buffer_add_char(&other, (char)(*c >= cases[0] && *c < cases[0] + 26 ? *c - cases[0] + cases[1] : *c));
    status = trilha_buffer_check(&other, err);
    if (status == TRILHA_OK && !trilha_text_equal(trilha_buffer_text(&other), key))
      status = find_key(s, outbox, tenant, trilha_buffer_text(&other), err);
  }
  return status;
}

static trilha_status find_aggregates(search *s, trilha_outbox *outbox, trilha_text tenant, trilha_error *err) {
  trilha_aggregate_name names[TRILHA_AGGREGATE_NAME_FORMS];
  const size_t count = trilha_aggregate_names_read(s->text, names);
  trilha_status status = TRILHA_OK;
  for (const trilha_aggregate_name *name = names; status == TRILHA_OK && name < names + count; name++) {
    const trilha_text owner = tenant.data != NULL ? tenant : name->tenant;
    if (name->tenant.data != NULL && !trilha_text_equal(name->tenant, owner)) continue;
    s->aggregate_type = name->type;
    status = find_spellings(s, outbox, owner, name->key, err);
  }
  s->aggregate_type = (trilha_text){0};
  return status;
}

static trilha_status add_schedule(void *user, const trilha_outbox_schedule *schedule) {
  search *s = user;
  if (schedule->name.size != s->text.size || strncasecmp(schedule->name.data, s->text.data, s->text.size) != 0)
    return TRILHA_OK;
  trilha_json_open(&s->schedules);
  trilha_json_put_text(&s->schedules, "source", s->source);
  trilha_json_put_text(&s->schedules, "name", schedule->name);
  trilha_json_close(&s->schedules);
  return s->schedules.failed;
}

static trilha_status search_outbox(search *s, trilha_outbox *outbox, trilha_error *err) {
  trilha_status status =
      s->call->caller.identity.all_tenants ? trilha_outbox_schedule_times(outbox, add_schedule, s, err) : TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++) {
    status = find_aggregates(s, outbox, s->tenants[i], err);
    if (status == TRILHA_OK)
      status = find_delayed(s, outbox, (trilha_delayed_filter){.tenant_id = s->tenants[i], .key = s->text}, err);
  }
  return status == TRILHA_OK ? find_ids(s, outbox, TRILHA_ID_MESSAGE, err) : status;
}

static trilha_status search_source(search *s, bool of_inbox, trilha_error *err) {
  trilha_outbox *outbox = NULL;
  trilha_status status = s->call->host->take_outbox(s->call, s->source, &outbox, err);
  if (status != TRILHA_OK) return status;
  status = of_inbox ? find_ids(s, outbox, TRILHA_ID_INBOX_MESSAGE, err) : search_outbox(s, outbox, err);
  s->call->host->give_outbox(s->call, s->source, outbox);
  return status;
}

static void write_unsearched(trilha_buffer *out, trilha_text source, const char *code) {
  trilha_json_put_text(out, "source", source);
  trilha_json_put_string(out, "code", code);
}

/* A source that fails is named, so that "not found" is never an outage in disguise, and leaves the scope. False: the
 * call is answered. */
static bool search_sources(search *s, trilha_api_scope *scope, bool of_inbox) {
  const trilha_deadline gives_up = trilha_deadline_in_ms(SEARCH_MS);
  const size_t count = scope->source_count;
  scope->source_count = 0;
  for (size_t i = 0; s->found <= FOUND_MAX && i < count; i++) {
    trilha_error error = {0};
    const int64_t before = s->found + s->accepted;
    s->source = scope->sources[i];
    if (trilha_deadline_passed(gives_up))
      TRILHA_JSON_PUT_OBJECT(&s->unsearched, write_unsearched, s->source, "STORE_TIMEOUT");
    else if (search_source(s, of_inbox, &error) != TRILHA_OK)
      TRILHA_JSON_PUT_OBJECT(&s->unsearched, write_unsearched, s->source, error.code);
    else
      scope->sources[scope->source_count++] = s->source;
    if (s->found + s->accepted > before && s->call->caller.identity.all_tenants &&
        !trilha_api_audit_view(s->call, s->source,
                               of_inbox ? "trilha.inbox-message.viewed" : "trilha.outbox-message.viewed"))
      return false;
  }
  return true;
}

static void add_story(search *s, const trilha_story *story) {
  s->by_correlation = true;
  for (const trilha_story_step *step = story->steps; step != NULL; step = step->next) {
    const trilha_outbox_message_summary row = {.message_id = step->id,
                                               .tenant_id = step->tenant_id,
                                               .aggregate_type = step->aggregate_type,
                                               .aggregate_key = step->aggregate_key,
                                               .message_type = step->type,
                                               .correlation_id = step->correlation_id};
    s->source = step->source;
    add_row(s, &row, step->kind == TRILHA_STORY_DELAYED);
  }
  for (const trilha_story_gap *gap = story->gaps; gap != NULL; gap = gap->next) {
    s->more |= gap->kind == TRILHA_GAP_SCAN_LIMIT;
    if (gap->kind == TRILHA_GAP_UNSEARCHED)
      TRILHA_JSON_PUT_OBJECT(&s->unsearched, write_unsearched, gap->source, gap->code.data);
  }
}

/* Scans of the inboxes and the messages are tried last, and only for a whole or a short id. False: the call is
 * answered. */
static bool search_by_scans(search *s, trilha_api_scope *scope) {
  if (s->found > 0 || s->schedules.size > 0 || s->text.size < TRILHA_SHORT_ID_SIZE - 1) return true;
  if (!search_sources(s, scope, true)) return false;
  const trilha_story_stores stores = trilha_api_story_stores(scope);
  const trilha_story_query query = {.id = s->text, .timeout_ms = SEARCH_MS};
  trilha_story story;
  trilha_error error = {0};
  bool audited = true;
  if (trilha_story_read(&stores, &query, &story, &error) == TRILHA_OK) {
    add_story(s, &story);
    audited = trilha_api_audit_story(scope, &story);
  } else {
    s->more = true;
  }
  trilha_story_done(&story);
  return audited;
}

void trilha_api_outbox_find(trilha_call *call) {
  trilha_parameter text = {.name = "text"};
  TRILHA_BUFFER_SCOPED memory = {0};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_api_scope scope;
  if (!trilha_api_parameters(call, &text, 1, &memory)) return;
  if (text.text.size == 0) {
    trilha_answer_problem(call->answer, 400, "PARAMETER_INVALID", "text is required: an id or an aggregate key");
    return;
  }
  if (!trilha_api_scope_init(&scope, call, &arena)) return;
  search s = {.call = call, .text = text.text, .tenants = scope.tenants, .tenant_count = scope.tenant_count};
  trilha_buffer *out = trilha_view_open_list(&call->answer->body);
  if (search_sources(&s, &scope, false) && search_by_scans(&s, &scope)) {
    trilha_json_close_array(out);
    trilha_json_open_array(out, "inbox");
    trilha_buffer_add_text(out, trilha_buffer_text(&s.inbox));
    trilha_json_close_array(out);
    if (s.schedules.size > 0) {
      trilha_json_open_array(out, "schedules");
      trilha_buffer_add_text(out, trilha_buffer_text(&s.schedules));
      trilha_json_close_array(out);
    }
    trilha_json_open_array(out, "unsearched");
    trilha_buffer_add_text(out, trilha_buffer_text(&s.unsearched));
    trilha_json_close_array(out);
    trilha_json_put_bool(out, "more", s.more || s.found > FOUND_MAX || s.accepted > FOUND_MAX);
    trilha_json_close(out);
    if (s.unsearched.failed != TRILHA_OK) out->failed = s.unsearched.failed;
    if (s.inbox.failed != TRILHA_OK) out->failed = s.inbox.failed;
    trilha_answer_json(call);
  }
  trilha_buffer_done(&s.inbox);
  trilha_buffer_done(&s.schedules);
  trilha_buffer_done(&s.unsearched);
}
