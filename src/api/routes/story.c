/* routes/story: a story, from the sources and tenants that the caller may see. */
#include "routes/story.h"

#include "base/error.h"
#include "routes/routes_internal.h"

enum { STORY_MS = 40000 };

static trilha_status take(void *user, size_t index, trilha_outbox **ret_outbox, trilha_error *err) {
  const trilha_api_scope *scope = user;
  return scope->call->host->take_outbox(scope->call, scope->sources[index], ret_outbox, err);
}

static void give(void *user, size_t index, trilha_outbox *take_outbox) {
  const trilha_api_scope *scope = user;
  scope->call->host->give_outbox(scope->call, scope->sources[index], take_outbox);
}

bool trilha_api_scope_init(trilha_api_scope *scope, trilha_call *call, trilha_arena *arena) {
  const trilha_token_identity *identity = &call->caller.identity;
  if (identity->tenant_count == 0 && !trilha_api_all_tenants(call)) return false;
  *scope = (trilha_api_scope){.call = call, .tenant_count = identity->all_tenants ? 1 : identity->tenant_count};
  trilha_api_source source;
  while (call->host->source_at(call, scope->source_count, &source)) scope->source_count++;
  scope->sources = trilha_arena_array(arena, scope->source_count, sizeof *scope->sources);
  scope->tenants = trilha_arena_array(arena, scope->tenant_count, sizeof *scope->tenants);
  if (scope->sources == NULL || scope->tenants == NULL) return false; /* a 500 */
  for (size_t i = 0; call->host->source_at(call, i, &source); i++) scope->sources[i] = source.name;
  const char *tenant = identity->tenants;
  for (size_t i = 0; !identity->all_tenants && i < scope->tenant_count; i++, tenant += strlen(tenant) + 1)
    scope->tenants[i] = trilha_text_of(tenant);
  return true;
}

trilha_story_stores trilha_api_story_stores(trilha_api_scope *scope) {
  const bool all = scope->call->caller.identity.all_tenants;
  return (trilha_story_stores){
      .names = scope->sources,
      .count = scope->source_count,
      .take = take,
      .give = give,
      .user = scope,
      .concurrent = !scope->call->host->is_service, /* it lends a request one outbox at a time */
      .tenants = all ? NULL : scope->tenants,
      .tenant_count = all ? 0 : scope->tenant_count};
}

bool trilha_api_audit_story(const trilha_api_scope *scope, const trilha_story *story) {
  for (size_t i = 0; scope->call->caller.identity.all_tenants && i < scope->source_count; i++) {
    const trilha_story_step *step = story->steps;
    while (step != NULL && !trilha_text_equal(step->source, scope->sources[i])) step = step->next;
    if (step != NULL && !trilha_api_audit_view(scope->call, step->source, "trilha.outbox-message.viewed")) return false;
  }
  return true;
}

/* False: the call is answered. */
static bool read_query(trilha_call *call, trilha_buffer *memory, trilha_story_query *ret_query) {
  enum { ID, KEY, TYPE, TENANT, SOURCE, SCAN, COUNT };
  trilha_parameter p[COUNT] = {[ID] = {.name = "id"},
                               [KEY] = {.name = "aggregate_key"},
                               [TYPE] = {.name = "aggregate_type"},
                               [TENANT] = {.name = "tenant"},
                               [SOURCE] = {.name = "source"},
                               [SCAN] = {.name = "scan", .is_number = true, .least = 1}};
  if (!trilha_api_parameters(call, p, COUNT, memory)) return false;
  if (p[ID].text.size == 0 && p[KEY].text.size == 0) {
    trilha_answer_problem(call->answer, 400, "PARAMETER_INVALID", "id or aggregate_key is required");
    return false;
  }
  if (p[SOURCE].given && trilha_api_source_named(call, p[SOURCE].text).name.data == NULL) {
    trilha_answer_problem(call->answer, 404, "SOURCE_NOT_FOUND", "no outbox is registered by this name");
    return false;
  }
  *ret_query = (trilha_story_query){.id = p[ID].text,
                                    .aggregate_key = p[KEY].text,
                                    .aggregate_type = p[TYPE].text,
                                    .tenant_id = p[TENANT].text,
                                    .source = p[SOURCE].text,
                                    .scan = p[SCAN].number,
                                    .timeout_ms = STORY_MS};
  return !p[TENANT].given || trilha_api_tenant(call, &ret_query->tenant_id, NULL);
}

void trilha_api_outbox_story(trilha_call *call) {
  TRILHA_BUFFER_SCOPED memory = {0};
  TRILHA_ARENA_SCOPED arena = {0};
  trilha_story_query query;
  trilha_api_scope scope;
  if (!read_query(call, &memory, &query) || !trilha_api_scope_init(&scope, call, &arena)) return;
  trilha_story_stores stores = trilha_api_story_stores(&scope);
  if (call->caller.identity.all_tenants) stores.log = call->log;
  trilha_story story;
  trilha_error error = {0};
  if (trilha_story_read(&stores, &query, &story, &error) != TRILHA_OK) {
    trilha_answer_error(call, &error);
  } else if (trilha_api_audit_story(&scope, &story)) {
    TRILHA_JSON_PUT_OBJECT(&call->answer->body, trilha_story_view, &story);
    trilha_answer_json(call);
  }
  trilha_story_done(&story);
}
