/* routes/find: one search through all sources, for a message by its id or correlation id, or an aggregate by its key.
 */
#include "base/clock.h"
#include "base/error.h"
#include "base/short_id.h"
#include "base/uuid.h"
#include "routes/routes_internal.h"
#include "routes/story.h"
#include "trilha/delayed.h"
#include "trilha/ids.h"
#include "trilha/outbox_browse.h"
#include "view/object.h"

enum { FOUND_MAX = 100, SEARCH_MS = 20000 };

typedef struct search {
  trilha_call *call;
  trilha_text text, source;
  trilha_text *tenants; /* the caller's; one absent text stands for all */
  size_t tenant_count;
  bool by_correlation, more;
  trilha_buffer unsearched;
  int64_t found; /* may exceed FOUND_MAX; those rows are not written */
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

static trilha_status add_aggregate(void *user, const trilha_outbox_aggregate *aggregate) {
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
  return add_row(user, &row, true);
}

static trilha_status find_delayed(search *s, trilha_outbox *outbox, trilha_delayed_filter filter, trilha_error *err) {
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  filter.limit = FOUND_MAX + 1;
  return trilha_outbox_delayed_list(outbox, &filter, add_delayed, s, next, err);
}

/* The delayed messages first: one that becomes due in between is then found twice instead of never. */
static trilha_status find_message(search *s, trilha_outbox *outbox, trilha_text id, trilha_error *err) {
  const trilha_outbox_messages_filter filter = {.id_prefix = id};
  char next[TRILHA_OUTBOX_CURSOR_SIZE];
  const trilha_status status = find_delayed(s, outbox, (trilha_delayed_filter){.message_id = id}, err);
  return status == TRILHA_OK ? trilha_outbox_messages(outbox, &filter, add_message, s, next, err) : status;
}

static trilha_status find_messages(search *s, trilha_outbox *outbox, trilha_error *err) {
  const bool all = s->call->caller.identity.all_tenants;
  const trilha_id_query query = {.kind = TRILHA_ID_MESSAGE,
                                 .text = s->text,
                                 .outbox = outbox,
                                 .tenants = all ? NULL : s->tenants,
                                 .tenant_count = all ? 0 : s->tenant_count};
  trilha_id_matches matches = {0};
  unsigned char whole[16];
  if (trilha_uuid_parse(s->text, whole)) return find_message(s, outbox, s->text, err);
  trilha_status status = trilha_id_resolve(&query, &matches, err);
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && status != TRILHA_NOT_FOUND) return status;
  trilha_error_clear(err);
  s->more |= matches.count == TRILHA_ID_MATCHES_MAX;
  status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < matches.count; i++)
    status = find_message(s, outbox, trilha_text_of(matches.ids[i]), err);
  return status;
}

static trilha_status search_source(search *s, trilha_error *err) {
  trilha_outbox *outbox = NULL;
  trilha_status status = s->call->host->take_outbox(s->call, s->source, &outbox, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++)
    status = trilha_outbox_aggregates(outbox, s->tenants[i], s->text, FOUND_MAX + 1, add_aggregate, s, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++)
    status =
        find_delayed(s, outbox, (trilha_delayed_filter){.tenant_id = s->tenants[i], .aggregate_key = s->text}, err);
  if (status == TRILHA_OK) status = find_messages(s, outbox, err);
  s->call->host->give_outbox(s->call, s->source, outbox);
  return status;
}

static void write_unsearched(trilha_buffer *out, trilha_text source, const char *code) {
  trilha_json_put_text(out, "source", source);
  trilha_json_put_string(out, "code", code);
}

/* A source that fails is named, so that "not found" is never an outage in disguise, and leaves the scope. False: the
 * call is answered. */
static bool search_sources(search *s, trilha_api_scope *scope) {
  const trilha_deadline gives_up = trilha_deadline_in_ms(SEARCH_MS);
  const size_t count = scope->source_count;
  scope->source_count = 0;
  for (size_t i = 0; s->found <= FOUND_MAX && i < count; i++) {
    trilha_error error = {0};
    const int64_t before = s->found;
    s->source = scope->sources[i];
    if (trilha_deadline_passed(gives_up))
      TRILHA_JSON_PUT_OBJECT(&s->unsearched, write_unsearched, s->source, "STORE_TIMEOUT");
    else if (search_source(s, &error) != TRILHA_OK)
      TRILHA_JSON_PUT_OBJECT(&s->unsearched, write_unsearched, s->source, error.code);
    else
      scope->sources[scope->source_count++] = s->source;
    if (s->found > before && s->call->caller.identity.all_tenants &&
        !trilha_api_audit_view(s->call, s->source, "trilha.outbox-message.viewed"))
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

/* This scans the messages, so it is tried last, and only for a whole or a short id. False: the call is answered. */
static bool search_correlation(search *s, trilha_api_scope *scope) {
  if (s->found > 0 || s->text.size < TRILHA_SHORT_ID_SIZE - 1) return true;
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
  if (search_sources(&s, &scope) && search_correlation(&s, &scope)) {
    trilha_json_close_array(out);
    trilha_json_open_array(out, "unsearched");
    trilha_buffer_add_text(out, trilha_buffer_text(&s.unsearched));
    trilha_json_close_array(out);
    trilha_json_put_bool(out, "more", s.more || s.found > FOUND_MAX);
    trilha_json_close(out);
    if (s.unsearched.failed != TRILHA_OK) out->failed = s.unsearched.failed;
    trilha_answer_json(call);
  }
  trilha_buffer_done(&s.unsearched);
}
