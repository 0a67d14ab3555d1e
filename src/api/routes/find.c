/* routes/find: one search through all sources, for a message by its id or an aggregate by its key. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/uuid.h"
#include "routes/routes_internal.h"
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
  int64_t found; /* may exceed FOUND_MAX; those rows are not written */
} search;

static trilha_status add_row(search *s, const trilha_outbox_message_summary *row, bool delayed) {
  trilha_buffer *out = &s->call->answer->body;
  if (!trilha_identity_sees(&s->call->caller.identity, row->tenant_id) || ++s->found > FOUND_MAX) return TRILHA_OK;
  trilha_view_open(out);
  trilha_view_text(out, "source", s->source);
  trilha_view_text(out, "tenant_id", row->tenant_id);
  trilha_view_text(out, "aggregate_type", row->aggregate_type);
  trilha_view_text(out, "aggregate_key", row->aggregate_key);
  trilha_view_text(out, "message_id", row->message_id);
  trilha_view_text(out, "message_type", row->message_type);
  trilha_view_bool(out, "delayed", delayed);
  trilha_view_close(out);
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
                                             .message_type = message->message_type};
  return add_row(user, &row, true);
}

static trilha_status find_delayed(search *s, trilha_outbox *outbox, trilha_delayed_filter filter, trilha_error *err) {
  char next[TRILHA_DELAYED_CURSOR_SIZE];
  filter.size = sizeof filter;
  filter.limit = FOUND_MAX + 1;
  return trilha_outbox_delayed_list(outbox, &filter, add_delayed, s, next, err);
}

/* The delayed messages first: one that becomes due in between is then found twice instead of never. */
static trilha_status find_message(search *s, trilha_outbox *outbox, trilha_text id, trilha_error *err) {
  const trilha_outbox_messages_filter filter = {.size = sizeof filter, .id_prefix = id};
  char next[TRILHA_OUTBOX_CURSOR_SIZE];
  const trilha_status status = find_delayed(s, outbox, (trilha_delayed_filter){.message_id = id}, err);
  return status == TRILHA_OK ? trilha_outbox_messages(outbox, &filter, add_message, s, next, err) : status;
}

static trilha_status find_messages(search *s, trilha_outbox *outbox, bool *more, trilha_error *err) {
  const bool all = s->call->caller.identity.all_tenants;
  const trilha_id_query query = {.size = sizeof query,
                                 .kind = TRILHA_ID_MESSAGE,
                                 .text = s->text,
                                 .outbox = outbox,
                                 .tenants = all ? NULL : s->tenants,
                                 .tenant_count = all ? 0 : s->tenant_count};
  trilha_id_matches matches = {.size = sizeof matches};
  unsigned char whole[16];
  if (trilha_uuid_parse(s->text, whole)) return find_message(s, outbox, s->text, err);
  trilha_status status = trilha_id_resolve(&query, &matches, err);
  if (status != TRILHA_OK && status != TRILHA_CONFLICT && status != TRILHA_NOT_FOUND) return status;
  trilha_error_clear(err);
  *more = *more || matches.count == TRILHA_ID_MATCHES_MAX;
  status = TRILHA_OK;
  for (size_t i = 0; status == TRILHA_OK && i < matches.count; i++)
    status = find_message(s, outbox, trilha_text_of(matches.ids[i]), err);
  return status;
}

static trilha_status search_source(search *s, bool *more, trilha_error *err) {
  trilha_outbox *outbox = NULL;
  trilha_status status = s->call->host->take_outbox(s->call, s->source, &outbox, err);
  if (status != TRILHA_OK) return status;
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++)
    status = trilha_outbox_aggregates(outbox, s->tenants[i], s->text, FOUND_MAX + 1, add_aggregate, s, err);
  for (size_t i = 0; status == TRILHA_OK && i < s->tenant_count; i++)
    status =
        find_delayed(s, outbox, (trilha_delayed_filter){.tenant_id = s->tenants[i], .aggregate_key = s->text}, err);
  if (status == TRILHA_OK) status = find_messages(s, outbox, more, err);
  s->call->host->give_outbox(s->call, s->source, outbox);
  return status;
}

static void write_unsearched(trilha_buffer *out, trilha_text source, const char *code) {
  trilha_view_text(out, "source", source);
  trilha_view_string(out, "code", code);
}

/* A source that fails is named, so that "not found" is never an outage in disguise. */
static void answer(search *s) {
  trilha_call *call = s->call;
  trilha_buffer *out = &call->answer->body;
  const trilha_deadline gives_up = trilha_deadline_in_ms(SEARCH_MS);
  trilha_api_source source;
  bool more = false;
  TRILHA_BUFFER_SCOPED unsearched = {0};
  trilha_view_open_list(out);
  for (size_t i = 0; s->found <= FOUND_MAX && call->host->source_at(call, i, &source); i++) {
    trilha_error error = {0};
    const int64_t before = s->found;
    s->source = source.name;
    if (trilha_deadline_passed(gives_up))
      TRILHA_VIEW_OBJECT(&unsearched, write_unsearched, s->source, "STORE_TIMEOUT");
    else if (search_source(s, &more, &error) != TRILHA_OK)
      TRILHA_VIEW_OBJECT(&unsearched, write_unsearched, s->source, error.code);
    if (s->found > before && call->caller.identity.all_tenants &&
        !trilha_api_audit_view(call, s->source, "trilha.outbox-message.viewed"))
      return;
  }
  trilha_view_close_array(out);
  trilha_view_open_array(out, "unsearched");
  trilha_buffer_add_text(out, trilha_buffer_text(&unsearched));
  trilha_view_close_array(out);
  trilha_view_bool(out, "more", more || s->found > FOUND_MAX);
  trilha_view_close(out);
  if (unsearched.failed != TRILHA_OK) out->failed = unsearched.failed;
  trilha_answer_json(call);
}

void trilha_api_outbox_find(trilha_call *call) {
  const trilha_token_identity *identity = &call->caller.identity;
  trilha_parameter text = {.name = "text"};
  TRILHA_BUFFER_SCOPED memory = {0};
  if (!trilha_api_parameters(call, &text, 1, &memory)) return;
  if (text.text.size == 0) {
    trilha_answer_problem(call->answer, 400, "PARAMETER_INVALID", "text is required: an id or an aggregate key");
    return;
  }
  if (identity->tenant_count == 0 && !trilha_api_all_tenants(call)) return;
  search s = {.call = call, .text = text.text, .tenant_count = identity->all_tenants ? 1 : identity->tenant_count};
  s.tenants = calloc(s.tenant_count + 1, sizeof *s.tenants);
  if (s.tenants == NULL) return; /* a 500 */
  const char *tenant = identity->tenants;
  for (size_t i = 0; !identity->all_tenants && i < s.tenant_count; i++, tenant += strlen(tenant) + 1)
    s.tenants[i] = trilha_text_of(tenant);
  answer(&s);
  free(s.tenants);
}
