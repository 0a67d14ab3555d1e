/* routes/operation: runs a row of the table of operations for a request. It adds the caller and the status. */
#include "operations/operations.h"
#include "routes/routes_internal.h"

enum { ARGUMENTS_MAX = 24 };

typedef struct request {
  trilha_operation_call call;
  const trilha_argument *arguments[ARGUMENTS_MAX]; /* those of the query or the body */
  size_t count;
  trilha_buffer query;
  trilha_json_document *body;
} request;

static bool read_query(trilha_call *call, request *r) {
  trilha_parameter p[ARGUMENTS_MAX];
  for (size_t i = 0; i < r->count; i++) {
    const trilha_argument *a = r->arguments[i];
    p[i] = (trilha_parameter){.name = a->in_query != NULL ? a->in_query : a->name,
                              .is_number = a->type != TRILHA_ARGUMENT_TEXT,
                              .least = a->type == TRILHA_ARGUMENT_NUMBER};
  }
  if (!trilha_api_parameters(call, p, r->count, &r->query)) return false;
  for (size_t i = 0; i < r->count; i++) trilha_operation_set(&r->call, r->arguments[i], p[i].text, p[i].number);
  return true;
}

static bool read_body(trilha_call *call, request *r) {
  static const trilha_member_kind kinds[] = {
      [TRILHA_ARGUMENT_NUMBER] = TRILHA_MEMBER_NUMBER, [TRILHA_ARGUMENT_FLAG] = TRILHA_MEMBER_BOOLEAN};
  trilha_member m[ARGUMENTS_MAX];
  for (size_t i = 0; i < r->count; i++)
    m[i] = (trilha_member){r->arguments[i]->name, r->arguments[i]->chars_max, kinds[r->arguments[i]->type]};
  if (!trilha_api_no_parameters(call) || !trilha_api_body(call, m, r->count, &r->body)) return false;
  for (size_t i = 0; i < r->count; i++)
    if (m[i].given) trilha_operation_set(&r->call, r->arguments[i], m[i].text, m[i].number + m[i].truth);
  return true;
}

static void spell(trilha_buffer *out, const trilha_argument *a) {
  trilha_buffer_add_format(out, "%s%s", out->size > 0 ? " or " : "", a->name);
}

static bool read_arguments(trilha_call *call, const trilha_api_route *route, request *r) {
  for (const trilha_argument *a = NULL; (a = trilha_operation_next(r->call.operation, a)) != NULL;) {
    if (trilha_text_is(trilha_text_of(route->operand), a->name))
      trilha_operation_set(&r->call, a, call->operands[r->call.operation->on_log ? 0 : 1], 0);
    else if (!a->is_local && !trilha_text_is(trilha_text_of(route->omits), a->name) && r->count < ARGUMENTS_MAX)
      r->arguments[r->count++] = a;
  }
  if (!(strcmp(route->method, "GET") == 0 ? read_query : read_body)(call, r)) return false;
  TRILHA_BUFFER_SCOPED missing = {0};
  /* A request gives its reason also for a dry run. */
  if (!trilha_operation_lacks(&r->call, route->needs, spell, &missing) &&
      !trilha_operation_lacks(&r->call, r->call.operation->needs_unless_dry, spell, &missing))
    return true;
  trilha_buffer_add_string(&missing, " is required in the body");
  trilha_answer_problem(call->answer, 400, "REQUEST_INVALID", trilha_buffer_text(&missing).data);
  return false;
}

static trilha_status run(trilha_call *call, trilha_outbox *outbox, void *user, trilha_error *error) {
  trilha_operation_call *operation = user;
  operation->outbox = outbox;
  trilha_status status = TRILHA_OK;
  if (operation->operation->right == TRILHA_RIGHT_MESSAGE) status = trilha_api_check_message(call, outbox, error);
  if (status == TRILHA_OK) status = trilha_operation_run(operation, error);
  if (status == TRILHA_OK) trilha_operation_write(&call->answer->body, operation, true);
  return status;
}

static trilha_status retry_on_host(trilha_operation_call *operation, trilha_retry_run *run, trilha_error *error) {
  trilha_call *call = operation->context;
  return call->host->retry_dead_letters(call, run, error);
}

static void answer(trilha_call *call, trilha_operation_call *operation) {
  trilha_error error = {0};
  if (!operation->operation->on_log)
    trilha_api_with_outbox(call, run, operation);
  else if (run(call, NULL, operation, &error) == TRILHA_OK)
    trilha_answer_json(call);
  else
    trilha_api_write_failed(call, TRILHA_API_LOG, &error);
}

void trilha_api_operate(trilha_call *call, const trilha_api_route *route) {
  const trilha_operation *o = trilha_operation_find(route->operation);
  request r = {.call = {.operation = o,
                        .log = call->log,
                        .retry_dead_letters = retry_on_host,
                        .context = call,
                        .in = {.user = trilha_text_of(call->caller.identity.subject),
                               .retry_ms = trilha_api_source_named(call, call->operands[0]).retry_ms,
                               .dry_run = o->previews}}};
  if ((o->right != TRILHA_RIGHT_ALL_TENANTS || trilha_api_all_tenants(call)) && read_arguments(call, route, &r) &&
      (o->right != TRILHA_RIGHT_TENANT || trilha_api_tenant(call, &r.call.in.tenant, o->is_list ? o->audit : NULL)))
    answer(call, &r.call);
  if (r.call.is_partial && o->partial != NULL) {
    TRILHA_BUFFER_SCOPED done = {0};
    trilha_json_put_name(&done, o->partial);
    trilha_operation_write(&done, &r.call, false);
    trilha_answer_problem_extend(call->answer, trilha_buffer_text(&done));
  }
  trilha_operation_done(&r.call);
  trilha_buffer_done(&r.query);
  trilha_json_document_free(r.body);
}
